/**
 * The requests of one call in its keyspace: each goes straight to a replica of its key, in the time that the call has left. A request
 * fails with KeyspaceGone if the nodes do not know the keyspace by the id that the client knows.
 *
 * A method may throw an error at once, or reject with it later: `await` it within the `try`, which then catches both.
 */
import type { AskedQuorum, Version } from '@kv/quorum';
import type { ChangeCondition, ConflictRule, Message, Scan, ScanReply, TopologyKeyspace } from '@kv/wire';
import { type Call, within } from './call.ts';
import { type ChangeAnswer, changes, type KeyChange, writtenBy } from './change.ts';
import { hex } from './client-hello.ts';
import { conditionOf, refuseCondition } from './conditions.ts';
import { KvError } from './errors.ts';
import type { KeyTurns, Turn } from './key-turns.ts';
import type { KeyspaceSeeker } from './keyspace-seeker.ts';
import type { MaybePromise } from './keyspace-values.ts';
import type { UpdateResult } from './keyspace.ts';
import { type CallOptions, checkedTtl, type ReadOptions, type SetOptions } from './options.ts';
import type { ClientPorts } from './ports.ts';
import type { Run } from './prepared-calls.ts';
import type { WriteResult } from './receipt.ts';
import type { Request } from './request.ts';
import { startOf } from './scan.ts';
import { checkSiblingOptions, contextBytes } from './siblings.ts';
import type { Route, TopologyView } from './topology-view.ts';
import { type CurrentValue, update, type UpdateJob, updateSiblings } from './update.ts';
import type { EncodedValue } from './value.ts';
import { type Judge, judgeRead, judgeScan, judgeSiblings, type ReadAnswer, type SiblingsAnswer } from './verdict.ts';
import { besideOthers, overOthers } from './versioned-write.ts';
import type { WriteClock } from './write-clock.ts';
import { WriteRequest } from './write-request.ts';

/**
 * For how long some replicas may lack a write, as a rule. Higher: more of these writes win over the older value that is written once
 * more. But replicas refuse what is an hour old where they have forgotten deletions.
 */
const longestMissedMs = 15 * 60_000;

export interface KeyspaceCallDependencies {
  readonly ports: Pick<ClientPorts, 'clock' | 'timers' | 'random'>;
  readonly clock: WriteClock;
  readonly updates: KeyTurns;
  readonly seeker: Pick<KeyspaceSeeker, 'seek'>;
  /** As it is known at the moment. */
  readonly topology: () => TopologyView;
  /** Rejects with a KvError, or KeyspaceGone. */
  run<Result>(request: Request<Result>, call: Call): Promise<Result>;
}

export class KeyspaceCall {
  readonly keyspace: string;
  readonly #dependencies: KeyspaceCallDependencies;
  readonly #call: Call;

  constructor(dependencies: KeyspaceCallDependencies, keyspace: string, call: Call) {
    this.#dependencies = dependencies;
    this.keyspace = keyspace;
    this.#call = call;
  }

  get isKnown(): boolean {
    return this.#dependencies.topology().idOf(this.keyspace) !== undefined;
  }

  /** Looks for the keyspace. As {@link KeyspaceSeeker.seek}. */
  seek(gone?: number): Promise<void> {
    return this.#dependencies.seeker.seek(this.keyspace, this.#call, gone);
  }

  /** @throws KvError UNKNOWN_KEYSPACE */
  get conflict(): ConflictRule {
    return this.#dependencies.topology().keyspace(this.keyspace).conflict;
  }

  /** @throws KvError UNKNOWN_KEYSPACE */
  get rules(): Pick<TopologyKeyspace, 'mode' | 'conflict' | 'ttlMs' | 'replicas' | 'readLevel'> {
    return this.#dependencies.topology().keyspace(this.keyspace);
  }

