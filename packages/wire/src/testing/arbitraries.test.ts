/** Every value that the formats can hold, as fast-check arbitraries. */
import { type Ballot, consistencyLevels } from '@kv/quorum';
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import {
  type AccessEntry,
  type ChangeMemory,
  type Elastic,
  encodeRegisterValue,
  type KeyspaceSettings,
  type Message,
  type MoveStep,
  type RegisterValue,
  type ScannedEntry,
  type TopologyKeyspace,
  type TopologyState,
} from '../index.ts';
import { maxContextBytes, type MessageType, vacant } from '../internal.ts';
import { activityMessages } from './activity-arbitraries.test.ts';
import { erasureMessages } from './erasure-arbitraries.test.ts';
import { changeMessages } from './change-arbitraries.test.ts';
import { centreMessages } from './centre-arbitraries.test.ts';
import { healingMessages } from './healing-arbitraries.test.ts';
import { pageMessages, pageOf } from './page-arbitraries.test.ts';
import { roomMessages } from './room-arbitraries.test.ts';
import { atomicMessages, atomicState } from './atomic-arbitraries.test.ts';
import {
  bytes,
  hexOf,
  key,
  life,
  meta,
  printable,
  receipt,
  record,
  safe,
  segment,
  stamp,
  text,
  u16,
  u32,
  u48,
  u8,
  uuid,
  value,
  version,
} from './field-arbitraries.test.ts';
import { quantity, scalingMessages } from './scaling-arbitraries.test.ts';
import { scanValueMessages } from './scan-value-arbitraries.test.ts';
import { summaryMessages } from './summary-arbitraries.test.ts';
import { changeLogMessages } from './change-log-arbitraries.test.ts';
import { surveyMessages } from './survey-arbitraries.test.ts';
import { topologyDeltaMessages } from './topology-delta-arbitraries.test.ts';
import { watchMessages } from './watch-arbitraries.test.ts';

export * from './field-arbitraries.test.ts';

const background = { background: fc.boolean() };
const registerWant = fc.constantFrom('value' as const, 'ballot' as const);
const want = fc.constantFrom('value' as const, 'version' as const);
const digest = record({ id: uuid, generation: safe, heartbeat: safe });
const state = record({
  id: uuid,
  generation: safe,
  heartbeat: safe,
  status: fc.constantFrom('joining' as const, 'normal' as const, 'leaving' as const, 'left' as const),
  address: text(255),
});
const few = { maxLength: 8 };
const nodes = fc.array(u32, { maxLength: 40 });

const keyspace: Arbitrary<TopologyKeyspace> = record(
  {
    id: u32,
    name: text(64),
    replicas: u8,
    mode: fc.constantFrom('eventual' as const, 'strong' as const),
    conflict: fc.constantFrom('last-write-wins' as const, 'siblings' as const),
    sloppy: fc.boolean(),
    readLevel: fc.constantFrom(...consistencyLevels),
    writeLevel: fc.constantFrom(...consistencyLevels),
    compressed: fc.boolean(),
    since: safe,
  },
  { ttlMs: u48 },
);

const step = record(
  {
    kind: fc.constantFrom('relieve' as const, 'fill' as const, 'drop' as const),
    phase: fc.constantFrom('copying' as const, 'handing-over' as const),
    since: safe,
  },
  { from: u16, to: u16 },
);
const moves = record(
  {
    moving: fc.array(record({ partition: u16, keyspaceId: u32, owners: fc.array(u16, few) }, { step }), few),
    leaving: fc.array(u16, few),
    votersBefore: fc.array(uuid, { maxLength: 5 }),
    former: fc.array(uuid, few),
    ringBefore: fc.boolean(),
    paused: fc.boolean(),
    spread: fc.array(record({ keyspaceId: u32, dataCentre: text(64), copies: u8 }), few),
    wanted: u16,
  },
  { resizing: record({ keyspaceId: u32, replicas: u8, before: u8 }) },
);

