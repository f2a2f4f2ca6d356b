// @module-tag thorough
import { deepStrictEqual } from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import { decodeFrame, encodeFrame, type FrameHeader, type Message } from '../index.ts';
import type { MessageType } from '../internal.ts';
import { header, messages } from '../testing/arbitraries.test.ts';

const clusterId = '00112233-4455-6677-8899-aabbccddeeff';
const nodeId = '01234567-89ab-cdef-0123-456789abcdef';
const version = { ms: 0x0102030405, counter: 6, actor: '0f'.repeat(16) };
const receipt = {
  mode: 'strict' as const,
  epoch: 1,
  needed: 1,
  got: 1,
  replicas: [],
  repairs: { sent: 0, acknowledged: 0, needed: 0, held: 0 },
};
const plain: FrameHeader = { operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: { ms: 0, counter: 0 } };
const key = Uint8Array.of(0x6b);
const smallTopology = {
  epoch: 3,
  clusterId,
  partitions: 1,
  members: [{ id: nodeId, name: 'a', address: 'b', weight: 1 }],
  owners: [0],
  keyspaces: [],
  nextKeyspaceId: 2,
  voters: [nodeId],
  changes: [],
};
const smallTopologyBytes =
  '0000000000000003 00112233445566778899aabbccddeeff 00000001' +
  '00000001 0123456789abcdef0123456789abcdef 0001 61 0001 62 3ff0000000000000 00 00' +
  '00000001 0000 00000000 00000002 00000001 0123456789abcdef0123456789abcdef 00000000';

/** Returns the bytes of a frame after its header. */
function bodyOf(message: Message): string {
  return encodeFrame(plain, message)
    .toHex()
    .slice(2 * 33);
}

describe('every message', () => {
  it.each(Object.keys(messages) as MessageType[])('%s survives encoding and decoding', async (type) => {
    await fc.assert(
      fc.property(header, messages[type] as Arbitrary<Message>, (frameHeader, message) => {
        deepStrictEqual(decodeFrame(encodeFrame(frameHeader, message)), { header: frameHeader, message });
      }),
      { numRuns: 200 },
    );
  });

  it('is encoded into one buffer of its exact size, and decoded into views of it', () => {
    const message: Message = {
      type: 'replica-write',
      partition: 1,
      key,
      meta: Uint8Array.of(1),
      value: new Uint8Array(10_000),
    };
    const frame = encodeFrame(plain, message);
    expect(frame.length).toBe(frame.buffer.byteLength);
    const decoded = decodeFrame(frame).message;
    if (decoded.type !== 'replica-write') throw new Error(`decoded a ${decoded.type}`);
    for (const view of [decoded.key, decoded.meta, decoded.value]) expect(view.buffer).toBe(frame.buffer);
  });

  it('is decoded into plain Uint8Arrays, even from a Node.js Buffer', () => {
    const frame = Buffer.from(encodeFrame(plain, { type: 'get', key, want: 'value' }));
    expect(decodeFrame(frame).message).toStrictEqual({ type: 'get', key, want: 'value' });
  });

  it('can hold a value of 1 MiB together with the longest key and meta', () => {
    const message: Message = {
      type: 'replica-write',
      partition: 65_535,
      key: new Uint8Array(4096),
      meta: new Uint8Array(255),
      value: new Uint8Array(1024 * 1024).fill(7),
    };
    deepStrictEqual(decodeFrame(encodeFrame(plain, message)).message, message);
  });

  it('keeps latencies to the microsecond, and caps huge ones', () => {
    const answer = (latencyMs: number): Message => ({
      type: 'read-failed',
      outcome: 'unavailable',
      receipt: { ...receipt, replicas: [{ replica: nodeId, role: 'primary', answer: 'held', latencyMs }] },
    });
    const latency = (latencyMs: number): unknown => {
      const { message } = decodeFrame(encodeFrame(plain, answer(latencyMs)));
      return message.type === 'read-failed' ? message.receipt.replicas[0]?.latencyMs : undefined;
    };
    expect(latency(1.2344)).toBe(1.234);
    expect(latency(0.0006)).toBe(0.001);
    expect(latency(1e9)).toBe(4_294_967.295);
  });
});

