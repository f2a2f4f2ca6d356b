import { compareBallots } from '@kv/quorum';
import { describe, expect, it } from 'vitest';
import * as fc from 'fast-check';
import { ByteReader } from '../bytes/byte-reader.ts';
import {
  type AtomicState,
  bytesOfBallot,
  decodeRecordMeta,
  decodeRegisterMeta,
  decodeRegisterValue,
  encodeFrame,
  encodeRecordMeta,
  encodeRegisterMeta,
  encodeRegisterValue,
  type Message,
  type RegisterMeta,
  type RegisterValue,
  versionOfMeta,
} from '../index.ts';
import {
  acceptedBytesIn,
  acceptedKindIn,
  atomicStateIn,
  hasIntentIn,
  maxMetaBytes,
  recordMetaIn,
} from '../internal.ts';
import { checkShortRegister, readShortRegister } from '../messages/short-register.ts';
import { anyRegisterValue as registerValue, ballot, version as anyVersion } from '../testing/arbitraries.test.ts';

const version = { ms: 0x010203040506, counter: 0x0708, actor: '0f'.repeat(16) };
const versionHex = '010203040506' + '0708' + '0f'.repeat(16);
const promised = { counter: 9, proposer: 'n/1/2' };
const accepted = { counter: 8, proposer: 'm' };
const promisedHex = '0000000000000009' + '0005' + '6e2f312f32';
const acceptedHex = '0000000000000008' + '0001' + '6d';
const value: RegisterValue = {
  meta: Uint8Array.of(1, 2),
  value: Uint8Array.of(7),
  memory: {
    recent: [
      { id: version, result: { outcome: 'applied', version } },
      { id: version, result: { outcome: 'conflict' } },
    ],
    forgotten: { ms: 3, counter: 4 },
  },
};
/** The long form, which frames use and earlier releases stored. */
const valueHex =
  '00020102' +
  '00000002' +
  (versionHex + '01' + versionHex) +
  (versionHex + '02' + '00') +
  '01' +
  '000000000003' +
  '0004' +
  '00000001' +
  '07';

const shortHex =
  '02' +
  '020102' +
  '02' +
  ('01' + '01' + '0f'.repeat(16) + '0102030405060708') +
  ('03' + '01' + '0102030405060708') +
  '01' +
  '0000000000030004' +
  '07';

const meta: fc.Arbitrary<RegisterMeta> = fc.record(
  { version: anyVersion, promised: ballot, accepted: ballot, deleted: fc.boolean() },
  { requiredKeys: ['version', 'deleted'], noNullPrototype: true },
);