/** Maps arbitrary numbers to nodes and partitions that exist. */
function elasticOf(
  { moving, ringBefore, leaving, ...rest }: typeof moves extends Arbitrary<infer Moves> ? Moves : never,
  partitions: number,
  memberAt: (seed: number) => number,
): Elastic {
  const ownerAt = (seed: number): number => (seed % 5 === 0 ? vacant : memberAt(seed));
  const stepAt = ({ from, to, ...each }: MoveStep): MoveStep => ({
    ...each,
    ...(from !== undefined && { from: memberAt(from) }),
    ...(to !== undefined && { to: memberAt(to) }),
  });
  return {
    ...rest,
    moving: (partitions === 0 ? [] : moving).map(({ partition, owners, step: at, ...range }) => ({
      ...range,
      partition: partition % partitions,
      owners: owners.map(ownerAt),
      ...(at && { step: stepAt(at) }),
    })),
    leaving: leaving.map(memberAt),
    ringBefore: ringBefore ? Array.from({ length: partitions }, (_, partition) => memberAt(partition)) : [],
  };
}

const accessEntry: Arbitrary<AccessEntry> = record(
  {
    id: text(8),
    name: text(64),
    sha256: fc.uint8Array({ minLength: 32, maxLength: 32 }).map(hexOf),
    createdMs: u48,
    admin: fc.boolean(),
    metrics: fc.boolean(),
    grants: fc.array(
      record({
        verbs: fc.array(fc.constantFrom('get' as const, 'put' as const, 'delete' as const, 'scan' as const), {
          maxLength: 4,
        }),
        keyspace: text(64),
        prefix: bytes(0, 8, 4096).map(hexOf),
      }),
      few,
    ),
  },
  { expiresMs: u48 },
);

const topology: Arbitrary<Extract<Message, { type: 'topology' }>> = record({
  epoch: safe,
  clusterId: uuid,
  members: fc.array(
    record(
      { id: uuid, name: text(64), address: text(255), weight: quantity },
      { rack: text(64), dataCentre: text(64) },
    ),
    { minLength: 1, maxLength: 8 },
  ),
  keyspaces: fc.array(keyspace, few),
  nextKeyspaceId: u32,
  voters: fc.array(uuid, { maxLength: 5 }),
  changes: fc.array(uuid, { maxLength: 16, size: 'max' }),
  seeds: fc.array(fc.nat(), { maxLength: 300 }),
  moves: fc.option(moves, { nil: undefined }),
  access: fc.option(fc.array(accessEntry, few), { nil: undefined }),
  required: fc.option(record({ features: u32 }), { nil: undefined }),
  healing: fc.option(
    record({
      maintenanceUntil: u32,
      removed: fc.array(record({ id: uuid, name: fc.string({ maxLength: 16 }), weight: quantity }), few),
    }),
    { nil: undefined },
  ),
  unknownParts: fc.uniqueArray(
    record({ tag: fc.integer({ min: 129, max: 255 }), bytes: fc.uint8Array({ maxLength: 40 }) }),
    {
      maxLength: 3,
      selector: ({ tag }) => tag,
    },
  ),
}).map(({ seeds, moves: moving, access, required, healing, unknownParts, ...rest }) => {
  const memberAt = (seed: number): number => seed % rest.members.length;
  const partitions = seeds.length;
  return {
    ...rest,
    type: 'topology',
    partitions,
    owners: seeds.map(memberAt),
    ...(access && { access }),
    ...(required && { required }),
    ...(healing && { healing }),
    ...(unknownParts.length > 0 && { unknownParts: unknownParts.toSorted((a, b) => a.tag - b.tag) }),
    ...(moving && { elastic: elasticOf(moving, partitions, memberAt) }),
  };
});

/** A topology without the parts that clients do not receive. */
const bareTopology = topology.map(
  ({ type: _, elastic: __, access: ___, required: ____, healing: _____, unknownParts: ______, ...rest }) => rest,
);

