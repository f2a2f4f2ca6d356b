/** Derives the delays of the policy from the time that a move takes. */
import { sumOf } from './history.ts';
import type { Settled } from './options.ts';
import type { Placement } from './placement.ts';
import type { Situation } from './situation.ts';
import { minMoveShare } from './targets.ts';

export interface Delays {
  /** A bearable load adds members once its excess over the target, multiplied by its duration, has reached this. */
  readonly toleratedMs: number;
  /** After a short peak, a load that does not keep rising must also have lasted this long. */
  readonly lastingMs: number;
  /** How long a member may be down before a server is wanted for the minimum. */
  readonly replaceAfterMs: number;
  /** How long fewer members must have been enough for the requests. */
  readonly shrinkAfterMs: number;
  /** True if the cluster would grow too slowly for a load that returns. */
  readonly needsFloor: boolean;
}

const minuteMs = 60_000;
const defaultBytesPerSecond = 150e6;
/** A longer wait would use up the headroom that a rising load needs during the move. */
const maxToleratedMs = 5 * minuteMs;
const maxLastingMs = 13 * minuteMs;
const maxReplaceAfterMs = 30 * minuteMs;
const maxShrinkAfterMs = 24 * 60 * minuteMs;
/** A move that takes no longer than the start of a server needs no floor. */
const quickMoveMs = 5 * minuteMs;

export function delaysOf(options: Settled, situation: Situation): Delays {
  const { outAfterMs, isOutGiven, isInGiven } = options;
  const { loads, copies = 1 } = situation;
  const allMs = moveMs(bytesOf(situation), minMoveShare, situation);
  // The time in which a busy member hands over all its data.
  const memberMs = allMs / Math.max(1, loads.length);
  return {
    toleratedMs: isOutGiven ? 0 : Math.min(maxToleratedMs, Math.max(0, memberMs / 4 - outAfterMs)),
    lastingMs: isOutGiven ? 0 : Math.min(maxLastingMs, memberMs / 4 - outAfterMs),
    replaceAfterMs: isOutGiven ? outAfterMs : Math.min(maxReplaceAfterMs, Math.max(outAfterMs, memberMs)),
    // A wrong leave costs two moves.
    shrinkAfterMs: isInGiven ? 0 : Math.min(maxShrinkAfterMs, 2 * memberMs),
    needsFloor: !isInGiven && allMs / copies > quickMoveMs,
  };
}

/**
 * Returns how long the moves to a larger size would take. All members send and receive at once, so the slowest one decides.
 * @param loopOf the recent utilisation of a member's event loop, 0 to 1
 */
export function growthMs(
  members: number,
  placement: Placement,
  situation: Situation,
  loopOf: (member: number) => number,
): number {
  const bytesForWeight = bytesOf(situation) * placement.at(members).busiest;
  const sending = situation.loads.map(({ bytes = 0, weight = 1 }, at) =>
    moveMs(bytes - bytesForWeight * weight, Math.max(minMoveShare, (1 - loopOf(at)) ** 2), situation),
  );
  return Math.round(Math.max(moveMs(bytesForWeight * placement.newWeight, 1, situation), ...sending));
}

function bytesOf({ loads }: Situation): number {
  return sumOf(loads, ({ bytes = 0 }) => bytes);
}

function moveMs(bytes: number, cpuShare: number, { moveBytesPerSecond = defaultBytesPerSecond }: Situation): number {
  return (1000 * bytes) / (moveBytesPerSecond * cpuShare);
}
