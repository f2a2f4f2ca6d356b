/** The fields that many formats share, as fast-check arbitraries. */
import type { Receipt, ReplicaAnswer, Stamp, Version } from '@kv/quorum';
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import type { FrameHeader, RecordMeta } from '../index.ts';

export const safe = fc.oneof(fc.maxSafeNat(), fc.nat({ max: 1000 }), fc.constant(Number.MAX_SAFE_INTEGER));
export const u8 = fc.nat({ max: 0xff });
export const u16 = fc.nat({ max: 0xffff });
export const u32 = fc.nat({ max: 0xffffffff });
export const u48 = fc.nat({ max: 2 ** 48 - 1 });

export const uuid: Arbitrary<string> = fc
  .uint8Array({ minLength: 16, maxLength: 16 })
  .map((bytes) => Buffer.from(bytes).toString('hex'))
  .map((hex) => hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5'));

export const version: Arbitrary<Version> = record({
  ms: u48,
  counter: u16,
  actor: fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => Buffer.from(bytes).toString('hex')),
});

export const stamp: Arbitrary<Stamp> = record({ ms: u48, counter: u16 });

export const header: Arbitrary<FrameHeader> = record({
  operationId: u32,
  epoch: safe,
  keyspaceId: u32,
  deadlineMs: u32,
  stamp,
});

export const key: Arbitrary<Uint8Array> = bytes(1, 40, 4096);
export const life = record({ generation: safe, writeMark: safe });
export const meta = bytes(0, 60, 255);
export const value = bytes(0, 300, 5000);

/** Any text of at most `max` bytes in UTF-8, sometimes of exactly that length. */
export function text(max: number): Arbitrary<string> {
  const any = fc.string({ unit: 'binary', maxLength: Math.min(max, 24) });
  return fc
    .oneof(any, fc.constant('x'.repeat(max)), fc.constant('\uFEFF'))
    .filter((it) => Buffer.byteLength(it) <= max);
}

export const printable: Arbitrary<string> = fc.oneof(
  fc.constantFrom('application/json', 'text/plain;charset=utf-8', ''),
  fc.string({ unit: 'grapheme-ascii', maxLength: 128 }),
);

const fields = { codec: u8, rawLength: u32, contentType: printable };
export const recordMeta: Arbitrary<RecordMeta> = fc.oneof(
  record({ kind: fc.constant('value' as const), version, ...fields }, { deadline: fc.maxSafeNat() }),
  record({ kind: fc.constant('tombstone' as const), version }),
  record(
    {
      kind: fc.constant('sibling-set' as const),
      version,
      digest: version.map(({ actor }) => actor),
      siblings: u16,
    },
    { deadline: u48 },
  ),
);

export const replicaAnswer: Arbitrary<ReplicaAnswer> = record(
  {
    replica: uuid,
    role: fc.constantFrom('primary', 'fallback'),
    answer: fc.constantFrom('applied', 'superseded', 'held', 'absent', 'refused', 'unreachable', 'pending', 'down'),
  },
  { hintFor: uuid, version, latencyMs: u32.map((us) => us / 1000), reason: text(64) },
);

export const receipt: Arbitrary<Receipt> = record({
  mode: fc.constantFrom('strict' as const, 'sloppy' as const),
  epoch: safe,
  needed: u8,
  got: u8,
  replicas: fc.array(replicaAnswer, { maxLength: 32, size: 'max' }),
  repairs: record({ sent: u8, acknowledged: u8, needed: u8, held: u8 }),
});

/** A plain object with required and optional fields, as decoding returns it. */
export function record<Required extends object, Optional extends object = Record<never, never>>(
  required: { [Name in keyof Required]: Arbitrary<Required[Name]> },
  optional?: { [Name in keyof Optional]: Arbitrary<Optional[Name]> },
): Arbitrary<Required & Partial<Optional>> {
  const fields: Record<string, Arbitrary<unknown>> = { ...required, ...optional };
  return fc.record(fields, {
    requiredKeys: Object.keys(required),
    noNullPrototype: true,
  }) as Arbitrary<Required & Partial<Optional>>;
}

export function hexOf(it: Uint8Array): string {
  return Buffer.from(it).toString('hex');
}

/** Usually `min` to `often` bytes, and sometimes the maximum. */
export function bytes(min: number, often: number, max: number): Arbitrary<Uint8Array> {
  const some = fc.uint8Array({ minLength: min, maxLength: often });
  return fc.oneof(
    { weight: 9, arbitrary: some },
    { weight: 1, arbitrary: fc.constant(new Uint8Array(max).fill(0xa5)) },
  );
}

export const segment = fc
  .integer({ min: 1, max: 1024 })
  .chain((count) => fc.nat(count - 1).map((index) => ({ index, count })));
