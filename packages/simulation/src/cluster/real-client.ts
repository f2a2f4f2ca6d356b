/**
 * A client that runs any number of concurrent operations through the real SDK. It also checks that each call ends at
 * the latest when its timeout passes or its signal aborts, and that a fault explains each error.
 */
import {
  type CallOptions,
  type createClientWith,
  type Keyspace,
  type KvClient,
  KvError,
  type Receipt,
} from '@kv/client-sdk/core';
import { oneOfMany } from '@kv/client-sdk/internal';
import { formatVersion, majority, parseVersion, sameVersion, type Version } from '@kv/quorum';
import { textOf } from '../history/fingerprint.ts';
import type { Violation } from '../history/history.ts';
import { homeOf } from '../options/data-centres.ts';
import type { KeyspaceOptions } from '../options/keyspace-options.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { Machine } from '../world/machine.ts';
import type { VirtualTimers } from '../world/timers.ts';
import type { World } from '../world/world.ts';
import type { OperationIntent, OperationResult } from './client-operation.ts';
import { drawClientRack } from './racks.ts';
import { losingReplies, sdkPorts } from './sdk-ports.ts';
import { SdkTap } from './sdk-tap.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';

export interface RealClientConfig {
  readonly cluster: Pick<SimulatedCluster, 'nodes' | 'topology'>;
  readonly keyspaces: readonly KeyspaceOptions[];
  /** The addresses that the client is given. It connects at its first call. */
  readonly seeds: readonly string[];
  /** The default timeout of its calls. */
  readonly timeoutMs: number;
  /** While the client has a pending write, this share of the replies is replaced by a broken connection. */
  readonly lostShare: number;
  readonly random: SeededRandom;
  readonly create: typeof createClientWith;
}

/** The errors that are not retryable, and that a correct program may still get. */
const expectedCodes: ReadonlySet<string> = new Set(['ABORTED', 'CONFLICT', 'SUM_UNKNOWN', 'TOO_MANY_SIBLINGS']);

/** One timer wakes all requests of a client, and pauses for a few milliseconds between its passes. */
const graceMs = 10;

export class RealClient {
  readonly name: string;
  readonly violations: Violation[] = [];
  readonly #config: RealClientConfig;
  readonly #machine: Machine;
  readonly #timers: VirtualTimers;
  readonly #tap: SdkTap;
  readonly #kv: KvClient;
  /** The number of its writes under way. */
  #writing = 0;

  constructor(world: World, machine: Machine, config: RealClientConfig) {
    const { cluster, seeds, timeoutMs, lostShare, random, create } = config;
    this.name = machine.name;
    this.#config = config;
    this.#machine = machine;
    machine.start();
    this.#timers = machine.timers();
    world.network.addHost(machine.name);
    const losses = random.fork('lost-replies');
    const isLost = (): boolean => {
      const strikes = this.#writing > 0 && losses.chance(lostShare);
      if (strikes) world.faults.fired('loss');
      return strikes;
    };
    this.#tap = new SdkTap(losingReplies(sdkPorts(world, cluster, machine, random), isLost));
    this.#kv = create(this.#tap.ports, { nodes: seeds, timeoutMs, ...drawClientRack(cluster.topology, random) });
  }

  /** Makes the call now, or when the machine's pause ends. Only one delete of a key may run at a time, see {@link SdkTap}. */
  begin(intent: OperationIntent, done: (result: OperationResult) => void): void {
    this.#machine.incarnation?.run(() => void this.#perform(intent).then(done));
  }

  async #perform(intent: OperationIntent): Promise<OperationResult> {
    const { timeoutMs, abortAfterMs } = intent;
    const abort = abortAfterMs === undefined ? undefined : new AbortController();
    const timers = [
      ...(abortAfterMs === undefined ? [] : [this.#timers.set(abortAfterMs, () => abort?.abort())]),
      ...[timeoutMs, abortAfterMs].flatMap((ms) => (ms === undefined ? [] : this.#expectEnd(intent, ms))),
    ];
    const sentSoFar = this.#tap.follow(intent);
    const writes = intent.kind === 'get' ? 0 : 1;
    this.#writing += writes;
    const result = await this.#call(intent, { timeoutMs, signal: abort?.signal }).catch((error: unknown) =>
      this.#failure(intent, error),
    );
    for (const timer of timers) timer.cancel();
    this.#writing -= writes;
    const sent = sentSoFar();
    const { version = sent.at(-1)?.version } = result;
    const { deadline } = sent[0] ?? {};
    return {
      ...result,
      version,
      earlierVersions: sent.flatMap((each) =>
        each.version && !sameVersion(each.version, version) ? each.version : [],
      ),
      ...(deadline !== undefined && { deadline }),
      ...(this.#tap.mayHaveGivenUpVersions && { isUnordered: true }),
      ...this.#coordination(intent),
    };
  }

  /** Checks that the call ends in time. The grace period has its own timer, because all overdue timers fire at once after a pause. */
  #expectEnd(intent: OperationIntent, withinMs: number): { cancel(): void } {
    let timer = this.#timers.set(withinMs, () => {
      timer = this.#timers.set(graceMs, () => this.#violated(intent, `did not end within ${withinMs.toFixed(1)} ms`));
    });
    return { cancel: () => timer.cancel() };
  }