export const topologyState: Arbitrary<TopologyState> = topology.map(({ type: _, ...rest }) => rest);
export const ballot: Arbitrary<Ballot> = record({ counter: safe, proposer: printable.map((it) => it.slice(0, 64)) });
const settings: Arbitrary<KeyspaceSettings> = record(
  {},
  {
    mode: fc.constantFrom('eventual' as const, 'strong' as const),
    conflict: fc.constantFrom('last-write-wins' as const, 'siblings' as const),
    sloppy: fc.boolean(),
    readLevel: fc.constantFrom(...consistencyLevels),
    writeLevel: fc.constantFrom(...consistencyLevels),
    ttlMs: u48,
    changesKeptMs: u48,
    compressed: fc.boolean(),
  },
);
const spread = fc.array(record({ dataCentre: text(64), copies: u8 }), few);
const bounds = { prefix: bytes(0, 20, 4096) };
export const scannedEntry: Arbitrary<ScannedEntry> = record({ key, meta }, { value });
const scanned = fc.array(scannedEntry, few);
const scanReply = { type: fc.constant('replica-scan-reply' as const), entries: scanned, truncated: fc.boolean() };
const order = fc.constantFrom('ascending' as const, 'descending' as const);
const group = { partition: u16, others: fc.array(u16, few) };
const deadBy = u48.filter((ms) => ms < 2 ** 48 - 1);
const scan = { type: fc.constant('scan' as const), ...bounds, limit: u16, values: fc.boolean() };
const scans = {
  scan: fc.oneof(
    record(scan, { gte: key, lt: key, cursor: bytes(1, 60, 4114), r: u8, siblings: fc.boolean() }),
    record({ ...scan, siblings: fc.boolean() }, { order, segment }),
  ),
  'group-scan': record(
    {
      type: fc.constant('group-scan' as const),
      ...group,
      ...bounds,
      order,
      limit: u16,
      maxBytes: u32,
      maxValueBytes: u32,
      want,
    },
    { gte: key, lt: key, deadBy, segment },
  ),
  'group-compare': record({ type: fc.constant('group-compare' as const), ...group, high: u32, low: u32 }),
  'group-compare-reply': record({ type: fc.constant('group-compare-reply' as const), isSame: fc.boolean() }),
};
const finite = fc.double({ noNaN: true, noDefaultInfinity: true });
const changeMemory: Arbitrary<ChangeMemory> = fc.oneof(
  record({ outcome: fc.constant('applied' as const), version }, { sum: finite }),
  record({ outcome: fc.constant('conflict' as const) }, { version }),
);
export const remembered: Arbitrary<RegisterValue['memory']['recent'][number]> = record({
  id: version,
  result: changeMemory,
});
export const registerValue: Arbitrary<RegisterValue> = record({
  meta,
  value,
  memory: record({ recent: fc.array(remembered, few) }, { forgotten: record({ ms: u48, counter: u16 }) }) as Arbitrary<
    RegisterValue['memory']
  >,
});
/** A register value that may have an atomic state, which the long form cannot hold. */
export const anyRegisterValue: Arbitrary<RegisterValue> = fc.oneof(
  registerValue,
  fc.tuple(registerValue, atomicState).map(([plain, atomic]) => ({ ...plain, atomic })),
);
const offered = fc.oneof(registerValue, anyRegisterValue.map(encodeRegisterValue));
const register = { partition: u16, key };
const confirmReply = { type: fc.constant('register-confirm-reply' as const), receipt };
const contextBytes = bytes(1, 60, maxContextBytes);
const contentFields = { contentType: printable, codec: u8, rawLength: u32, value };
const content = record(contentFields);
const foundSibling = record({ version, ...contentFields });

type ArbitrariesOf<Types extends MessageType> = {
  readonly [Type in Types]: Arbitrary<Extract<Message, { type: Type }>>;
};

