/** Follows the changes of a prefix in a test cluster, as a client does, and keeps a copy of its keys. */
import type { ChangesReply, FeedOptions } from '@kv/wire';
import type { ClientBudget } from '../node/clients/byte-budget.ts';
import type { ClusterNode } from '../node/cluster-node.ts';
import type { Caller } from '../services/access/access-control.ts';
import type { TestCluster } from './test-cluster.ts';
import type { TestMember } from './test-member.ts';
import { textOf } from './test-watcher.ts';

export class TestMirror {
  /** Each state as {@link textOf} gives it, and each event. */
  readonly seen: string[] = [];
  cursor: Uint8Array | undefined;
  caller: Caller | undefined;
  wantsUnreadable = false;
  options: FeedOptions | undefined;
  readonly #cluster: TestCluster;
  readonly #keyspace: string;
  readonly #prefix: Uint8Array;
  readonly #clients = new WeakMap<ClusterNode, ClientBudget>();
  #last = { watcher: 0, sent: 0 };

  constructor(cluster: TestCluster, keyspace = 'default', prefix = '') {
    this.#cluster = cluster;
    this.#keyspace = keyspace;
    this.#prefix = Buffer.from(prefix);
  }

  /** The keys that have a value, as {@link textOf} gives them, in order. */
  get contents(): string[] {
    const states = this.seen.slice(this.seen.lastIndexOf('reset') + 1).filter((text) => text.includes('='));
    const newest = new Map(states.map((text) => [text.split('=')[0], text]));
    return [...newest.values()].filter((text) => !text.endsWith('=')).sort();
  }

  /** Makes one poll, and does not apply its reply. */
  async ask(at: TestMember, waitMs = 500): Promise<ChangesReply> {
    const node = at.node as ClusterNode;
    const client = this.#clients.getOrInsertComputed(node, () => node.admission.client());
    const { cursor, caller, options } = this;
    const { watcher, sent: received } = this.#last;
    const poll = {
      type: 'changes',
      prefix: this.#prefix,
      watcher,
      received,
      expired: [],
      waitMs,
      wantsUnreadable: this.wantsUnreadable,
      ...(cursor && { cursor }),
      ...(options && { options }),
    } as const;
    let outcome: ChangesReply | Error | undefined;
    const end = (result: typeof outcome): void => void (outcome = result);
    node.watches.changes({ caller, client, keyspace: this.#keyspace }, poll, end, end);
    await this.#cluster.elapseUntil(() => outcome !== undefined);
    if (outcome instanceof Error) throw outcome;
    return outcome as unknown as ChangesReply;
  }

  async poll(at: TestMember, waitMs?: number): Promise<ChangesReply> {
    const reply = await this.ask(at, waitMs);
    this.seen.push(...reply.states.map(textOf), ...(reply.event === undefined ? [] : [reply.event]));
    this.cursor = reply.cursor;
    this.#last = reply;
    return reply;
  }

  /** Polls until a poll times out without new changes. */
  async catchUp(at: TestMember): Promise<this> {
    for (;;) {
      const { watcher, states, event } = await this.poll(at);
      if (watcher !== 0 && states.length === 0 && event === undefined) return this;
    }
  }
}