describe('the stored state of an acceptor', () => {
  it('survives encoding and decoding, fits 255 bytes, and has its version at the same offset as other metas', async () => {
    await fc.assert(
      fc.property(meta, registerValue, (state, content) => {
        const bytes = encodeRegisterMeta(state);
        expect(bytes.length).toBeLessThanOrEqual(maxMetaBytes);
        expect(decodeRegisterMeta(bytes)).toStrictEqual(state);
        expect(versionOfMeta(bytes)).toStrictEqual(state.version);
        const stored = encodeRegisterValue(content);
        expect(decodeRegisterValue(stored)).toStrictEqual(content);
        expect([recordMetaIn(stored), recordMetaIn(content)]).toStrictEqual([content.meta, content.meta]);
      }),
      { numRuns: 500 },
    );
  });

  it('has a fixed encoding', () => {
    const ballotHex = (bytes: string): string => (bytes.length / 2).toString(16).padStart(2, '0') + bytes;
    const [higher, lower] = [bytesOfBallot(promised), bytesOfBallot(accepted)].map((bytes) => ballotHex(bytes.toHex()));
    const head = '0105' + versionHex;
    expect([
      encodeRegisterMeta({ version, promised, accepted, deleted: true }).toHex(),
      encodeRegisterMeta({ version, promised: accepted, accepted, deleted: false }).toHex(),
      encodeRegisterMeta({ version, accepted, deleted: false }).toHex(),
      encodeRegisterMeta({ version, promised, deleted: false }).toHex(),
      encodeRegisterMeta({ version, deleted: false }).toHex(),
      encodeRegisterValue(value).toHex(),
    ]).toEqual([
      head + '01' + '04' + lower + higher,
      head + '00' + '03' + lower,
      head + '00' + '02' + lower,
      head + '00' + '01' + higher,
      head + '00' + '00',
      shortHex,
    ]);
  });

  it.each([
    [Infinity, '00'],
    [0x0102, '01' + '0000000000000102'],
  ])('stores the deadline %d after its ballots', (deadline, deadlineHex) => {
    const state = { version, promised, accepted, deleted: false };
    const bytes = encodeRegisterMeta({ ...state, deadline });
    expect(bytes.toHex()).toBe(encodeRegisterMeta(state).toHex() + deadlineHex);
    expect(decodeRegisterMeta(bytes)).toStrictEqual({ ...state, deadline });
    expect(acceptedBytesIn(bytes)).toEqual(bytesOfBallot(accepted));
  });

  it('decodes the long form of release 0.1.0, and gives hash trees the same version for it', () => {
    const state = { version, promised, accepted, deleted: true };
    const long = Buffer.from('0104' + versionHex + '01' + promisedHex + '01' + acceptedHex + '01', 'hex');
    expect(decodeRegisterMeta(long)).toStrictEqual(state);
    expect(decodeRegisterValue(Buffer.from(valueHex, 'hex'))).toStrictEqual(value);
    const promise = Buffer.from('0104' + versionHex + '01' + promisedHex + '00' + '00', 'hex');
    expect(decodeRegisterMeta(promise)).toStrictEqual({ version, promised, deleted: false });
    expect([acceptedBytesIn(long), acceptedBytesIn(promise)]).toEqual([bytesOfBallot(accepted), undefined]);
  });

  it('acceptedBytesIn returns the bytes of the accepted ballot', async () => {
    await fc.assert(
      fc.property(meta, (state) => {
        expect(acceptedBytesIn(encodeRegisterMeta(state))).toEqual(state.accepted && bytesOfBallot(state.accepted));
      }),
    );
  });

  it('fails the quick validity check whenever its bytes cannot be decoded', async () => {
    const refuses = (read: (from: ByteReader) => unknown, bytes: Uint8Array): boolean => {
      try {
        read(new ByteReader(bytes));
        return false;
      } catch {
        return true;
      }
    };
    const byte = fc.oneof(fc.nat(4), fc.nat(255));
    let refused = 0;
    await fc.assert(
      fc.property(registerValue, fc.nat(), byte, (content, place, changed) => {
        const bytes = encodeRegisterValue(content);
        const at = place % bytes.length;
        for (const damaged of [bytes, bytes.subarray(0, at), bytes.with(at, changed)]) {
          const isRefused = refuses(checkShortRegister, damaged);
          expect(isRefused).toBe(refuses(readShortRegister, damaged));
          if (isRefused) refused += 1;
        }
      }),
      { numRuns: 500 },
    );
    expect(refused).toBeGreaterThan(50);
  });

  it('is not mistaken for the record of a value, nor the reverse', () => {
    const register = encodeRegisterMeta({ version, deleted: false });
    expect(() => decodeRecordMeta(register)).toThrow('needed a value, a tombstone or a sibling set, got a register');
    expect(() => decodeRegisterMeta(encodeRecordMeta({ kind: 'tombstone', version }))).toThrow('got kind 2');
    expect(() => decodeRegisterMeta(register.with(0, 2))).toThrow(
      expect.objectContaining({ code: 'UNSUPPORTED_VERSION' }) as Error,
    );
    for (const bad of [register.with(0, 0), register.subarray(0, -1), Uint8Array.of(...register, 0)]) {
      expect(() => decodeRegisterMeta(bad)).toThrow(expect.objectContaining({ code: 'MALFORMED' }) as Error);
    }
  });
});

