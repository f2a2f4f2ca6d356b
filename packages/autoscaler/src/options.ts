/** The measures of a member's load. Each can have a target. */
export const measures = ['operations', 'loop', 'disk', 'latencyMs', 'diskLoad', 'refused', 'overloaded'] as const;
export type Measure = (typeof measures)[number];

/** The targets are for each member, on average. A measure without one is ignored. */
export interface AutoscalerConfig extends Partial<Readonly<Record<Measure, number>>> {
  readonly minMembers: number;
  readonly maxMembers: number;
  /** How long a target must be exceeded before members are added. Default: one minute, or longer if moves are slow and the load is bearable. */
  readonly outAfterMs?: number;
  /**
   * How long fewer members must have been enough before one is removed. It turns the floor off, and with `Infinity` no member
   * is ever removed. Default: five minutes, or longer if moves are slow.
   */
  readonly inAfterMs?: number;
}

export type Bounds = Pick<AutoscalerConfig, 'minMembers' | 'maxMembers'>;

export interface Settled extends Bounds, Readonly<Record<Measure | 'outAfterMs' | 'inAfterMs', number>> {
  /** A delay that was given does not depend on the data. */
  readonly isOutGiven: boolean;
  readonly isInGiven: boolean;
}

const ignored = Number.POSITIVE_INFINITY;
/** Loads may lack these measures, so their default targets do not count as a target. */
const optional: readonly Measure[] = ['diskLoad', 'refused', 'overloaded'];
const defaults = {
  operations: ignored,
  loop: 0.6,
  disk: 0.7,
  latencyMs: ignored,
  diskLoad: 0.6,
  refused: 0.01,
  overloaded: 0.5,
};
const defaultOutAfterMs = 60_000;
const defaultInAfterMs = 300_000;

/** @throws RangeError */
export function settle(options: AutoscalerConfig): Settled {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const outAfterMs = options.outAfterMs ?? Math.min(defaultOutAfterMs, options.inAfterMs ?? defaultInAfterMs);
  const inAfterMs = options.inAfterMs ?? Math.max(defaultInAfterMs, outAfterMs);
  const [isOutGiven, isInGiven] = [options.outAfterMs !== undefined, options.inAfterMs !== undefined];
  const delays = { outAfterMs, inAfterMs, isOutGiven, isInGiven };
  const settled: Settled = { ...options, ...defaults, ...Object.fromEntries(given), ...delays };
  checkBounds(settled);
  if (!measures.some((name) => Number.isFinite(optional.includes(name) ? options[name] : settled[name])))
    throw new RangeError('the options must set a finite target for at least one measure');
  const delay = isOutGiven ? 'outAfterMs' : 'inAfterMs';
  const wrong = ([...measures, delay] as const).find((name) => !(settled[name] > 0));
  if (wrong !== undefined) throw new RangeError(`${wrong} must be above 0, got ${settled[wrong]}`);
  if (!(inAfterMs >= outAfterMs)) {
    throw new RangeError(
      `the delay before removing a node must be at least the delay before adding one, ${outAfterMs} ms, got ${inAfterMs}`,
    );
  }
  return settled;
}

/** @throws RangeError */
export function checkBounds({ minMembers, maxMembers }: Bounds): void {
  if (Number.isInteger(minMembers) && Number.isInteger(maxMembers) && minMembers >= 1 && maxMembers >= minMembers)
    return;
  throw new RangeError(
    `the minimum and maximum of nodes must be whole numbers with 1 ≤ minimum ≤ maximum, got ${minMembers} and ${maxMembers}`,
  );
}