  #call(intent: OperationIntent, limits: CallOptions): Promise<OperationResult> {
    const { kind, level, quorum, sloppy, siblings } = intent;
    const { name, mode } = this.#keyspaceOf(intent);
    const keyspace = this.#kv.keyspace(name, { raw: true });
    const many = intent.isOneOfMany === true && { [oneOfMany]: true };
    const options = { ...limits, ...many, sloppy, ...(level ? { level } : { [kind === 'get' ? 'r' : 'w']: quorum }) };
    if (intent.adds === true) return increment(keyspace, intent, limits);
    if (kind !== 'get')
      return write(keyspace, intent, options, mode === 'strong', (receipt) => this.#checkQuorum(intent, receipt));
    return siblings ? readSiblings(keyspace, intent, options) : read(keyspace, intent, options, mode === 'strong');
  }

  /** While the number of replicas changes, a quorum becomes a majority of the present owners. */
  #checkQuorum(intent: OperationIntent, { got, replicas }: Receipt): void {
    const { quorum, level, siblings } = intent;
    if (quorum === undefined || level !== undefined || siblings !== undefined) return;
    const needed = Math.min(quorum, majority(replicas.filter(({ role }) => role === 'primary').length));
    if (got < needed) this.#violated(intent, `was acknowledged by ${got} servers, and needed ${needed}`);
  }

  #failure(intent: OperationIntent, error: unknown): OperationResult {
    const known = error instanceof KvError ? error : undefined;
    const isExpected = known !== undefined && (known.retryable || expectedCodes.has(known.code));
    if (!isExpected) this.#violated(intent, `failed with ${known?.code ?? 'a defect'}: ${String(error)}`);
    if (intent.kind === 'get') return { outcome: 'failed', version: undefined };
    if (known?.outcome === undefined) this.#violated(intent, `failed without an outcome: ${String(error)}`);
    const version = known?.version === undefined ? undefined : parseVersion(known.version);
    if (known?.code !== 'CONFLICT') return { outcome: known?.outcome ?? 'unknown', version };
    return { outcome: 'conflict', version: version?.ms === 0 ? undefined : version };
  }

  /** The SDK uses another data centre when the nodes of its own fail. `local-quorum` then refers to that other data centre. */
  #coordination(intent: OperationIntent): Pick<OperationResult, 'elsewhere'> {
    const { members } = this.#config.cluster.topology;
    const centre = members.find(({ address }) => address === this.#tap.lastAnswerFrom)?.dataCentre;
    if (intent.level === undefined || centre === undefined || centre === homeOf(this.name)) return {};
    return { elsewhere: { centre, quorum: majority(this.#keyspaceOf(intent).centres?.[centre] ?? 0) } };
  }

  #keyspaceOf({ keyspaceId }: OperationIntent): KeyspaceOptions {
    const keyspace = this.#config.keyspaces.find(({ id }) => id === keyspaceId);
    if (keyspace === undefined) throw new TypeError(`there is no keyspace ${keyspaceId}`);
    return keyspace;
  }

  #violated({ kind, key }: OperationIntent, what: string): void {
    this.violations.push({ check: 'sdk-calls', key, operations: [], message: `a ${kind} of ${this.name} ${what}` });
  }
}

type Bytes = Keyspace<Uint8Array>;

async function read(
  keyspace: Bytes,
  { key }: OperationIntent,
  options: CallOptions,
  isStrong: boolean,
): Promise<OperationResult> {
  const entry = await keyspace.getEntry(key, options);
  const { mode, repairs } = entry.receipt;
  const counted = { strict: mode === 'strict', lasting: repairs.held >= repairs.needed };
  if (entry.found) return { outcome: 'found', version: parseVersion(entry.version), value: entry.value, ...counted };
  const version = isStrong || entry.version === undefined ? undefined : parseVersion(entry.version);
  return { outcome: 'absent', version, ...counted };
}

async function readSiblings(keyspace: Bytes, { key }: OperationIntent, options: CallOptions): Promise<OperationResult> {
  const { siblings, context, receipt } = await keyspace.getSiblings(key, options);
  return {
    outcome: siblings.length === 0 ? 'absent' : 'found',
    version: undefined,
    values: siblings.map(({ value }) => value),
    strict: receipt.mode === 'strict',
    // A context is opaque: the client that read it only passes it back with a write.
    ...(context !== undefined && { context: new TextEncoder().encode(context) }),
  };
}

async function write(
  keyspace: Bytes,
  { key, value, ttlMs, condition, siblings }: OperationIntent,
  given: CallOptions,
  isStrong: boolean,
  acknowledged: (receipt: Receipt) => void,
): Promise<OperationResult> {
  const options = {
    ...given,
    ...(siblings?.context && { context: textOf(siblings.context) }),
    ...(condition?.type === 'version' && { ifMatch: formatVersion(condition.version) }),
    ...(condition?.type === 'absent' && { ifAbsent: true }),
  };
  const written = await (value === undefined
    ? keyspace.delete(key, options)
    : keyspace.set(key, value, { ...options, ttlMs }));
  acknowledged(written.receipt);
  const version = parseVersion(written.version);
  return {
    outcome: written.outcome,
    version: isStrong && value === undefined ? withoutAbsentMark(version) : version,
    strict: written.receipt.mode === 'strict',
    ...(written.winner !== undefined && { winner: parseVersion(written.winner) }),
  };
}

async function increment(keyspace: Bytes, { key }: OperationIntent, options: CallOptions): Promise<OperationResult> {
  return { outcome: 'applied', version: undefined, count: await keyspace.increment(key, 1, options) };
}

/**
 * The SDK replaces the second half of the actor in the version of a strong delete. This sets that half to zero, because
 * the checkers need a version that is not above the tombstone's.
 */
function withoutAbsentMark({ actor, ...stamp }: Version): Version {
  return { ...stamp, actor: actor.slice(0, actor.length / 2).padEnd(actor.length, '0') };
}
