/** The kinds of work that overload a cluster, and what a system must offer to do them. */
import { randomUUID } from 'node:crypto';
import { Random } from '../measurement/random.ts';
import { fillValue } from '../measurement/value-pool.ts';

export const workloadNames = ['put', 'strong-put', 'atomic', 'transaction', 'scan', 'multi'] as const;

export type WorkloadName = (typeof workloadNames)[number];

/** Every put of etcd is linearizable, and it has one kind of atomic change. So two of its measurements serve twice. */
export function etcdCounterpart(workload: WorkloadName): WorkloadName {
  if (workload === 'strong-put') return 'put';
  return workload === 'multi' ? 'atomic' : workload;
}

export interface Target {
  readonly engine: 'ours' | 'etcd';
  readonly workload: WorkloadName;
  readonly addresses: readonly string[];
  readonly redisAddresses: readonly string[];
  /** The built checkout whose client packages are used. Default: this one. */
  readonly checkout?: string | undefined;
}

export interface Failure {
  readonly code: string;
  /** The write may have been made. */
  readonly isUnknown: boolean;
}

export interface Work {
  /** @param timeoutMs `undefined` leaves the client's default */
  call(timeoutMs: number | undefined): Promise<unknown>;
  /** Returns `undefined` for an error that overload does not explain. Such an error ends the run. */
  explain(error: unknown): Failure | undefined;
}

export const value: Buffer = Buffer.alloc(1000);
fillValue(value, new Random(1));

const pick = (count: number): number => Math.floor(Math.random() * count);

/** Calls seldom share one of these keys. */
export const anyKey = (prefix: string): string => `${prefix}${pick(100_000)}`;

/** With more keys the stored data would grow for the whole run, and flushes and compactions would change the capacity twofold. */
export const anyPutKey = (): string => `k${pick(10_000)}`;

/** An order counts in the stock of one of 200 items, so concurrent orders share keys. */
export function newOrder(): { item: string; user: { email: string; team: string }; mail: { to: string } } {
  const email = `${randomUUID()}@example.com`;
  return { item: `item${pick(200)}`, user: { email, team: `team${pick(1000)}` }, mail: { to: email } };
}

export const pageEntries = 100;
const pages = 10;
const pagePrefix = (page: number): string => `{page ${page}}/`;

export const anyPage = (): string => pagePrefix(pick(pages));

export async function storePages(put: (key: string) => Promise<unknown>): Promise<void> {
  for (let page = 0; page < pages; page++) {
    await Promise.all(Array.from({ length: pageEntries }, (_, entry) => put(`${pagePrefix(page)}${entry}`)));
  }
}

export function checkPage({ length }: readonly unknown[]): void {
  if (length !== pageEntries) throw new Error(`a page had ${length} entries instead of ${pageEntries}`);
}
