/** The data that atomic changes of several keys store in a register, beside its value. A persistent format: see docs/formats/record.md. */
import type { Stamp, Version } from '@kv/quorum';
import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteWriter } from '../bytes/byte-writer.ts';
import { malformed } from '../bytes/errors.ts';
import { longBytes } from '../layout/byte-strings.ts';
import { list, oneOf, optional, struct } from '../layout/composites.ts';
import { key, meta, readVersion, stamp, version, writeVersion } from '../layout/fields.ts';
import { boolean } from '../layout/scalars.ts';
import { has, isGiven, readItems, straight, type StraightLayout, writeItems } from '../layout/straight.ts';

/** The most keys in a client's atomic change or atomic read. */
export const maxAtomicKeys = 128;
/** The most keys in a change that a member makes itself. */
export const maxBulkKeys = 1024;

interface IntentOwner {
  /** Identifies one attempt of one coordinator. */
  readonly attempt: Version;
  /** Identifies the change in all its attempts. The change with the lower one has priority. */
  readonly operation: Version;
}

/** Reserves a key for an attempt. Only the register of `primary` says whether the attempt has committed. */
export interface PendingIntent extends IntentOwner {
  readonly state: 'pending';
  readonly primary: Uint8Array;
  /** The key's next record, which gets its version from the commit. Absent if the key is only checked. */
  readonly record?: { readonly meta: Uint8Array; readonly value: Uint8Array } | undefined;
}

/** Stays at the primary key of a committed attempt until all other keys have been released. */
export interface CommittedIntent extends IntentOwner {
  readonly state: 'committed';
  /** The version of every value that the change writes. */
  readonly version: Version;
  readonly others: readonly Uint8Array[];
}

export type Intent = PendingIntent | CommittedIntent;

/** Describes the last step of an atomic change in a register. The next single-key change removes this state. */
export interface AtomicState {
  /** True if the step aborted or released an attempt. Acceptors store such a register even on a full disk. */
  readonly frees: boolean;
  /** Higher than the timestamps of all steps that this one depends on. Later versions of the key are higher still. */
  readonly stamp: Stamp;
  readonly intent?: Intent | undefined;
}

const owner = { attempt: version, operation: version };
const record = struct<NonNullable<PendingIntent['record']>>({ meta, value: longBytes });

/** These codes are stored, so never change or reuse one. */
const states = { pending: 1, committed: 2 } as const;

const intent = oneOf<Intent, 'state'>('state', {
  pending: [states.pending, { ...owner, primary: key, record: optional(record) }],
  committed: [states.committed, { ...owner, version, others: list(key, maxBulkKeys) }],
});

export const atomicState: StraightLayout<AtomicState> = straight<AtomicState>(
  struct<AtomicState>({ frees: boolean, stamp, intent: optional(intent) }),
  {
    read(from) {
      const frees = boolean.read(from);
      const at = stamp.codec.read(from);
      return has(from) ? { frees, stamp: at, intent: readIntent(from) } : { frees, stamp: at };
    },
    write(to, state) {
      boolean.write(to, state.frees);
      stamp.codec.write(to, state.stamp);
      if (isGiven(to, state.intent)) writeIntent(to, state.intent);
    },
  },
);

function readIntent(from: ByteReader): Intent {
  const code = from.u8();
  const attempt = readVersion(from);
  const operation = readVersion(from);
  if (code === states.committed) {
    const made = readVersion(from);
    return { state: 'committed', attempt, operation, version: made, others: readItems(from, maxBulkKeys, key.read) };
  }
  if (code !== states.pending) throw malformed(`needed the state of an intent, got ${code}`);
  const primary = key.read(from);
  if (!has(from)) return { state: 'pending', attempt, operation, primary };
  const next = { meta: meta.read(from), value: longBytes.read(from) };
  return { state: 'pending', attempt, operation, primary, record: next };
}

function writeIntent(to: ByteWriter, value: Intent): void {
  to.u8(states[value.state]);
  writeVersion(to, value.attempt);
  writeVersion(to, value.operation);
  if (value.state === 'committed') {
    writeVersion(to, value.version);
    return writeItems(to, maxBulkKeys, value.others, key.write);
  }
  key.write(to, value.primary);
  if (!isGiven(to, value.record)) return;
  meta.write(to, value.record.meta);
  longBytes.write(to, value.record.value);
}
