/** Answers that a test can give to the nodes of a {@link FakeCluster}. */
import type { Version } from '@kv/quorum';
import { encodeRecordMeta, type Change, type Message, type WriteReply } from '@kv/wire';
import type { ChangeDecision } from '@kv/wire/internal';
import type { Behaviour, FakeCluster } from './fake-cluster.ts';

export const aVersion: Version = { ms: 1, counter: 0, actor: 'a'.repeat(32) };

export const refuse =
  (code: string): Behaviour =>
  () => ({ type: 'error', code, message: `because of ${code}` });

/** Answers a write with this outcome, and with the version of the write if it has a version. */
export function writeReply(
  cluster: FakeCluster,
  outcome: WriteReply['outcome'],
  more: Partial<WriteReply> = {},
): Behaviour {
  return (message) => {
    const version =
      message.type !== 'record-offer' && 'version' in message && message.version !== undefined
        ? message.version
        : aVersion;
    const receipt = cluster.receipt(2, outcome === 'applied' ? 2 : 1);
    return { type: 'write-reply', outcome, version, certain: true, receipt, ...more };
  };
}

export function found(
  cluster: FakeCluster,
  contentType: string,
  value: Uint8Array,
  version: Version = aVersion,
): Behaviour {
  const meta = encodeRecordMeta({ kind: 'value', version, codec: 0, rawLength: value.length, contentType });
  return () => ({ type: 'get-reply', found: 'found', meta, value, receipt: cluster.receipt(2, 2) });
}

/** Splits an `ordered-changes` request into single `change` messages. Any other request is returned unchanged. */
export function singleRequestsIn(message: Message): Message[] {
  if (message.type !== 'ordered-changes') return [message];
  return message.changes.map((change): Change => ({ type: 'change', key: message.key, wantCurrent: false, ...change }));
}

/** Adapts a behaviour for single changes, so that it also answers `ordered-changes` requests as a node does. */
export function changeByChange(cluster: FakeCluster, behaviour: Behaviour): Behaviour {
  return (message, node) => {
    if (message.type !== 'ordered-changes') return behaviour(message, node);
    const decisions = singleRequestsIn(message).map((change) => behaviour(change, node) as ChangeDecision);
    return { type: 'ordered-changes-reply', outcome: 'decided', decisions, receipt: cluster.receipt(2, 2) };
  };
}

/** Returns the version of every put that arrived at any node, in the order of the nodes. */
export function putVersions(cluster: FakeCluster): (Version | undefined)[] {
  return cluster.nodes.flatMap((node) => node.got('put').map(({ version }) => version));
}
