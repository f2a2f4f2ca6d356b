/**
 * The entrance for the long polls of watches, which all protocols share. Rights are checked when a poll arrives, and again before its
 * answer. A watcher's keys and waiting states count against its connection's part of the budget for watches.
 */
import type { Changes, ChangesReply, KeyPoll, RefusedKey, WatchReply } from '@kv/wire';
import { packedStatesRelease } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';
import { checkName } from '../../cluster/topology/renames.ts';
import { checkKey } from '../../coordinator/request/request-checks.ts';
import type { Refused } from '../../coordinator/request/request-driver.ts';
import { knownKeyspace } from '../../coordinator/request/request-plan.ts';
import type { Caller } from '../../services/access/access-control.ts';
import type { WatchClient } from '../../services/watch/change-polls.ts';
import type { Watches } from '../../services/watch/service.ts';
import type { ClientBudget } from './byte-budget.ts';
import type { ClientCall, KeyspaceRef } from './client-call.ts';
import type { Entrance } from './entrance.ts';

/** The sender of a poll. A watcher answers only the connection that created it. */
export interface Poller extends Pick<ClientCall, 'codecs' | 'release'> {
  readonly caller: Caller | undefined;
  readonly client: ClientBudget;
  readonly keyspace: KeyspaceRef;
  /** The epoch in which the client looked up the id of the keyspace. */
  readonly epoch?: number | undefined;
}

/**
 * The most waiting polls for each connection. It is below the connection's limit of concurrent requests, so that other
 * requests can still run.
 */
const maxWaitingPolls = 512;

export class WatchEntrance {
  readonly #entrance: Entrance;
  readonly #watches: Watches;
  readonly #waiting = new WeakMap<ClientBudget, number>();

  constructor(entrance: Entrance, watches: Watches) {
    this.#entrance = entrance;
    this.#watches = watches;
  }

  /** Polls the states of keys. Calls `done` or `refused`, once. */
  keys(poller: Poller, poll: KeyPoll, done: (reply: WatchReply) => void, refused: Refused): void {
    const { caller, keyspace } = poller;
    const mayRead = (key: Uint8Array): void => this.#entrance.authorize(caller, keyspace, { type: 'get', key });
    const denied: RefusedKey[] = [];
    const isAllowed = (key: Uint8Array): boolean => {
      const error = refusalIn(() => {
        checkKey(key);
        mayRead(key);
      });
      if (error !== undefined) denied.push({ key, code: error.code, message: error.message });
      return error === undefined;
    };
    this.#poll<WatchReply>(poller, refused, {
      check(reply) {
        for (const { key } of reply?.states ?? []) mayRead(key);
      },
      begin: (client, answer) => this.#watches.pollKeys(client, { ...poll, add: poll.add.filter(isAllowed) }, answer),
      done: (reply) => done(denied.length === 0 ? reply : { ...reply, refused: [...denied, ...reply.refused] }),
    });
  }

  /** Polls the changes of a prefix. Calls `done` or `refused`, once. */
  changes(poller: Poller, poll: Changes, done: (reply: ChangesReply) => void, refused: Refused): void {
    this.#poll<ChangesReply>(poller, refused, {
      check: () => {
        if (poll.prefix.length > 0) checkKey(poll.prefix);
        this.#entrance.authorize(poller.caller, poller.keyspace, poll);
      },
      begin: (client, answer) =>
        void this.#watches.pollChanges(client, poll).then(answer, (error: unknown) => {
          if (!(error instanceof RequestError)) throw error;
          answer(error);
        }),
      done,
    });
  }

  /** Ends the watchers of a connection that has closed. */
  release(client: ClientBudget): void {
    if (this.#waiting.has(client)) this.#watches.closeFrom(client);
  }

  /** Ends all watches and refuses new ones, so that a node that stops need not wait for its polls. */
  stop(): void {
    this.#watches.stop();
  }

  #poll<Reply>(poller: Poller, refused: Refused, steps: PollSteps<Reply>): void {
    const { caller, client, keyspace, epoch = 0, release = 0 } = poller;
    const codecs = release >= packedStatesRelease ? poller.codecs : undefined;
    const waiting = (): number => this.#waiting.get(client) ?? 0;
    let keyspaceId = 0;
    const check = (reply?: Reply): void => {
      this.#entrance.authorize(caller, 0, { type: 'topology-request' });
      this.#watches.checkAvailable();
      keyspaceId = knownKeyspace(this.#entrance.topology, keyspace).id;
      checkName(this.#entrance.topology.state, keyspaceId, epoch);
      steps.check(reply);
    };
    const error = refusalIn(check);
    if (error !== undefined) return refused(error);
    if (waiting() >= maxWaitingPolls) {
      return refused(new RequestError('BUSY', `a connection must have at most ${maxWaitingPolls} polls waiting`));
    }
    this.#waiting.set(client, waiting() + 1);
    const memory = memoryOf(this.#entrance.admission.watchesOf(client));
    const scan: WatchClient['scan'] = (request) =>
      new Promise((done, refuse) => this.#entrance.scan(caller, { ...request, tenant: client.tenant }, done, refuse));
    steps.begin({ from: client, keyspaceId, memory, codecs, scan }, (reply) => {
      this.#waiting.set(client, waiting() - 1);
      const late = reply instanceof RequestError ? reply : refusalIn(() => check(reply));
      if (late === undefined) steps.done(reply as Reply);
      else refused(late);
    });
  }
}

interface PollSteps<Reply> {
  /** Checks the permissions twice: before the poll, and again with its reply. @throws RequestError */
  check(reply: Reply | undefined): void;
  begin(client: WatchClient, answer: (reply: Reply | RequestError) => void): void;
  done(reply: Reply): void;
}

function refusalIn(check: () => void): RequestError | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (error instanceof RequestError) return error;
    throw error;
  }
}

function memoryOf(client: ClientBudget): WatchClient['memory'] {
  const take = (bytes: number): boolean => client.take(bytes) !== undefined;
  // Watched keys may use half of the connection's budget.
  return {
    take,
    keep: (bytes) => client.hasRoom(client.held + bytes) && take(bytes),
    give: (bytes) => client.add(-bytes),
  };
}