describe('a register with an atomic state', () => {
  const stamp = { ms: 5, counter: 6 };
  const stampHex = '000000000005' + '0006';
  const owner = { attempt: version, operation: { ...version, counter: 1 } };
  const ownerHex = versionHex + versionHex.replace('0708', '0001');
  const key = Uint8Array.of(0x6b);
  const record = { meta: Uint8Array.of(9), value: Uint8Array.of(8) };

  it.each<[AtomicState, string]>([
    [{ frees: true, stamp }, '01' + stampHex + '00'],
    [
      { frees: false, stamp, intent: { state: 'pending', ...owner, primary: key, record } },
      '00' + stampHex + '0101' + ownerHex + '00016b' + ('01' + '000109' + '0000000108'),
    ],
    [
      { frees: false, stamp, intent: { state: 'committed', ...owner, version, others: [key] } },
      '00' + stampHex + '0102' + ownerHex + versionHex + ('00000001' + '00016b'),
    ],
  ])('has a fixed encoding: %#', (atomic, atomicHex) => {
    const bytes = encodeRegisterValue({ ...value, atomic });
    expect(bytes.toHex()).toBe(shortHex.replace('02020102', `03020102${atomicHex}`));
    expect([atomicStateIn(bytes), atomicStateIn(encodeRegisterValue(value))]).toEqual([atomic, undefined]);
  });

  it('never counts as a deletion while its meta records an intent', () => {
    const bytes = encodeRegisterMeta({ version, accepted, deleted: true, hasIntent: true });
    expect(bytes.toHex()).toMatch(new RegExp(`^0105${versionHex}0202`));
    expect([hasIntentIn(bytes), acceptedKindIn(bytes)]).toEqual([true, 'value']);
    expect(decodeRegisterMeta(bytes)).toEqual({ version, accepted, deleted: false, hasIntent: true });
  });
});

describe('the bytes of a ballot in a hash tree', () => {
  it('sort in the order of the ballots', async () => {
    const close = fc.record({
      counter: fc.constantFrom(0, 1, 255, 256, 2 ** 32, Number.MAX_SAFE_INTEGER),
      proposer: fc.constantFrom('', 'a', 'ab', 'b', 'a/1', 'a/10'),
    });
    const any = fc.oneof(close, ballot);
    await fc.assert(
      fc.property(any, any, (a, b) => {
        const order = Buffer.compare(bytesOfBallot(a), bytesOfBallot(b));
        expect(Math.sign(order)).toBe(Math.sign(compareBallots(a, b)));
      }),
      { numRuns: 1000 },
    );
  });
});

