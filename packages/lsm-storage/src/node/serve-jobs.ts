/**
 * The worker thread's side of background work: takes one job after the other, of any store, carries it out on a file
 * system and a codec of its own, and answers. It blocks wherever it likes, since nothing else runs here: in reads, writes
 * and syncs, and in the pauses that keep a job to its rate, out of which a cancellation wakes it.
 */

import { parentPort } from 'node:worker_threads';
import { CHUNK_BYTES } from '../core/commit-log/segment-reader.ts';
import { pacer } from '../core/io/pacer.ts';
import type { JobPorts } from '../core/jobs/flush.ts';
import { SlabPool } from '../core/memtable/slab-pool.ts';
import { type Codec, noCodec } from '../core/ports/codec.ts';
import type { Job, JobResult } from '../core/ports/job.ts';
import type { JobProgress } from '../core/ports/jobs.ts';
import { CANCELLED, handover, type JobReply, type JobRequest, type WorkerSettings } from './job-messages.ts';
import { NodeFileSystem } from './node-file-system.ts';
import { packError } from './thread-errors.ts';
import { ZstdCodec } from './zstd-codec.ts';

/** By level: the memory of one is not the garbage collector's, and thousands of jobs may come before that runs. */
const zstdCodecs: Map<number | undefined, Codec> = new Map();

function codecOf({ compression, level }: WorkerSettings): Codec {
  if (compression === 'none') return noCodec;
  const codec = zstdCodecs.get(level) ?? new ZstdCodec(level);
  zstdCodecs.set(level, codec);
  return codec;
}

/** Called once, by the file that a worker thread begins with. */
export function serveJobs(carryOut: (job: Job, ports: JobPorts) => Promise<JobResult>): void {
  const port = parentPort;
  if (port === null) throw new Error('jobs are served by worker threads, this is the main thread');
  // A flush gives back what it took, so the pool grows to what the largest one needs: a memtable.
  const pool = new SlabPool(CHUNK_BYTES, Infinity);

  const answer = async ({ job, settings, flag, progress }: JobRequest): Promise<void> => {
    const cancelled = (): boolean => Atomics.load(flag, 0) === CANCELLED;
    const progressed = ({ bytesRead, bytesWritten }: JobProgress): void => {
      Atomics.store(progress, 1, BigInt(bytesWritten));
      Atomics.store(progress, 0, BigInt(bytesRead));
    };
    const pause = async (milliseconds: number): Promise<void> => void Atomics.wait(flag, 0, 0, milliseconds);
    const clock = { now: () => performance.now(), pause };
    const pace = pacer(job.kind === 'compaction' ? job.bytesPerSecond : 0, clock);
    try {
      const fileSystem = new NodeFileSystem(settings.directory, { blocking: true });
      const codec = codecOf(settings);
      const { result, memory } = handover(
        await carryOut(job, { fileSystem, codec, control: { cancelled, progressed }, pace, pool }),
      );
      port.postMessage({ result } satisfies JobReply, memory);
    } catch (error) {
      port.postMessage({ error: packError(error) } satisfies JobReply);
    }
  };
  port.on('message', (request: JobRequest) => void answer(request));
}