  /**
   * Has a write enter the queue, or begin, when the earlier ones to its key have. @param write a promise where its value is judged later
   * @throws KvError TIMEOUT, ABORTED, and as `write`
   */
  async inTurn<Result>(turn: Turn | undefined, write: MaybePromise<Run<Result>>): Promise<Result> {
    const { ports } = this.#dependencies;
    const judged = { asked: 'schema', question: 'whether the value fits' } as const;
    const known = write instanceof Promise ? await within(this.#call, ports, { waited: write, ...judged }) : write;
    await turn?.come(this.#call);
    const result = known(this);
    turn?.end();
    return result;
  }

  /** @throws KvError */
  read(key: Uint8Array, options: ReadOptions, want: 'value' | 'version' = 'value'): Promise<ReadAnswer> {
    const route = this.#route(key, { name: 'r', number: options.r, level: options.level }, options);
    const replicas = route.mode === 'eventual' ? { r: route.needed, ...sloppyIn(options) } : {};
    return this.#read({ type: 'get', key, want, ...replicas }, judgeRead, route);
  }

  /** @throws KvError */
  readSiblings(key: Uint8Array, options: ReadOptions): Promise<SiblingsAnswer> {
    const route = this.#route(key, { name: 'r', number: options.r, level: options.level }, options);
    return this.#read({ type: 'get-siblings', key, r: route.needed, deadlines: true }, judgeSiblings, route);
  }

  /** @throws KvError */
  scan(scan: Scan, options: ReadOptions): Promise<ScanReply> {
    const topology = this.#dependencies.topology();
    const quorum = { name: 'r', number: options.r, level: options.level } as const;
    const begin = startOf(scan, (key) => topology.partitionOf(key));
    const route = topology.routeToPartition(this.keyspace, begin, quorum);
    const message: Message = {
      ...scan,
      ...(route.mode === 'eventual' && { r: route.needed }),
      ...(route.conflict === 'siblings' && { siblings: true }),
    };
    return this.#read(message, judgeScan, route);
  }

  /**
   * In an eventual keyspace: writes a value that was read once more, with another time to live. Its stamp is that of a while ago:
   * what was written since the read wins over it, and so does what the read missed.
   * @throws KvError
   */
  rewrite(key: Uint8Array, found: NonNullable<CurrentValue>, options: SetOptions): Promise<WriteResult> {
    const { version, contentType, bytes } = found;
    const { clock, ports } = this.#dependencies;
    const ms = Math.max(version.ms + 1, clock.stamp().ms - longestMissedMs);
    // No other write has this stamp of this actor.
    const actor = hex(ports.random.bytes(16));
    return this.write(key, { contentType, bytes }, options, { ms, counter: 0, actor });
  }

  /**
   * In a strong keyspace: stores the value, or removes it if there is none to store, if the condition holds.
   * @throws KvError
   */
  change(
    key: Uint8Array,
    value: KeyChange['value'],
    asked: { readonly condition: ChangeCondition; readonly wantCurrent: boolean },
    options: CallOptions,
  ): Promise<ChangeAnswer> {
    const route = this.#route(key, { name: 'w' }, options);
    return this.#change(route, { key, value, ...asked });
  }

  /** In a strong keyspace. @throws KvError */
  async update(job: UpdateJob<CurrentValue>): Promise<UpdateResult> {
    const route = this.#route(job.key, { name: 'w' }, job.options);
    if (route.mode !== 'strong') {
      const message = `update needs a strong keyspace, and ${this.keyspace} is ${route.mode}`;
      throw new KvError('NOT_SUPPORTED', message, { outcome: 'rejected' });
    }
    checkSiblingOptions(this.keyspace, route, job.options);
    const { ports } = this.#dependencies;
    return this.#updateInTurn(job.key, () => update(this, ports, this.#call, job));
  }

  /** In a keyspace with siblings. @throws KvError */
  updateSiblings(job: UpdateJob<SiblingsAnswer>): Promise<UpdateResult> {
    refuseCondition(this.keyspace, job.options);
    if (job.options.context !== undefined) {
      throw new KvError(
        'NOT_SUPPORTED',
        'update replaces what it reads itself, so it takes no context: pass it to set',
      );
    }
    const { ports } = this.#dependencies;
    return this.#updateInTurn(job.key, () => updateSiblings(this, ports, this.#call, job));
  }

  async #updateInTurn(key: Uint8Array, run: () => Promise<UpdateResult>): Promise<UpdateResult> {
    const turn = this.#dependencies.updates.take(this.keyspace, key);
    try {
      await turn.come(this.#call);
      return await run();
    } finally {
      turn.end();
    }
  }

  /**
   * Stores the value; `undefined` deletes the key. In a strong keyspace it is a change.
   * @throws KvError NOT_SUPPORTED for a condition in an eventual keyspace, and others
   */
  write(
    key: Uint8Array,
    value: EncodedValue | undefined,
    options: SetOptions,
    version?: Version,
  ): Promise<WriteResult> {
    const route = this.#route(key, { name: 'w', number: options.w, level: options.level }, options);
    checkSiblingOptions(this.keyspace, route, options);
    // Said with every try: each has the same deadline then, though the keyspace's default may change meanwhile.
    const ttlMs = value && checkedTtl(options.ttlMs ?? route.ttlMs);
    const mortal = value && { contentType: value.contentType, bytes: value.bytes, deadline: value.deadline, ttlMs };
    if (route.mode === 'strong') {
      const change = { key, value: mortal, condition: conditionOf(options), wantCurrent: false };
      return this.#change(route, change).then(value === undefined ? deleted : stored);
    }
    refuseCondition(this.keyspace, options);
    const write = { key, value: mortal, version, sloppy: options.sloppy, context: contextBytes(options.context) };
    const kind = route.conflict === 'siblings' ? besideOthers : overOthers;
    return this.#run(new WriteRequest(this.#dependencies.clock, route, write, kind));
  }

  #change(route: Route, change: KeyChange): Promise<ChangeAnswer> {
    return this.#run(new WriteRequest(this.#dependencies.clock, route, change, changes));
  }

  /**
   * Where a request for the key goes. In strong keyspaces and in those with siblings only owners of the key count, and their messages
   * could not even ask for others: a sloppy request is refused here.
   * @throws KvError NOT_SUPPORTED, and as {@link TopologyView.route}
   */
  #route(key: Uint8Array, quorum: AskedQuorum, { sloppy }: CallOptions): Route {
    const route = this.#dependencies.topology().route(this.keyspace, key, quorum);
    const { mode, conflict } = route;
    if (sloppy !== true || (mode === 'eventual' && conflict !== 'siblings')) return route;
    const why = `keyspace ${this.keyspace} ${mode === 'strong' ? 'is strong' : 'has siblings'}`;
    throw new KvError('NOT_SUPPORTED', `${why}: only owners of the key count, so a request cannot be sloppy`);
  }

  #read<Result>(message: Message, judge: Judge<Result>, to: Route): Promise<Result> {
    return this.#run({ kind: 'read', to, bytes: 0, judge, message: () => message });
  }

  #run<Result>(request: Request<Result>): Promise<Result> {
    return this.#dependencies.run(request, this.#call);
  }
}

const stored = (answer: ChangeAnswer): WriteResult => writtenBy(answer, false);
const deleted = (answer: ChangeAnswer): WriteResult => writtenBy(answer, true);

function sloppyIn({ sloppy }: CallOptions): { sloppy?: boolean } {
  return sloppy === undefined ? {} : { sloppy };
}