const singles: ArbitrariesOf<Exclude<MessageType, 'page' | 'member-page'>> = {
  ...activityMessages,
  ...atomicMessages,
  ...erasureMessages,
  ...pageMessages,
  ...roomMessages,
  ...scanValueMessages,
  ...summaryMessages(digest, state),
  ...changeLogMessages,
  ...surveyMessages,
  ...topologyDeltaMessages(ballot),
  ...watchMessages,
  hello: record({
    type: fc.constant('hello'),
    lowestProtocol: u16,
    highestProtocol: u16,
    features: u32,
    codecs: fc.array(u8, { maxLength: 16, size: 'max' }),
    clusterId: uuid,
    nodeId: uuid,
    role: fc.constantFrom('node', 'client'),
    generation: safe,
    authentication: bytes(0, 40, 4096),
  }),
  error: record(
    { type: fc.constant('error'), code: text(64), message: text(2048) },
    { details: fc.dictionary(text(64), text(2048), { maxKeys: 16, noNullPrototype: true }) },
  ),
  'gossip-syn': record({
    type: fc.constant('gossip-syn'),
    clusterId: uuid,
    digests: fc.array(digest, few),
    suspects: fc.array(uuid, few),
  }),
  'gossip-ack': record({
    type: fc.constant('gossip-ack'),
    clusterId: uuid,
    wallMs: u48,
    digests: fc.array(digest, few),
    states: fc.array(state, few),
    suspects: fc.array(uuid, few),
  }),
  'gossip-ack2': record({
    type: fc.constant('gossip-ack2'),
    clusterId: uuid,
    states: fc.array(state, few),
    suspects: fc.array(uuid, few),
  }),
  'replica-write': record({ type: fc.constant('replica-write'), partition: u16, key, meta, value }, background),
  'relayed-write': record(
    {
      ...{ type: fc.constant('relayed-write'), partition: u16, key, meta, value, coordinator: uuid },
      others: fc.array(record({ member: uuid, operationId: u32 }), few),
    },
    background,
  ),
  'replica-write-reply': record({
    type: fc.constant('replica-write-reply'),
    outcome: fc.constantFrom('applied', 'superseded'),
    version,
  }),
  'replica-read': record({ type: fc.constant('replica-read'), partition: u16, key, want }, background),
  'replica-read-reply': fc.oneof(
    record({ type: fc.constant('replica-read-reply' as const), found: fc.constant('absent' as const) }),
    record({ type: fc.constant('replica-read-reply' as const), found: fc.constant('version' as const), meta }),
    record({ type: fc.constant('replica-read-reply' as const), found: fc.constant('value' as const), meta, value }),
  ),
  'tree-compare': record(
    { type: fc.constant('tree-compare'), partition: u16, level: u8, nodes, hashes: value, watermark: stamp },
    background,
  ),
  'tree-compare-reply': record({
    type: fc.constant('tree-compare-reply'),
    levels: u8,
    differing: nodes,
    watermark: stamp,
  }),
  'tree-list': record(
    { type: fc.constant('tree-list'), partition: u16, level: u8, nodes, limit: u16 },
    { after: key, through: key, ...background },
  ),
  'tree-list-reply': record(
    {
      type: fc.constant('tree-list-reply'),
      entries: fc.array(record({ key, version: bytes(1, 24, 255) }), few),
    },
    { through: key },
  ),
  'hint-write': record({ type: fc.constant('hint-write'), partition: u16, intendedOwner: uuid, key, meta, value }),
  'purge-hints': record({ type: fc.constant('purge-hints'), partition: u16, upTo: stamp }),
  'purge-seal': record({ type: fc.constant('purge-seal'), partition: u16, upTo: stamp }),
  'purge-reply': record({ type: fc.constant('purge-reply'), outcome: fc.constantFrom('clear', 'held') }),
  'purge-raise': record({ type: fc.constant('purge-raise'), partition: u16, upTo: stamp }),
  'purge-wanted': record({ type: fc.constant('purge-wanted'), partition: u16 }),
  'repair-write': record(
    { type: fc.constant('repair-write'), partition: u16, key, meta, value, watermark: stamp },
    background,
  ),
  'hint-read': record({ type: fc.constant('hint-read'), partition: u16, key }),
  lives: record({ type: fc.constant('lives') }, { sender: life, receiver: life }),
  ping: fc.constant({ type: 'ping' }),
  pong: fc.constant({ type: 'pong' }),
  health: record(
    {
      type: fc.constant('health'),
      problems: fc.array(fc.constantFrom('cannot-sync', 'cannot-read', 'no-room', 'no-majority', 'damaged'), {
        maxLength: 5,
      }),
      slow: fc.boolean(),
    },
    { reason: fc.string(), disk: record({ free: fc.nat(), total: fc.nat() }), overloaded: fc.boolean() },
  ),
  padding: record({ type: fc.constant('padding'), bytes: value }),
  'broken-links': record({
    type: fc.constant('broken-links'),
    links: fc.array(record({ from: uuid, to: uuid, cause: fc.constantFrom('unreachable', 'large-frames') })),
  }),
  'redis-address': record({ type: fc.constant('redis-address'), generation: fc.nat(), address: fc.string() }),
  traced: record(
    { type: fc.constant('traced'), traceparent: fc.constantFrom('', '-'.repeat(55)), frame: value },
    { tracestate: printable },
  ),
  'range-dirty': record({ type: fc.constant('range-dirty'), partition: u16, intendedOwner: uuid }),
  get: record({ type: fc.constant('get'), key, want }, { r: u8, sloppy: fc.boolean(), maxBytes: u32 }),
  'get-reply': fc.oneof(
    record({ type: fc.constant('get-reply' as const), found: fc.constant('absent' as const), receipt }, { meta }),
    record({ type: fc.constant('get-reply' as const), found: fc.constant('found' as const), meta, receipt }, { value }),
  ),
  put: record(
    { type: fc.constant('put'), key, contentType: printable, codec: u8, rawLength: u32, value },
    { version, ttlMs: u48, w: u8, sloppy: fc.boolean(), deadline: u48 },
  ),
  delete: record({ type: fc.constant('delete'), key }, { version, w: u8, sloppy: fc.boolean() }),
  'write-reply': record(
    {
      type: fc.constant('write-reply'),
      outcome: fc.constantFrom('applied', 'superseded', 'rejected', 'unknown'),
      version,
      certain: fc.boolean(),
      receipt,
    },
    { winner: version, reason: text(64) },
  ),
  'read-failed': record({
    type: fc.constant('read-failed'),
    outcome: fc.constantFrom('unavailable', 'repair-incomplete', 'timed-out'),
    receipt,
  }),
  ...changeMessages,
  prepare: record({ type: fc.constant('prepare'), ...register, ballot }),
  'prepare-reply': fc.oneof(
    record(
      { type: fc.constant('prepare-reply' as const), outcome: fc.constant('promised' as const) },
      { accepted: record({ ballot, value: anyRegisterValue }) },
    ),
    record({
      type: fc.constant('prepare-reply' as const),
      outcome: fc.constant('outbid' as const),
      promised: ballot,
    }),
  ),
  accept: record(
    { type: fc.constant('accept'), ...register, ballot, value: offered },
    { background: fc.constant(true), base: record({}, { ballot }) },
  ),
  'accept-reply': fc.oneof(
    record({ type: fc.constant('accept-reply' as const), outcome: fc.constant('accepted' as const) }),
    record({ type: fc.constant('accept-reply' as const), outcome: fc.constant('outbid' as const), promised: ballot }),
  ),
  'register-query': record({ type: fc.constant('register-query'), ...register, want: registerWant }, background),
  'register-query-reply': record(
    { type: fc.constant('register-query-reply') },
    { promised: ballot, accepted: record({ ballot, version }, { value: anyRegisterValue }) },
  ),
  'register-query-many': record({ type: fc.constant('register-query-many'), keys: fc.array(key), withRecord: u16 }),
  'register-query-many-reply': record({
    type: fc.constant('register-query-many-reply'),
    registers: fc.array(fc.option(record({}, { ballot, record: record({ meta, value }) }), { nil: undefined })),
  }),
  'register-confirm': record({ type: fc.constant('register-confirm'), ...register, nowMs: u48 }),
  'register-confirm-reply': fc.oneof(
    record({ ...confirmReply, outcome: fc.constant('confirmed' as const) }, { value: anyRegisterValue }),
    record({ ...confirmReply, outcome: fc.constant('unavailable' as const), reason: fc.constant('busy' as const) }),
  ),
  'topology-request': record({ type: fc.constant('topology-request') }),
  'replica-scan': record(
    { type: fc.constant('replica-scan'), partition: u16, ...bounds, limit: u16, maxBytes: u32, want },
    { gte: key, lt: key, after: key, deadBy, segment },
  ),
  'replica-scan-reply': fc.oneof(
    record(scanReply, { registers: fc.boolean() }),
    record({ ...scanReply, registers: fc.constant(true), leftOut: bytes(0, 60, 8200) }),
    record({
      ...scanReply,
      registers: fc.boolean(),
      leftOut: bytes(0, 60, 8200),
      through: bytes(0, 20, 4096),
      deletedKeys: u32,
    }),
  ),
  ...scans,
  'scan-reply': record({ type: fc.constant('scan-reply'), entries: scanned }, { cursor: bytes(1, 60, 4114) }),
  topology,
  'change-keyspace': record({
    type: fc.constant('change-keyspace'),
    id: uuid,
    change: fc.oneof(
      record({ kind: fc.constant('create' as const), name: text(64), settings }, { replicas: u8, spread }),
      record({ kind: fc.constant('alter' as const), name: text(64), settings }, { replicas: u8, spread }),
      record({ kind: fc.constant('drop' as const), name: text(64) }),
      record({ kind: fc.constant('rename' as const), name: text(64), to: text(64), replaces: fc.boolean() }),
    ),
  }),
  'topology-prepare': record({ type: fc.constant('topology-prepare'), ballot }),
  'topology-accept': record({ type: fc.constant('topology-accept'), ballot, topology: topologyState }),
  'topology-adopt': record({ type: fc.constant('topology-adopt'), topology: topologyState }),
  'topology-adopted': record({ type: fc.constant('topology-adopted'), epoch: safe }),
  'topology-behind': record({
    type: fc.constant('topology-behind'),
    topology: bareTopology,
    behind: fc.array(uuid, few),
  }),
  'topology-reply': record({
    type: fc.constant('topology-reply'),
    reply: fc.oneof(
      record({ type: fc.constant('promised' as const) }, { accepted: record({ ballot, value: topologyState }) }),
      record({ type: fc.constant('accepted' as const) }),
      record({ type: fc.constant('outbid' as const), promised: ballot }),
    ),
  }),
  'copy-range': record(
    { type: fc.constant('copy-range'), partition: u16, since: safe, keys: fc.array(key, few), maxBytes: u32 },
    { after: key },
  ),
  'copied-range': record({
    type: fc.constant('copied-range'),
    entries: fc.array(record({ key, meta }, { value }), few),
    isLast: fc.boolean(),
    busyForMs: safe,
  }),
  'hand-over': record({ type: fc.constant('hand-over'), partition: u16, since: safe }),
  'handed-over': record({
    type: fc.constant('handed-over'),
    watermark: stamp,
    sealed: stamp,
    hintsSealed: stamp,
    lost: fc.array(record({ gte: key, lt: key }), few),
  }),
  'moves-told': record(
    {
      type: fc.constant('moves-told'),
      reports: fc.array(
        record({
          partition: u16,
          keyspaceId: u32,
          since: safe,
          done: fc.constantFrom('nothing' as const, 'copied' as const, 'taken' as const),
          bytesLeft: safe,
        }),
        few,
      ),
      hintsLeft: u32,
    },
    { journals: record({ keeper: uuid, epoch: safe }) },
  ),
  ...scalingMessages,
  ...centreMessages,
  ...healingMessages,
  'sibling-write': record(
    { type: fc.constant('sibling-write'), partition: u16, key, version, w: u8 },
    { context: contextBytes, content, deadline: u48 },
  ),
  'sibling-write-reply': record(
    {
      type: fc.constant('sibling-write-reply'),
      outcome: fc.constantFrom('applied', 'rejected', 'unknown'),
      version,
      receipt,
    },
    { siblings: u16, reason: text(64) },
  ),
  'get-siblings': record(
    { type: fc.constant('get-siblings'), key },
    { r: u8, deadlines: fc.boolean(), maxBytes: u32 },
  ).map((get) => ('maxBytes' in get ? { deadlines: true, ...get } : get)),
  siblings: record(
    { type: fc.constant('siblings'), siblings: fc.array(foundSibling, few), receipt },
    { version, context: contextBytes, deadlines: fc.array(u48, few) },
  ),
  'put-sibling': record(
    { type: fc.constant('put-sibling'), key },
    {
      version,
      context: contextBytes,
      content,
      w: u8,
      expiry: record({}, { ttlMs: u48, deadline: u48 }),
      retry: fc.boolean(),
    },
  ).map((put) => ('retry' in put ? { expiry: {}, ...put } : put)),
};

/** One arbitrary for each type of message. The compiler reports a missing type. */
export const messages: ArbitrariesOf<MessageType> = {
  ...singles,
  page: pageOf('page', fc.oneof(singles.get, singles['get-siblings'], singles.put, singles.delete)),
  'member-page': pageOf(
    'member-page',
    fc.oneof(singles['replica-write'], singles['replica-read-reply'], singles['register-query'], singles.error),
  ),
};

export const message: Arbitrary<Message> = fc.oneof(...(Object.values(messages) as Arbitrary<Message>[]));
