/** Measures everything that could grow with the age of a cluster, for one half of a run. */
import { noOperations } from '@kv/quorum';
import {
  decodeDataKey,
  decodeFrame,
  decodeRegisterValue,
  encodeRegisterValue,
  encodeTopologyRecord,
  type TopologyState,
} from '@kv/wire';
import { storageKinds } from '@kv/wire/internal';
import { frameIn } from '../cluster/greeted-frame.ts';
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import { textOf } from '../history/fingerprint.ts';
import type { Entries } from './count-entries.ts';
import type { Figure, Figures, Unit } from './growth.ts';

/** With fewer frames than this, the mean size of a message type is too random to compare. */
const minFrames = 20;
/** The length of a storage key before the name of a system record. */
const systemNameAt = 7;
const kindNames = new Map<number | undefined, string>(Object.entries(storageKinds).map(([name, kind]) => [kind, name]));

export class Meter {
  readonly #peaks = new Map<string, Figure>();
  /** The sent frames and bytes, by message type. */
  readonly #sent = new Map<string, { frames: number; bytes: number }>();
  readonly #beganAt: number;

  constructor(now: number) {
    this.#beganAt = now;
  }

  /** @param packed a frame of the virtual network, with its greeting */
  noteFrame(packed: Uint8Array): void {
    const frame = frameIn(packed);
    const { message } = decodeFrame(frame);
    const sent = this.#sent.getOrInsert(message.type, { frames: 0, bytes: 0 });
    sent.frames += 1;
    const carried = 'topology' in message ? message.topology : undefined;
    sent.bytes += frame.length - boundedBytesIn(message.type === 'topology' ? message : carried);
  }

  /** Notes the topology, the records and the files of a running node. */
  noteNode(simulated: SimulatedNode): void {
    const state = simulated.node?.topology.state;
    if (state === undefined) return;
    const bounded = boundedBytesIn(state);
    this.#notePeak('the topology', 'bytes', encodeTopologyRecord(state).length - bounded);
    this.#notePeak('the files of a node', 'files', simulated.machine.disk.files().length);
    const stored = new Map<string, number>();
    for (const { key, meta, value } of simulated.records()) {
      const kind = kindNames.get(key[0]);
      const keyspace = kind === 'data' ? ` of keyspace ${decodeDataKey(key).keyspaceId}` : '';
      const name =
        kind === 'system' ? `the record ${textOf(key.subarray(systemNameAt))}` : `the ${kind} records${keyspace}`;
      const valueBytes = kind === 'acceptor' ? bytesWithoutMemory(value) : (value?.length ?? 0);
      stored.set(name, (stored.get(name) ?? 0) + key.length + meta.length + valueBytes);
    }
    for (const [name, bytes] of stored)
      this.#notePeak(name, 'bytes', bytes - (name.includes('topology') ? bounded : 0));
  }

  /** Call it after each step: a journal is trimmed once a minute, so a sample after each round may miss every peak. */
  noteJournals(simulated: SimulatedNode): void {
    const records = simulated.records().filter(({ key }) => key[0] === storageKinds.journal);
    const bytes = records.reduce(
      (sum, { key, meta, value }) => sum + key.length + meta.length + (value?.length ?? 0),
      0,
    );
    this.#notePeak('the journal records', 'bytes', bytes);
  }

  noteEntries(owner: string, entries: Entries): void {
    for (const [field, sizes] of entries) {
      const total = sizes.reduce((sum, size) => sum + size, 0);
      const largest = sizes.reduce((max, size) => Math.max(max, size), 0);
      this.#notePeak(`${owner}: ${field}`, 'entries', total, largest);
    }
  }

  figures(now: number): Figures {
    const figures = new Map(this.#peaks);
    let total = 0;
    for (const [type, { frames, bytes }] of this.#sent) {
      total += bytes;
      if (frames >= minFrames) figures.set(`the message ${type}`, { unit: 'bytes', value: Math.round(bytes / frames) });
    }
    const value = Math.round((1000 * total) / (now - this.#beganAt));
    return figures.set('all messages of a second', { unit: 'bytes', value });
  }

  #notePeak(name: string, unit: Unit, value: number, largest = value): void {
    if (value >= (this.#peaks.get(name)?.value ?? 0)) this.#peaks.set(name, { unit, value, largest });
  }
}

/** Returns the bytes of the topology's lists of departed nodes. These lists have declared limits, which the heap snapshot checks. */
function boundedBytesIn(state: TopologyState | undefined): number {
  if (state?.elastic === undefined) return 0;
  const { elastic, healing, awaited } = state;
  const without = {
    ...state,
    elastic: { ...elastic, former: [] },
    ...(healing && { healing: { ...healing, removed: [] } }),
    ...(awaited && { awaited: [] }),
  };
  return encodeTopologyRecord(state).length - encodeTopologyRecord(without).length;
}

/**
 * Returns the size of a register without its memory of operations, which the format limits to 64. That memory grows slowly, because the
 * register keeps the last operation of each actor, and the client takes a new actor after some jumps of the clocks.
 */
function bytesWithoutMemory(register: Uint8Array | undefined): number {
  if (register === undefined || register.length === 0) return 0;
  return encodeRegisterValue({ ...decodeRegisterValue(register), memory: noOperations }).length;
}
