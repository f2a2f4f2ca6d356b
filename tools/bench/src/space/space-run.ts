/** Loads documents into a storage engine as a node would, overwrites them, and counts the bytes. */
import { setTimeout } from 'node:timers/promises';
import { openStorage, type StorageEngine } from '@kv/lsm-storage';
import { compressDocuments } from '../measurement/compressed-documents.ts';
import { allocatedBytes } from '../measurement/directory.ts';
import { Histogram } from '../measurement/histogram.ts';
import { Random } from '../measurement/random.ts';
import { runCallers } from '../run/effort.ts';
import { keyOf, shuffled } from '../storage/keys.ts';

export interface SpaceRequest {
  readonly documents: number;
  readonly memoryBudgetMib: number;
  /** How long the store is left alone at the end. */
  readonly idleSeconds: number;
}

/** All but `documentBytes` are multiples of the compressed bytes of the values. */
export interface Space {
  /** The mean size of a compressed document. */
  readonly documentBytes: number;
  /** Bytes that the log, flushes and compactions wrote for one byte. */
  readonly writtenForLoaded: number;
  readonly writtenForOverwritten: number;
  /** All files of the store, with its log, its reserve and the output of a running compaction. */
  readonly meanFiles: number;
  readonly maxFiles: number;
  readonly idleFiles: number;
  /** After the overwrites: the garbage that the engine reports, and the true one. */
  readonly reportedGarbage: number;
  readonly garbage: number;
}

export const overwritesPerKey = 4;
/** As in a node. */
const separateBytes = 512;
const callers = 64;
const samplesPerPass = 100;

export async function runSpace(request: SpaceRequest, folder: string, signal: AbortSignal): Promise<Space> {
  const { documents, memoryBudgetMib, idleSeconds } = request;
  const { values, meanBytes } = compressDocuments();
  const liveBytes = documents * meanBytes;
  const files = (): number => allocatedBytes(folder) / liveBytes;
  let maxFiles = 0;
  await using storage = await openStorage(folder, {
    memoryBudget: memoryBudgetMib * 2 ** 20,
    separateBytes,
    // The files are largest just before a compaction ends.
    onCompaction: () => void (maxFiles = Math.max(maxFiles, files())),
  });
  const random = new Random(7);
  const write = async (operations: number, keyFor: (number: number) => number): Promise<void> => {
    await runCallers(callers, { operations, seconds: Infinity }, new Histogram(), (number) => {
      signal.throwIfAborted();
      const meta = Buffer.from(`${Date.now()}-${random.next()}`);
      return storage.put(keyOf(keyFor(number)), values[random.below(values.length)] as Buffer, { meta });
    });
  };

  const order = shuffled(documents);
  await write(documents, (number) => order[number] ?? 0);
  const loaded = await settle(storage);

  const samples: number[] = [];
  await write(overwritesPerKey * documents, (number) => {
    if (number % Math.ceil(documents / samplesPerPass) === 0) samples.push(files());
    return random.below(documents);
  });
  const overwritten = (await settle(storage)) - loaded;
  const { valueBytes, garbageBytes } = storage.stats();

  await setTimeout(idleSeconds * 1000, undefined, { signal });
  await storage.settled();
  return {
    documentBytes: meanBytes,
    writtenForLoaded: loaded / liveBytes,
    writtenForOverwritten: overwritten / (overwritesPerKey * liveBytes),
    meanFiles: samples.reduce((sum, sample) => sum + sample, 0) / samples.length,
    maxFiles: Math.max(maxFiles, ...samples),
    idleFiles: files(),
    reportedGarbage: garbageBytes / liveBytes,
    garbage: valueBytes / liveBytes - 1,
  };
}

/** Resolves to the bytes written so far, once all writes are flushed and compacted. */
async function settle(storage: StorageEngine): Promise<number> {
  await storage.flush();
  await storage.settled();
  const { loggedBytes, flushedBytes, compactedBytes } = storage.stats();
  return loggedBytes + flushedBytes + compactedBytes;
}
