/**
 * Runs a flush: reads a memtable's segments back from the log, sorts the entries, and writes the newest of each key to
 * a run. Flushing from the log verifies it once more before it is removed, and only numbers must be sent to the worker
 * thread.
 */

import { CorruptionError, StorageError } from '../base/errors.ts';
import { type Frame, readSegment } from '../commit-log/segment-reader.ts';
import { disposed } from '../compaction/purge.ts';
import { segmentFileName } from '../io/file-names.ts';
import { withFile } from '../io/with-file.ts';
import { Memtable } from '../memtable/memtable.ts';
import { SlabPool } from '../memtable/slab-pool.ts';
import type { Disposal, FlushJob } from '../ports/job.ts';
import type { JobControl } from '../ports/jobs.ts';
import type { AddedRun } from '../ports/manifest.ts';
import type { FilePorts } from '../ports/storage-ports.ts';
import { type RunWriter, writeRun } from '../sorted-run/run-writer.ts';

/** The ports of a flush or compaction. */
export interface JobPorts extends FilePorts {
  readonly control: JobControl;
  /** Called with the bytes read and written since the last call. Resolves when the job may continue. */
  readonly pace: (bytes: number) => Promise<void>;
  /** Provides the read buffers of a flush. Without it, each buffer is newly allocated. */
  readonly pool?: SlabPool;
  /** After this many bytes, a merge checks for cancellation, reports progress and calls `pace`. Default 256 KiB. */
  readonly paceBytes?: number;
}

export async function flushLog(job: FlushJob, ports: JobPorts): Promise<AddedRun | undefined> {
  const memtable = new Memtable(ports.pool ?? new SlabPool(1, 0), job.plan.firstSequence);
  try {
    await readMemtable(memtable, job, ports);
    return await flushMemtable(memtable, job, ports);
  } finally {
    memtable.release();
  }
}

/** Writes a memtable to a run. */
export function flushMemtable(memtable: Memtable, job: FlushJob, ports: JobPorts): Promise<AddedRun | undefined> {
  return writeRun(ports, job.plan, async (writer) => {
    await writeEntries(memtable, job.disposal, ports, writer);
    if (!job.disposal.oldest) for (const range of memtable.ranges.fragments()) writer.addRange(range);
  });
}

async function writeEntries(memtable: Memtable, disposal: Disposal, ports: JobPorts, writer: RunWriter): Promise<void> {
  for (const entry of memtable.inOrder()) {
    const kept = disposed(entry, disposal);
    if (kept === undefined) continue;
    writer.add(kept);
    if (!writer.full) continue;
    await writer.drain();
    if (ports.control.cancelled())
      throw new StorageError('CLOSED', 'the flush was cancelled because the engine is closing');
  }
}

async function readMemtable(memtable: Memtable, job: FlushJob, ports: JobPorts): Promise<void> {
  for (const segment of job.segments) await readInto(memtable, segment, ports);
  const [segment = 0] = job.segments;
  if (memtable.lastSequence !== job.plan.lastSequence) {
    const what = `entries up to ${job.plan.lastSequence} were expected, they end at ${memtable.lastSequence}`;
    throw new CorruptionError(segmentFileName(segment), 0, what);
  }
}

async function readInto(memtable: Memtable, segment: number, { fileSystem, pool }: JobPorts): Promise<void> {
  const path = segmentFileName(segment);
  const adopt = ({ header, bytes, start, end, position }: Frame): void => {
    if (header.kind === 'seal' || header.firstSequence < memtable.firstSequence) return;
    memtable.adopt(bytes, start, end, { file: path, offset: position });
  };
  const end = await withFile(fileSystem, path, 'read', (file) => readSegment(file, segment, adopt, pool));
  if (end.kind === 'broken') throw new CorruptionError(path, end.position, end.what);
}
