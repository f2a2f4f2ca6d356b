/** The fuzzer corrupts these frames: one of each kind that a client sends, and some that only nodes may send. */
import { zeroStamp } from '@kv/quorum';
import { encodeFrame, type Hello, type Message, type TopologyState } from '@kv/wire';
import { allFeatures, anyClusterId, changeIdAt, lowestProtocol, thisRelease } from '@kv/wire/internal';

/** Is in every key, value and token, and must be in no log. */
export const secret = 'nobody-may-see';

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const key = bytesOf(`key-${secret}`);
const value = bytesOf(`${secret} `.repeat(10));
const content = { contentType: 'text/plain', codec: 0, rawLength: value.length, value };
const actor = 'ab'.repeat(16);
const version = { ms: 1, counter: 1, actor };
const token = `kv_abcdefgh_${`${secret}-`.repeat(3).slice(0, 43)}`;

export interface SoundFrames {
  /** Of a client and of a member. */
  readonly hellos: readonly Uint8Array[];
  readonly requests: readonly Uint8Array[];
  /** Requests that keep all members busy for a while. */
  readonly laborious: readonly Uint8Array[];
}

/** Every partition is looked through, or the voters agree on something. */
const laboriousTypes: ReadonlySet<string> = new Set<Message['type']>(['scan', 'change-keyspace']);

/** Any node takes it. */
export const clientHello: Uint8Array = frameOf(helloOf('client', anyClusterId, anyClusterId));
export const topologyRequest: Uint8Array = frameOf({ type: 'topology-request' });

/** @param topology of the cluster that they are for */
export function soundFrames(topology: TopologyState): SoundFrames {
  const { clusterId, members } = topology;
  const member = frameOf(helloOf('node', clusterId, members[0]?.id ?? anyClusterId));
  const framesOf = (isLaborious: boolean): Uint8Array[] =>
    messagesFor(topology)
      .filter(({ type }) => laboriousTypes.has(type) === isLaborious)
      .flatMap((message) => [frameOf(message), frameOf(message, 1)]);
  return { hellos: [clientHello, member], requests: framesOf(false), laborious: framesOf(true) };
}

function frameOf(message: Message, keyspaceId = 0): Uint8Array {
  return encodeFrame({ operationId: 7, epoch: 1, keyspaceId, deadlineMs: 2000, stamp: zeroStamp }, message);
}

function helloOf(role: Hello['role'], clusterId: string, nodeId: string): Hello {
  const protocol = { lowestProtocol, highestProtocol: thisRelease, codecs: [1], generation: 1 };
  return { type: 'hello', ...protocol, features: allFeatures, clusterId, nodeId, role, authentication: bytesOf(token) };
}

function messagesFor(topology: TopologyState): Message[] {
  const { clusterId, epoch, members } = topology;
  const renamed = members.map((member) => ({ ...member, name: `${member.name}-renamed` }));
  const other = { ...topology, epoch: epoch + 1, members: renamed };
  const states = members.map(({ id, address }) => {
    return { id, address, generation: 2 ** 40, heartbeat: 2 ** 40, status: 'left' as const };
  });
  const ballot = { counter: 2 ** 40, proposer: actor };
  return [
    { type: 'get', key, want: 'value', r: 2 },
    { type: 'put', key, ...content, ttlMs: 60_000, w: 2 },
    { type: 'put', key, ...content, version },
    { type: 'delete', key, w: 1 },
    { type: 'scan', prefix: bytesOf('key-'), limit: 10, values: true },
    { type: 'change', key, condition: { type: 'absent' }, to: { type: 'put', ...content }, wantCurrent: true },
    { type: 'change', key, condition: { type: 'version', version }, to: { type: 'add', by: 1 }, wantCurrent: false },
    {
      type: 'ordered-changes',
      key,
      changes: [
        { operation: version, condition: { type: 'absent' }, to: { type: 'put', ...content }, deadline: 1 },
        { operation: version, condition: { type: 'none' }, to: { type: 'add', by: 1, max: 5 } },
      ],
    },
    { type: 'get-siblings', key, deadlines: true },
    { type: 'put-sibling', key, version, content },
    { type: 'restore-page', version, records: [{ key, ...content }] },
    { type: 'page', parts: [{ operationId: 1, deadlineMs: 0, message: { type: 'put', key, ...content } }] },
    { type: 'topology-request' },
    { type: 'change-keyspace', id: changeIdAt(1, '0'.repeat(19)), change: { kind: 'drop', name: 'none' } },
    { type: 'topology-adopt', topology: other },
    { type: 'topology-accept', ballot, topology: other },
    { type: 'gossip-ack2', clusterId, states, suspects: members.map(({ id }) => id) },
    { type: 'replica-write', partition: 0, key, meta: bytesOf('meta'), value },
  ];
}
