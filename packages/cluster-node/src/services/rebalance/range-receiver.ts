/**
 * Makes this member an owner of one range, in the place of another member or in one that nobody has. First it copies the range from an
 * owner, until hardly anything differs. Once the topology names this member as an owner, it fetches the last differences from the owners
 * that know what was acknowledged. A record on its disk says how far it has come, so that it goes on from there after a restart.
 *
 * Where a copy is dropped, each owner that stays fetches what only that copy has, while it serves.
 */
import { majority } from '@kv/quorum';
import type { MoveStep, TakingRecord } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { StateOf } from '../../base/member-state.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import { ownersIn } from '../../cluster/topology/ranges.ts';
import type { Losses } from '../../replica/ranges/losses.ts';
import { type CopiedStep, Interrupted, RangeCopy, type RangeCopyDependencies } from './range-copy.ts';

export interface RangeReceiverDependencies extends RangeCopyDependencies, Uses<'self'> {
  readonly losses: Losses;
  readonly stateOf: StateOf;
}

export interface RangeReceiverJob extends CopiedStep {
  /** The member that gives its place or its copy. Undefined: nobody does, and the records come from the other owners. */
  readonly from: string | undefined;
  /** How many places the range had when this began. */
  readonly places: number;
  /** The epoch by which this member began. The write that stores it also erases old records of the range, so nothing is copied before. */
  readonly epoch: number;
}

/** With at most this many differences the copy is good enough for the handover, which fetches the rest. */
const hardlyAny = 100;

export class RangeReceiver {
  readonly #dependencies: RangeReceiverDependencies;
  readonly job: RangeReceiverJob;
  readonly copy: RangeCopy;
  /** Why the last attempt failed, and since when attempts fail, in monotonic milliseconds. */
  failure: { readonly reason: string; readonly since: number } | undefined;
  #isRunning = false;
  #isRecounted = false;
  /** All pages are here. If a later part fails, the next attempt does not wait for its turn to request pages. */
  #hasPages = false;
  /** When a copy is dropped: the members whose records this one has taken. */
  readonly #heard = new Set<string>();
  #hasHeardAll = false;
  /** Each attempt begins with another owner, because one of them may be unable to read its records. */
  #tries = 0;

  constructor(dependencies: RangeReceiverDependencies, job: RangeReceiverJob) {
    this.#dependencies = dependencies;
    this.job = job;
    this.copy = new RangeCopy(dependencies, job);
  }

