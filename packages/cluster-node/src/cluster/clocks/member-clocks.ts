/**
 * The clocks of a member. Its wall clock, corrected by the other members', is what it stamps by, through a hybrid logical clock
 * that hears of everybody's, and what stamps from outside, the deadlines of values and the ages of hints are held against.
 * Deletions are forgotten by the certain time.
 */
import type { Stamp } from '@kv/quorum';
import { answerHeader, type FrameHeader } from '@kv/wire';
import type { Factory, Uses } from '../../base/basics.ts';
import type { Clock } from '../../base/ports.ts';
import { ownersOnly } from '../topology/keyspace-settings.ts';
import { otherRingMembers } from '../topology/places.ts';
import type { PlacedTopology } from '../topology/topology.ts';
import { CertainTime } from './certain-time.ts';
import { clockAlarm, type ClockOffsets } from './clock-offsets.ts';
import { StampSource } from './stamp-source.ts';

interface MemberClocksParts
  extends Uses<'clock' | 'corrected' | 'engine' | 'failures' | 'hlc' | 'log' | 'options' | 'self'> {
  readonly deletions: { readonly hasAny: boolean };
  readonly strategies: { readonly clockOffsets: Factory<typeof ClockOffsets> };
  readonly topology: () => PlacedTopology;
}

export class MemberClocks {
  readonly stamps: StampSource;
  readonly offsets: ClockOffsets;
  readonly certain: CertainTime;
  /** With a wall clock that is corrected by the other members'. */
  readonly corrected: Clock;
  readonly #parts: MemberClocksParts;
  readonly #alarm: () => void;

  constructor(parts: MemberClocksParts) {
    const { self, clock, log, topology, options, strategies } = parts;
    const others = (): string[] => otherRingMembers(topology().state, self);
    this.#parts = parts;
    this.certain = new CertainTime(parts);
    this.offsets = strategies.clockOffsets(clock, others, this.certain);
    this.corrected = { wallMs: () => this.offsets.correctedMs(), monotonicMs: () => clock.monotonicMs() };
    this.stamps = new StampSource(parts);
    this.#alarm = clockAlarm(this.offsets, log, options.maxAheadMs);
  }

  tick(): void {
    const { deletions, hlc, options, topology } = this.#parts;
    this.#alarm();
    // Clients that heard of a stamp this far ahead are let in only by those who heard of it too, and so must the next life.
    if (hlc.latest.ms > this.offsets.correctedMs() + options.maxAheadMs) this.stamps.remember(hlc.latest);
    this.certain.advanceTo(this.offsets.reachedMs());
    // Where nothing is stored that time changes, nothing is written down for it.
    if (deletions.hasAny || topology().state.keyspaces.some(ownersOnly)) this.certain.persistIfDue();
  }

  /** Has the next life begin where this one ends. Nothing is stamped any more. */
  async close(): Promise<void> {
    this.certain.advanceTo(this.offsets.reachedMs());
    await this.stamps.close();
    await this.certain.persist();
  }

  /**
   * Milliseconds since 1970 that it surely is, whatever this member's own clock says: what deadlines are held against where a value
   * that has expired is deleted for everybody.
   */
  certainMs(): number {
    this.certain.advanceTo(this.offsets.reachedMs());
    return this.certain.nowMs();
  }

  /**
   * The time to tell other members: they order what they stamp behind it, so that it is not ahead of what is certain, but for
   * stamps that there are.
   */
  outgoingStamp(): Stamp {
    return this.#parts.hlc.read(this.certain.nowMs());
  }

  /**
   * What an answer to a client says of the time: clients stamp their writes and count times to live by it.
   * @param ready whether this member serves: before that it may not have heard yet that its clock is wrong
   */
  headerForClients(ready: boolean): Pick<FrameHeader, 'stamp' | 'deadlineMs'> {
    if (!ready) return answerHeader(this.outgoingStamp(), undefined);
    const clockMs = this.corrected.wallMs();
    return answerHeader(this.#parts.hlc.read(clockMs), clockMs);
  }

  /**
   * Takes in a stamp that comes from outside the cluster.
   * @throws QuorumError STAMP_TOO_FAR_AHEAD
   */
  admit(stamp: Stamp): void {
    const { hlc, options } = this.#parts;
    hlc.judge(stamp, this.offsets.correctedMs(), options.maxAheadMs);
    hlc.merge(stamp);
    this.stamps.remember(hlc.latest);
  }
}
