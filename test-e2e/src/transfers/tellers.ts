/** Clients that move amounts between accounts, and one that reads all accounts atomically, until they are stopped. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Keyspace, KvError } from '@kv/client-sdk';
import { isSoak } from '../soak.ts';

const accounts = Array.from({ length: isSoak ? 12 : 6 }, (_, index) => `account:${index}`);
/** Each teller counts its transfers in a key of its own, in the same change. */
const counters = Array.from({ length: isSoak ? 4 : 2 }, (_, index) => `transfers:${index}`);
/** Leaves the processors to the nodes. */
const pauseMs = 20;
/** The pause while the test waits for something other than transfers, such as the start of a node. */
const idlePauseMs = isSoak ? pauseMs : 1000;
/** So many transfers are progress. */
const transfersPerStep = isSoak ? 30 : 10;
/** An atomic read of all keys costs as much as several transfers, and holds them up. */
const transfersPerAudit = isSoak ? 0 : 3;

export interface Totals {
  /** Of all accounts. It must be 0. */
  readonly sum: number;
  readonly transfers: number;
}

export async function readTotals(bank: Keyspace<number>): Promise<Totals> {
  const values = await bank.getMany([...accounts, ...counters], { atomic: true, values: true });
  const total = (some: readonly (number | undefined)[]): number =>
    some.reduce((sum: number, each) => sum + (each ?? 0), 0);
  return { sum: total(values.slice(0, accounts.length)), transfers: total(values.slice(accounts.length)) };
}

export class Tellers implements AsyncDisposable {
  readonly complaints: string[] = [];
  applied = 0;
  /** Transfers that have begun and may have been made, the applied ones included. */
  possible = 0;
  audits = 0;
  readonly #bank: Keyspace<number>;
  readonly #working: Promise<unknown>;
  #isStopped = false;
  #pauseMs = idlePauseMs;

  constructor(bank: Keyspace<number>) {
    this.#bank = bank;
    const transfers = counters.map((counter) => this.#repeat(() => this.#transfer(counter)));
    this.#working = Promise.all([...transfers, this.#repeat(() => this.#audit())]);
  }

  /** Resolves when transfers and atomic reads have succeeded again. */
  async progress(): Promise<void> {
    const { applied, audits } = this;
    this.#pauseMs = pauseMs;
    while (this.applied < applied + transfersPerStep || this.audits < audits + 3) await sleep(pauseMs);
    this.#pauseMs = idlePauseMs;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#working;
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      await work().catch((error: unknown) => {
        const isExpected = error instanceof KvError && (error.retryable || error.outcome === 'unknown');
        if (!isExpected) this.complaints.push(String(error));
      });
      for (let paused = 0; paused < this.#pauseMs && !this.#isStopped; paused += pauseMs) await sleep(pauseMs);
    }
  }

  async #transfer(counter: string): Promise<void> {
    const number = (this.possible += 1);
    const from = (number * 7) % accounts.length;
    const to = (from + 1 + (number % (accounts.length - 1))) % accounts.length;
    const change = this.#bank.atomic().increment(`account:${from}`, -number).increment(`account:${to}`, number);
    await change.increment(counter).commit();
    this.applied += 1;
  }

  async #audit(): Promise<void> {
    const least = this.applied;
    const { sum, transfers } = await readTotals(this.#bank);
    this.audits += 1;
    if (sum !== 0) this.complaints.push(`an atomic read found the sum ${sum}`);
    if (transfers < least || transfers > this.possible) {
      this.complaints.push(`an atomic read found ${transfers} transfers, not ${least} to ${this.possible}`);
    }
    const next = this.applied + transfersPerAudit;
    while (this.applied < next && !this.#isStopped) await sleep(pauseMs);
  }
}
