/** The clients of the run. They have the default timeouts, and find the pods by the DNS of Kubernetes. */
import { DocumentLoad, Load } from '@kv/bench';
import { connect, type KvClient } from '@kv/client-sdk';
import { askNode } from '@kv/local-cluster';
import { MixedLoad } from '../load/mixed-load.ts';
import type { Release } from '../upgrade/release.ts';
import { anyNode, founderNames, type Operator } from './operator.ts';

/**
 * Operations a second on documents. The mixed load adds about 35. The load is light because all pods share this machine's CPUs, and
 * the autoscaler removes no node while their event loops are busy.
 */
const rates = { low: 20, high: 130 } as const;
/** The target of the autoscaler for each node. The low load fits three nodes, and the high one does not. */
export const operationsPerNode = 40;

/** Most documents are written only once, so later writes cannot hide a replica that lacks its data. */
const documents = { values: 10_000, valueBytes: 1000, perSecond: rates.low };
const mixedPauseMs = 1000;
const connectEveryMs = 500;

type Report = (problem: string) => void;

export class CheckedLoad {
  readonly #mixed: MixedLoad;
  readonly #documents: DocumentLoad;
  /** Opens a new connection to the service for each call, as curl does. */
  readonly #connections = new Load();
  readonly #report: Report;
  readonly #timer = setInterval(() => this.#collect(), 1000);
  #calls = 0;
  #problems = 0;
  #reportedMisses = 0;
  #reportedComplaints: readonly string[] = [];

  private constructor(earlier: KvClient, present: KvClient, report: Report) {
    const clients = Object.entries({ earlier, present }).map(([name, client]) => ({ name, client }));
    this.#mixed = new MixedLoad(clients, mixedPauseMs);
    this.#documents = new DocumentLoad(present.keyspace<Uint8Array>('default'), documents);
    this.#report = (problem) => {
      this.#problems += 1;
      report(problem);
    };
  }

  /** @param report learns of failed calls and wrong answers within a second */
  static async start(earlier: Release, { credentials }: Operator, report: Report): Promise<CheckedLoad> {
    const options = { nodes: founderNames.map((name) => `${name}:7400`), tls: credentials };
    const load = new CheckedLoad(await earlier.connect(options), await connect(options), report);
    await load.#documents.fill();
    await load.#mixed.start();
    load.#documents.start();
    load.#connections.addCaller(connectEveryMs, async () => {
      const answer = await askNode(`${anyNode}:7400`, '/v1/keyspaces', { credentials, timeoutMs: 10_000 });
      if (answer === undefined) throw new Error('no answer');
    });
    return load;
  }

  async setRate(rate: keyof typeof rates): Promise<void> {
    await this.#documents.stop();
    this.#collect();
    this.#documents.start(rates[rate]);
  }

  /** Stops the clients and reads every key. Returns the numbers of successful calls and of reported problems. */
  async finish(): Promise<{ calls: number; problems: number }> {
    clearInterval(this.#timer);
    await Promise.all([this.#mixed.stop(), this.#documents.stop(), this.#connections.stop()]);
    await this.#mixed.readBack();
    const lost = await this.#documents.countLost();
    if (lost > 0) this.#report(`documents: ${lost} keys have lost an acknowledged write`);
    this.#collect();
    return { calls: this.#calls + this.#mixed.done, problems: this.#problems };
  }

  #collect(): void {
    const phases = { documents: this.#documents.endPhase(), [anyNode]: this.#connections.endPhase() };
    for (const [name, { done, failed }] of Object.entries(phases)) {
      this.#calls += done;
      for (const [code, count] of Object.entries(failed)) this.#report(`${name}: ${count} calls failed with ${code}`);
    }

    // A sloppy quorum may miss a write, but a routine operation must not cause that.
    const misses = this.#documents.staleReads + this.#documents.sloppyMisses;
    if (misses > this.#reportedMisses) this.#report(`documents: ${misses} gets have missed an acknowledged write`);
    this.#reportedMisses = misses;

    // The list only grows, but not only at its end.
    const { complaints } = this.#mixed;
    let known = 0;
    for (const complaint of complaints) {
      if (complaint === this.#reportedComplaints[known]) known += 1;
      else this.#report(complaint);
    }
    this.#reportedComplaints = complaints;
  }
}