  /** Continues, unless it is running already. @param cameOn called when the {@link state} has changed */
  tick(phase: MoveStep['phase'], cameOn: () => void = () => undefined): void {
    const { state } = this;
    const isDue = state === 'copying' || (state === 'copied' && phase === 'handing-over');
    if (this.#isRunning || this.copy.isStopped || !isDue) return;
    this.#isRunning = true;
    this.#tries += 1;
    const goOn = state === 'copying' ? this.#begin() : this.#take();
    goOn
      .then(() => {
        this.failure = undefined;
        cameOn();
      })
      .catch((error: unknown) => {
        const reason = (error instanceof Error && error.message) || 'the copies could not be compared or stored';
        this.failure = { reason, since: this.failure?.since ?? this.#dependencies.clock.monotonicMs() };
        if (!(error instanceof Interrupted) && !this.copy.isStopped) this.#dependencies.failures.writeFailed(error);
      })
      .finally(() => (this.#isRunning = false));
  }

  /** The state in the record of the range; `undefined`: the step is over. */
  get state(): TakingRecord['state'] | undefined {
    const { range, since, stays } = this.job;
    if (stays === true) return this.#hasHeardAll ? 'taken' : 'copied';
    const record = this.#dependencies.incomingRanges.of(range);
    return record?.since === since ? record.state : undefined;
  }

  async #begin(): Promise<void> {
    const { from = this.#others(1)[0] } = this.job;
    if (!this.#isRecounted) {
      // The hash tree does not know that the range was erased when the step began.
      await this.#dependencies.trees.rebuild(this.job.range);
      this.#isRecounted = true;
    }
    if (from !== undefined) {
      // The range is mostly empty now, and each page then adds its own entries to the tree. So nothing is read back.
      await this.copy.count();
      if (!this.#hasPages) await this.copy.copyPages(from, this.#tries === 1);
      this.#hasPages = true;
      // If writes come as quickly as they are copied, there are never few differences. The handover then fetches more.
      for (let before = Infinity, found = 0; ; before = found) {
        found = await this.copy.look(from);
        if (found <= hardlyAny || found >= before) break;
      }
    }
    await this.#note('copied');
  }

  async #take(): Promise<void> {
    // From here to the end nobody serves this place. So the range is mostly counted before.
    await this.copy.count();
    if (this.job.stays === true) return this.#stay();
    if (this.job.from === undefined) await this.#fill();
    else await this.#relieve(this.job.from);
    await this.#note('taken');
  }

  /** After the handover the other member decides nothing more. When nothing differs either, this copy has taken its place. */
  async #relieve(from: string): Promise<void> {
    const { losses } = this.#dependencies;
    const { range } = this.job;
    await this.copy.handOver(from);
    while ((await this.copy.look(from)) > 0);
    // Records that the other member has lost by now did not arrive. They count as lost here too, and this member heals them.
    const lost = (await this.copy.handOver(from)).map((keys) => ({ range, keys }));
    if (lost.length > 0) await losses.add(lost, []);
  }

  /**
   * No single owner knows all acknowledged writes, but any majority of the owners does. A strong range needs all remaining owners:
   * otherwise a value that one of them knows to be replaced could look agreed on. This copy is first made equal to that of the first owner.
   * So it loses records that came from a member which has died since: they may have been deleted and purged.
   */
  async #fill(): Promise<void> {
    const { records, places } = this.job;
    const { length } = this.#owners();
    // Before there was an additional place, a majority of fewer was enough.
    const least = records.areRegisters ? length : majority(Math.min(places, length));
    // All owners that are alive: a write with a low W may be acknowledged by fewer than a majority.
    const others = this.#others(least);
    const [first] = others;
    let whole = 0;
    for (const other of others) {
      const isWhole = async (): Promise<boolean> => {
        const lost = await this.copy.handOver(other);
        // The first owner must have a whole copy. The next attempt begins with another owner.
        if (lost.length > 0 && other === first && others.length > 1) throw new Interrupted('an owner has lost records');
        return lost.length === 0;
      };
      const wasWhole = await isWhole();
      await this.copy.look(other, other === first ? 'as-there' : 'news');
      // The owner may have cut damage out during the comparison.
      if (wasWhole && (await isWhole())) whole += 1;
    }
    // An owner that is down may have records that damaged copies lack, so this waits for it, unless all owners answered.
    if (whole < least && others.length < this.#present().length)
      throw new Interrupted('too few owners have a whole copy');
  }

  /** Takes what only the dropped copy has. If its member is gone, any other owner may be the only one that has a record: all are asked. */
  async #stay(): Promise<void> {
    const { from } = this.job;
    const sources = from === undefined ? this.#others(Infinity) : [from];
    for (const source of sources.filter((each) => !this.#heard.has(each))) {
      await this.copy.handOver(source);
      await this.copy.look(source, 'news');
      this.#heard.add(source);
    }
    this.#hasHeardAll = true;
  }

  /** The other owners that are alive. @throws Interrupted if these are fewer than `least`, and not all */
  #others(least: number): string[] {
    const { stateOf } = this.#dependencies;
    const others = this.#present();
    const alive = others.filter((owner) => stateOf(owner) === 'alive');
    const needed = Math.min(least, others.length);
    if (alive.length < needed) throw new Interrupted('too few owners answer');
    const first = this.#tries % Math.max(1, alive.length);
    return [...alive.slice(first), ...alive.slice(0, first)];
  }

  #present(): readonly string[] {
    return this.#owners().filter((owner) => owner !== this.#dependencies.self && !isVacant(owner));
  }

  #owners(): readonly string[] {
    return ownersIn(this.#dependencies.topology(), this.job.range);
  }

  async #note(state: TakingRecord['state']): Promise<void> {
    const { range, since } = this.job;
    if (this.copy.isStopped) throw new Interrupted();
    await this.#dependencies.incomingRanges.note(range, { since, state });
  }
}