describe('the encoding never changes', () => {
  it('for the frame header', () => {
    const frameHeader = {
      operationId: 0x01020304,
      epoch: 0x0005060708090a,
      keyspaceId: 0x0b0c0d0e,
      deadlineMs: 0x0f101112,
      stamp: { ms: 0x131415161718, counter: 0x191a },
    };
    expect(encodeFrame(frameHeader, { type: 'topology-request' }).toHex()).toBe(
      '0000001d' + '28' + '01020304' + '000005060708090a' + '0b0c0d0e' + '0f101112' + '131415161718' + '191a',
    );
  });

  it('for hello, the first frame in each direction', () => {
    const body = bodyOf({
      type: 'hello',
      lowestProtocol: 1,
      highestProtocol: 0x0203,
      features: 0x80000001,
      codecs: [0, 1],
      clusterId,
      nodeId,
      role: 'node',
      generation: 7,
      authentication: Uint8Array.of(0xaa, 0xbb),
    });
    expect(body).toBe(
      '4b56' +
        '0001' +
        '0203' +
        '80000001' +
        '00000002' +
        '0001' +
        '00112233445566778899aabbccddeeff' +
        '0123456789abcdef0123456789abcdef' +
        '01' +
        '0000000000000007' +
        '0002' +
        'aabb',
    );
  });

  it.each<[Message, string]>([
    [
      { type: 'error', code: 'A', message: 'b', details: { z: '1', é: '2' } },
      '0001' +
        '41' +
        '0001' +
        '62' +
        '01' +
        '00000002' +
        '0001' +
        '7a' +
        '0001' +
        '31' +
        '0002' +
        'c3a9' +
        '0001' +
        '32',
    ],
    [
      { type: 'replica-write', partition: 0x0102, key, meta: Uint8Array.of(9), value: Uint8Array.of(1, 2) },
      '0102' + '0001' + '6b' + '0001' + '09' + '00000002' + '0102',
    ],
    [{ type: 'replica-write-reply', outcome: 'superseded', version }, '02' + '000102030405' + '0006' + '0f'.repeat(16)],
    [{ type: 'replica-read', partition: 3, key, want: 'version' }, '0003' + '0001' + '6b' + '02'],
    [{ type: 'replica-read-reply', found: 'absent' }, '00'],
    [
      { type: 'replica-read-reply', found: 'value', meta: Uint8Array.of(9), value: Uint8Array.of(8) },
      '02' + '0001' + '09' + '00000001' + '08',
    ],
    [
      { type: 'hint-write', partition: 1, intendedOwner: nodeId, key, meta: Uint8Array.of(9), value: Uint8Array.of(2) },
      '0001' + '0123456789abcdef0123456789abcdef' + '0001' + '6b' + '0001' + '09' + '00000001' + '02',
    ],
    [{ type: 'hint-read', partition: 3, key }, '0003' + '0001' + '6b'],
    [
      {
        type: 'gossip-summary',
        clusterId: nodeId,
        digests: [],
        suspects: [],
        summary: [{ hash: 9, digits: [1, 2, 7] }],
      },
      '0123456789abcdef0123456789abcdef 00000000 00000000 00000001 000000000009 0003 d101',
    ],
    [{ type: 'lives', receiver: { generation: 1, writeMark: 2 } }, '00 01 0000000000000001 0000000000000002'],
    [{ type: 'ping' }, ''],
    [{ type: 'pong' }, ''],
    [{ type: 'padding', bytes: key }, '00000001 6b'],
    [
      { type: 'broken-links', links: [{ from: nodeId, to: nodeId, cause: 'large-frames' }] },
      `00000001 ${'0123456789abcdef'.repeat(4)} 02`,
    ],
    [{ type: 'health', problems: ['no-room'], reason: 'a', slow: true }, '00000001 03 01 0001 61 01 00'],
    [{ type: 'health', problems: [], slow: false, overloaded: true }, '00000000 00 00 00 01'],
    [{ type: 'health', problems: [], slow: false, overloaded: true, hotKey: true }, '00000000 00 00 00 01 01'],
    [
      { type: 'health', problems: [], slow: false, overloaded: false, hotKey: false, cores: 257 },
      '00000000 00 00 00 00 00 0101',
    ],
    [{ type: 'redis-address', generation: 2, address: 'a:1' }, '0000000000000002 0003 613a31'],
    [{ type: 'traced', traceparent: '00-1', frame: key }, '0004' + '30302d31' + '00000001' + '6b'],
    [{ type: 'range-dirty', partition: 3, intendedOwner: nodeId }, '0003' + '0123456789abcdef0123456789abcdef'],
    [{ type: 'get', key, r: 2, want: 'value' }, '0001' + '6b' + '01' + '02' + '01' + '00'],
    [
      { type: 'get-reply', found: 'absent', receipt },
      '00' + '00' + '01' + '0000000000000001' + '01' + '01' + '00' + '00' + '00' + '00' + '00000000',
    ],
    [
      { type: 'put', key, version, contentType: 'a/b', codec: 1, rawLength: 5, value: Uint8Array.of(1), ttlMs: 3 },
      '0001' +
        '6b' +
        '01' +
        '000102030405' +
        '0006' +
        '0f'.repeat(16) +
        '0003' +
        '612f62' +
        '01' +
        '00000005' +
        '00000001' +
        '01' +
        '01' +
        '000000000003' +
        '00' +
        '00',
    ],
    [{ type: 'delete', key, w: 1, sloppy: false }, '0001' + '6b' + '00' + '01' + '01' + '01' + '00'],
    [
      { type: 'replica-scan', partition: 258, prefix: key, gte: key, after: key, limit: 9, maxBytes: 7, want: 'value' },
      '0102' + '00016b' + '0100016b' + '00' + '0100016b' + '0009' + '00000007' + '01',
    ],
    [
      { type: 'replica-scan-reply', entries: [{ key, meta: Uint8Array.of(7), value: key }], truncated: true },
      '00000001' + '00016b' + '000107' + '01000000016b' + '01',
    ],
    [
      { type: 'replica-scan-reply', entries: [], truncated: false, registers: true, leftOut: key },
      '00000000' + '00' + '01' + '000000016b',
    ],
    [
      { type: 'scan', prefix: new Uint8Array(0), lt: key, cursor: key, limit: 100, values: true, r: 2 },
      '0000' + '00' + '0100016b' + '0100016b' + '0064' + '01' + '0102',
    ],
    [
      { type: 'scan-reply', entries: [{ key, meta: Uint8Array.of(7) }], cursor: key },
      '00000001' + '00016b' + '000107' + '00' + '0100016b',
    ],
    [
      { type: 'gossip-syn', clusterId, digests: [{ id: nodeId, generation: 1, heartbeat: 2 }], suspects: [] },
      '00112233445566778899aabbccddeeff' +
        '00000001' +
        '0123456789abcdef0123456789abcdef' +
        '0000000000000001' +
        '0000000000000002' +
        '00000000',
    ],
    [
      {
        type: 'gossip-ack',
        clusterId,
        wallMs: 1_700_000_000_000,
        digests: [],
        states: [{ id: nodeId, generation: 1, heartbeat: 2, status: 'normal', address: 'n1:1' }],
        suspects: [nodeId],
      },
      '00112233445566778899aabbccddeeff 018bcfe56800 00000000' +
        '00000001 0123456789abcdef0123456789abcdef 0000000000000001 0000000000000002 02 0004 6e313a31' +
        '00000001 0123456789abcdef0123456789abcdef',
    ],
    [
      {
        type: 'sibling-write',
        partition: 3,
        key,
        version,
        context: Uint8Array.of(7),
        content: { contentType: 'a/b', codec: 0, rawLength: 1, value: Uint8Array.of(9) },
        w: 2,
      },
      `0003 0001 6b 000102030405 0006 ${'0f'.repeat(16)} 01 0001 07 01 0003 612f62 00 00000001 00000001 09 02`,
    ],
    [
      { type: 'sibling-write-reply', outcome: 'applied', version, siblings: 2, receipt },
      `01 000102030405 0006 ${'0f'.repeat(16)} 01 0002 00 01 0000000000000001 01 01 00 00 00 00 00000000`,
    ],
    [{ type: 'get-siblings', key, r: 2 }, '0001 6b 01 02'],
    [{ type: 'get-siblings', key, deadlines: true, maxBytes: 65_536 }, '0001 6b 00 01 00010000'],
    [{ type: 'get', key, want: 'value', maxBytes: 65_536 }, '0001 6b 00 01 00 00010000'],
    [
      {
        type: 'siblings',
        version,
        siblings: [{ version, contentType: '', codec: 0, rawLength: 1, value: Uint8Array.of(9) }],
        context: Uint8Array.of(7),
        receipt,
      },
      `01 000102030405 0006 ${'0f'.repeat(16)} 00000001 000102030405 0006 ${'0f'.repeat(16)} 0000 00 00000001` +
        '00000001 09 01 0001 07 01 0000000000000001 01 01 00 00 00 00 00000000',
    ],
    [{ type: 'put-sibling', key }, '0001 6b 00 00 00 00'],
    [{ type: 'topology-adopt', topology: smallTopology }, smallTopologyBytes],
    [{ type: 'topology-adopted', epoch: 3 }, '0000000000000003'],
    [
      {
        type: 'topology-delta-adopt',
        delta: { base: 'ab'.repeat(16), digest: 'cd'.repeat(16), length: 5, edits: key },
      },
      `01 ${'ab'.repeat(16)} ${'cd'.repeat(16)} 00000005 00000001 6b`,
    ],
    [
      { type: 'topology-behind', topology: smallTopology, behind: [nodeId] },
      `${smallTopologyBytes} 00000001 0123456789abcdef0123456789abcdef`,
    ],
    [{ type: 'purge-hints', partition: 3, upTo: { ms: 1, counter: 2 } }, '0003 000000000001 0002'],
    [{ type: 'purge-seal', partition: 3, upTo: { ms: 1, counter: 2 } }, '0003 000000000001 0002'],
    [{ type: 'purge-reply', outcome: 'held' }, '02'],
    [{ type: 'purge-wanted', partition: 3 }, '0003'],
    [{ type: 'purge-raise', partition: 3, upTo: { ms: 1, counter: 2 } }, '0003 000000000001 0002'],
    [
      {
        type: 'repair-write',
        partition: 3,
        key,
        meta: Uint8Array.of(1),
        value: Uint8Array.of(9),
        watermark: { ms: 1, counter: 2 },
      },
      '0003 0001 6b 0001 01 00000001 09 000000000001 0002',
    ],
    [
      { type: 'copy-range', partition: 3, since: 4, keys: [key], maxBytes: 5 },
      '0003 0000000000000004 00 00000001 0001 6b 00000005',
    ],
    [
      { type: 'copied-range', entries: [{ key, meta: Uint8Array.of(1) }], isLast: true, busyForMs: 2 },
      '00000001 0001 6b 0001 01 00 01 0000000000000002',
    ],
    [
      { type: 'record-offer', partition: 3, key, version: Uint8Array.of(1), watermark: { ms: 1, counter: 2 } },
      '0003 0001 6b 0001 01 00 000000000001 0002',
    ],
    [{ type: 'record-offer-reply', isHeld: true }, '01'],
    [{ type: 'change-log-read', partition: 3, since: 4 }, '0003 0000000000000004 00'],
    [
      {
        type: 'change-log-page',
        changes: [{ key, version: key }],
        cursor: { generation: 1, position: 2 },
        isLast: true,
        watermark: { ms: 3, counter: 4 },
        root: { high: 5, low: 6 },
      },
      '00000001 00016b 01 00016b 0000000000000001 0000000000000002 01 0000000000030004 01 00000005 00000006',
    ],
    [{ type: 'hand-over', partition: 3, since: 4 }, '0003 0000000000000004'],
    [
      {
        type: 'handed-over',
        watermark: { ms: 1, counter: 2 },
        sealed: { ms: 3, counter: 4 },
        hintsSealed: { ms: 5, counter: 6 },
        lost: [{ gte: Uint8Array.of(1), lt: Uint8Array.of(2) }],
      },
      '000000000001 0002 000000000003 0004 000000000005 0006 00000001 0001 01 0001 02',
    ],
    [
      {
        type: 'moves-told',
        reports: [{ partition: 1, keyspaceId: 2, since: 3, done: 'taken', bytesLeft: 4 }],
        hintsLeft: 5,
      },
      '00000001 0001 00000002 0000000000000003 02 0000000000000004 00000005',
    ],
    [
      { type: 'load-told', operations: 2, loop: 0.5, disk: 0, latencyMs: 1 },
      '4000000000000000 3fe0000000000000 0000000000000000 3ff0000000000000',
    ],
    [{ type: 'room-request', ranges: [{ partition: 1, keyspaceId: 2 }] }, '00000001 0001 00000002'],
    [{ type: 'room-report', sizes: [3] }, '00 00000001 0000000000000003'],
    [{ type: 'room-lacking', free: 1, kept: 2 }, '0000000000000001 0000000000000002'],
    [{ type: 'scaling-told', acts: true, members: 5, rule: 'ab', because: 'c' }, '01 0005 0002 6162 0001 63'],
    [
      { type: 'centre-query', state: { stage: 'reunited', backlogs: [], missed: [{ dataCentre: 'a', writes: 2 }] } },
      '03 00000000 00000001 0001 61 0000000000000002',
    ],
    [
      {
        type: 'centre-report',
        state: {
          stage: 'done',
          backlogs: [{ dataCentre: 'a', writes: 1, oldestAgeMs: 2, isOverdue: true }],
          missed: [],
        },
        epoch: 3,
        compared: { ageMs: 4, epoch: 5 },
      },
      '04 00000001 0001 61 0000000000000001 0000000000000002 01 00000000 0000000000000003 01 0000000000000004 0000000000000005 00',
    ],
    [{ type: 'absence-query', members: [] }, '00000000'],
    [
      { type: 'absence-reply', dueInMs: 2, damaged: [{ partition: 3, keyspaceId: 4 }] },
      '01 0000000000000002 01 00000001 0003 00000004',
    ],
    [{ type: 'healing-verdict', members: [], rule: 'ab', because: 'c' }, '00000000 0002 6162 0001 63'],
    [
      { type: 'hand-back-report', folders: [{ folder: 'a', state: 'incomplete', merged: 1, unmerged: 2 }] },
      '00000001 0001 61 03 0000000000000001 0000000000000002 00',
    ],
    [
      {
        type: 'ordered-changes',
        key: Uint8Array.of(7),
        changes: [
          {
            operation: { ms: 1, counter: 2, actor: 'ab'.repeat(16) },
            condition: { type: 'absent' },
            to: { type: 'delete' },
            deadline: 3,
          },
        ],
      },
      `0001 07 00000001 000000000001 0002 ${'ab'.repeat(16)} 01 02 01 000000000003`,
    ],
    [
      {
        type: 'restore-page',
        version: { ms: 1, counter: 2, actor: 'ab'.repeat(16) },
        records: [
          { key: Uint8Array.of(7), deadline: 3, contentType: 'a', codec: 1, rawLength: 4, value: Uint8Array.of(8) },
        ],
      },
      `000000000001 0002 ${'ab'.repeat(16)} 00000001 0001 07 01 000000000003 0001 61 01 00000004 00000001 08`,
    ],
    [
      {
        type: 'replica-page',
        partition: 2,
        key: Uint8Array.of(7),
        records: [{ key: Uint8Array.of(7), meta: Uint8Array.of(9), value: Uint8Array.of(8) }],
      },
      '0002 0001 07 00000001 0001 07 0001 09 00000001 08',
    ],
    [
      { type: 'page', parts: [{ operationId: 1, deadlineMs: 2, message: { type: 'delete', key: Uint8Array.of(7) } }] },
      '00000001 00000001 00000002 00 21 00000006 0001 07 00 00 00',
    ],
    [
      {
        type: 'member-page',
        parts: [
          { operationId: 1, deadlineMs: 2, refuseAfterMs: 3, message: { type: 'replica-read-reply', found: 'absent' } },
        ],
      },
      '00000001 00000001 00000002 01 0003 17 00000001 00',
    ],
    [
      {
        type: 'replica-write-many',
        records: [{ key: Uint8Array.of(7), meta: Uint8Array.of(9), value: Uint8Array.of(8) }],
      },
      '00000001 0001 07 0001 09 00000001 08',
    ],
    [
      { type: 'replica-write-many-reply', outcomes: [{ outcome: 'applied' }, { outcome: 'error', code: 'A' }] },
      '00000002 01 03 0001 41',
    ],
    [{ type: 'activity-request', samples: true }, '01'],
    [{ type: 'history-request', span: '1h' }, '02'],
    [{ type: 'erasure-wanted', id: 1, requestId: 2 }, '000000000001 000000000002'],
    [
      { type: 'erasure-poll', mayRewrite: true, progress: { percent: 2, bytesWritten: 3, holds: [] } },
      '00 01 02 0000000000000003 00000000 00',
    ],
  ])('for $type', (message, bytes) => {
    expect(bodyOf(message)).toBe(bytes.replaceAll(' ', ''));
  });
});