describe('the encoding never changes', () => {
  const key = Uint8Array.of(0x6b);
  const place = { partition: 3, key };
  const placeHex = '0003' + '0001' + '6b';
  const receipt = {
    mode: 'strict' as const,
    epoch: 1,
    needed: 1,
    got: 1,
    replicas: [],
    repairs: { sent: 0, acknowledged: 0, needed: 0, held: 0 },
  };
  const receiptHex = '01' + '0000000000000001' + '01' + '01' + '00' + '00' + '00' + '00' + '00000000';

  it.each<[Message, string]>([
    [{ type: 'prepare', ...place, ballot: promised }, placeHex + promisedHex],
    [{ type: 'prepare', ...place, ballot: promised, deletes: true }, placeHex + promisedHex + '01'],
    [
      { type: 'prepare', ...place, ballot: promised, deletes: false, known: accepted },
      placeHex + promisedHex + '00' + acceptedHex,
    ],
    [{ type: 'prepare-reply', outcome: 'promised' }, '01' + '00'],
    [{ type: 'prepare-reply', outcome: 'promised', hasKnown: true }, '01' + '00' + '01'],
    [
      { type: 'prepare-reply', outcome: 'promised', accepted: { ballot: accepted, value } },
      '01' + '01' + acceptedHex + valueHex,
    ],
    [{ type: 'prepare-reply', outcome: 'outbid', promised }, '02' + promisedHex],
    [{ type: 'accept', ...place, ballot: accepted, value }, placeHex + acceptedHex + valueHex],
    [
      { type: 'accept', ...place, ballot: accepted, value: encodeRegisterValue(value) },
      placeHex + acceptedHex + shortHex,
    ],
    [{ type: 'accept', ...place, ballot: accepted, value, background: true }, placeHex + acceptedHex + 'ff' + valueHex],
    [{ type: 'accept', ...place, ballot: accepted, value, base: {} }, placeHex + acceptedHex + 'fe00' + valueHex],
    [
      { type: 'accept', ...place, ballot: promised, value, base: { ballot: accepted } },
      placeHex + promisedHex + 'fe01' + acceptedHex + valueHex,
    ],
    [{ type: 'accept-reply', outcome: 'accepted' }, '01'],
    [{ type: 'accept-reply', outcome: 'outbid', promised }, '02' + promisedHex],
    [{ type: 'register-query', ...place, want: 'ballot' }, placeHex + '02'],
    [{ type: 'register-confirm', ...place, nowMs: 7 }, placeHex + '000000000007'],
    [{ type: 'register-confirm-reply', outcome: 'confirmed', value, receipt }, '01' + '01' + valueHex + receiptHex],
    [{ type: 'register-confirm-reply', outcome: 'unavailable', reason: 'busy', receipt }, '02' + '03' + receiptHex],
    [{ type: 'register-query-many', keys: [key], withRecord: 1 }, '00000001' + '0001' + '6b' + '0001'],
    [
      { type: 'register-query-many-reply', registers: [undefined, {}, { ballot: accepted }] },
      '00000003' + '00' + '010000' + '0101' + acceptedHex + '00',
    ],
    [{ type: 'register-query-reply' }, '00' + '00'],
    [
      { type: 'register-query-reply', promised, accepted: { ballot: accepted, version, value } },
      '01' + promisedHex + '01' + acceptedHex + versionHex + '01' + valueHex,
    ],
    [
      { type: 'change', key, condition: { type: 'none' }, to: { type: 'delete' }, wantCurrent: false },
      '0001' + '6b' + '00' + '00' + '02' + '00',
    ],
    [
      {
        type: 'change',
        key,
        operation: version,
        condition: { type: 'version', version },
        to: { type: 'put', contentType: 'a/b', codec: 1, rawLength: 5, value: Uint8Array.of(1), ttlMs: 3 },
        wantCurrent: true,
      },
      '0001' +
        '6b' +
        ('01' + versionHex) +
        ('02' + versionHex) +
        ('01' + '0003' + '612f62' + '01' + '00000005' + '00000001' + '01' + '01' + '000000000003') +
        '01',
    ],
    [
      { type: 'change', key, condition: { type: 'none' }, to: { type: 'add', by: -1.5 }, wantCurrent: false },
      '0001' + '6b' + '00' + '00' + ('03' + 'bff8000000000000') + '00',
    ],
    [
      { type: 'change', key, condition: { type: 'none' }, to: { type: 'add', by: 2, ttlMs: 3 }, wantCurrent: false },
      '0001' + '6b' + '00' + '00' + ('04' + '4000000000000000' + '000000000003') + '00',
    ],
    [{ type: 'change-reply', outcome: 'applied', version, receipt }, '01' + versionHex + receiptHex],
    [
      { type: 'change-reply', outcome: 'applied', version, receipt, count: 2 },
      '01' + versionHex + receiptHex + '4000000000000000',
    ],
    [
      { type: 'change-reply', outcome: 'conflict', version, current: { meta: key, value: key }, receipt },
      '02' + ('01' + versionHex) + ('01' + '0001' + '6b' + '00000001' + '6b') + receiptHex,
    ],
    [{ type: 'change-reply', outcome: 'unavailable', reason: 'busy', receipt }, '03' + '03' + receiptHex],
    [{ type: 'change-reply', outcome: 'unknown', reason: 'forgotten', receipt }, '04' + '05' + receiptHex],
  ])('for $type', (message, bytes) => {
    const header = { operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: { ms: 0, counter: 0 } };
    expect(
      encodeFrame(header, message)
        .toHex()
        .slice(2 * 33),
    ).toBe(bytes);
  });
});
