/**
 * Makes the first connection to a cluster, at one of the given addresses. A new client accepts any cluster, and a host name may now point
 * to another cluster. So the client waits for DNS, and uses a cached answer only if the lookup fails or has taken half of the time.
 */
import type { ClientPorts, Timer, Transport } from '../transport/ports.ts';
import { defaultGreetingMs } from '../transport/session.ts';
import { defaultTimeoutMs, type Target } from '../transport/target.ts';
import { KvError } from '../values/errors.ts';
import type { Fetched } from './topology-fetch.ts';

/**
 * The minimum time for the first attempt. The client's timeout is chosen for calls, and a first connection takes much longer than a call.
 */
const firstTryMs = 1000;
/** The longest pause before an address that failed is tried again. */
const maxPauseMs = 250;

type Failed = Extract<Fetched, { failure: string }>;
type ContactPorts = Pick<ClientPorts, 'clock' | 'timers' | 'random'> & {
  readonly transport: Pick<Transport, 'refresh'>;
};
type Fetch = (address: string, withinMs?: number) => Promise<Fetched>;

/**
 * Resolves once a node has sent the topology. Without a timeout it tries each address once, in order.
 * @throws KvError UNREACHABLE, UNAUTHENTICATED or MEMBERS_TOO_OLD, naming every address that was tried
 */
export async function makeContact(ports: ClientPorts, { nodes, timeoutMs }: Target, fetch: Fetch): Promise<void> {
  const failures = new Map<string, Failed>();
  if (timeoutMs !== undefined) {
    const limitMs = Math.max(timeoutMs, firstTryMs);
    const schedule = { nodes, startWithinMs: limitMs, retryForMs: timeoutMs, limitMs };
    if (await keepTrying(ports, schedule, fetch, failures)) return;
  } else if (await tryInOrder(ports, nodes, fetch, failures)) return;
  throw noContact(nodes, failures, timeoutMs);
}

/**
 * Tries each address once, and records its failure. A DNS lookup does not count towards the time of an attempt. If it is slow, the next
 * address is tried meanwhile.
 */
function tryInOrder(
  { timers, transport }: ClientPorts,
  nodes: readonly string[],
  fetch: Fetch,
  failures: Map<string, Failed>,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let [begun, failed, isReached] = [0, 0, false];
    let headStart: Timer | undefined;
    const begin = (index: number): void => {
      if (index === begun && index < nodes.length && !isReached) attempt(begun++).catch(reject);
    };
    const attempt = async (index: number): Promise<void> => {
      const address = nodes[index] ?? '';
      const lookup = transport.refresh?.(address, defaultTimeoutMs / 2) ?? transport.resolve?.(address);
      if (lookup !== undefined) {
        const timer = (headStart = timers.set(defaultGreetingMs, () => begin(index + 1)));
        await lookup;
        timer.cancel();
        if (isReached) return;
      }
      const fetched = await fetch(address);
      if (fetched.failure === undefined) {
        isReached = true;
        headStart?.cancel();
        return resolve(true);
      }
      failures.set(address, fetched);
      if ((failed += 1) === nodes.length) resolve(false);
      begin(index + 1);
    };
    begin(0);
  });
}

/**
 * Like {@link makeContact}, but tries each address only once, and starts all attempts early enough for a call with this timeout.
 * @throws KvError UNREACHABLE, UNAUTHENTICATED, MEMBERS_TOO_OLD
 */
export async function tryEachOnce(
  ports: ContactPorts,
  nodes: readonly string[],
  timeoutMs: number,
  fetch: Fetch,
): Promise<void> {
  const failures = new Map<string, Failed>();
  if (await keepTrying(ports, { nodes, startWithinMs: timeoutMs, retryForMs: 0 }, fetch, failures)) return;
  throw noContact(nodes, failures);
}

interface Schedule {
  readonly nodes: readonly string[];
  /** The first attempts at the addresses start one after another, all within this time. */
  readonly startWithinMs: number;
  /** How long an address that has failed is tried again. */
  readonly retryForMs: number;
  /** The limit for all attempts together. Default: until each address has failed. */
  readonly limitMs?: number;
}

/**
 * Tries the addresses, and records the last failure of each. An address has a head start on the next
 * one, but a silent one does not use up the time of the others. Once a node has rejected the client's credentials, no
 * address is tried again.
 */
function keepTrying(
  { clock, timers, random, transport }: ContactPorts,
  { nodes, startWithinMs, retryForMs, limitMs }: Schedule,
  fetch: Fetch,
  failures: Map<string, Failed>,
): Promise<boolean> {
  const headStartMs = Math.min(defaultGreetingMs, startWithinMs / nodes.length);
  const startedAt = clock.monotonicMs();
  const deadline = startedAt + retryForMs;
  return new Promise((resolve) => {
    const waiting = new Set<Timer>();
    let [begun, givenUp, isOver] = [0, 0, false];
    const later = (ms: number, run: () => void): void => {
      const timer = timers.set(ms, () => {
        waiting.delete(timer);
        run();
      });
      waiting.add(timer);
    };
    const end = (isReached: boolean): void => {
      isOver = true;
      for (const timer of waiting) timer.cancel();
      resolve(isReached);
    };
    const begin = (index: number): void => {
      if (index !== begun || index === nodes.length) return;
      begun += 1;
      later(headStartMs, () => begin(index + 1));
      const leftMs = Math.max(0, startedAt + startWithinMs - clock.monotonicMs());
      const lookup = transport.refresh?.(nodes[index] ?? '', leftMs / 2);
      void (lookup?.then(() => attempt(index)) ?? attempt(index));
    };
    const attempt = async (index: number): Promise<void> => {
      if (isOver) return;
      const address = nodes[index] ?? '';
      const fetched = await fetch(address, limitMs);
      if (isOver) return;
      if (fetched.failure === undefined) return end(true);
      failures.set(address, fetched);
      begin(index + 1);
      const leftMs = deadline - clock.monotonicMs();
      const isRefused = [...failures.values()].some(({ cause }) => cause === 'unauthenticated');
      const pauseMs = Math.min(leftMs, maxPauseMs * (0.5 + random.next() / 2));
      if (leftMs > 0 && !isRefused && fetched.cause !== 'too-old') later(pauseMs, () => void attempt(index));
      else if ((givenUp += 1) === nodes.length) end(false);
    };
    if (limitMs !== undefined) later(limitMs, () => end(false));
    begin(0);
  });
}

function noContact(nodes: readonly string[], failures: ReadonlyMap<string, Failed>, timeoutMs?: number): KvError {
  const byReason = new Map<string, string[]>();
  for (const address of nodes) {
    const reason = failures.get(address)?.failure ?? 'no answer';
    byReason.set(reason, [...(byReason.get(reason) ?? []), address]);
  }
  const tried = [...byReason].map(([reason, addresses]) => `${addresses.join(', ')} (${reason})`).join(', ');
  if ([...failures.values()].some(({ cause }) => cause === 'unauthenticated')) {
    return new KvError('UNAUTHENTICATED', `no node accepted this client at ${tried}`);
  }
  if (nodes.every((address) => failures.get(address)?.cause === 'too-old')) {
    return new KvError('MEMBERS_TOO_OLD', `this client cannot use the node at ${tried}`);
  }
  const within = timeoutMs === undefined ? '' : ` within ${timeoutMs} ms`;
  // A reason that contains a colon already includes advice, so the message does not add a question.
  const question = [...byReason.keys()].some((reason) => reason.includes(': ')) ? '' : ': is it running?';
  return new KvError('UNREACHABLE', `no node answered${within} at ${tried}${question}`);
}
