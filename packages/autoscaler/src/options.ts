/** The measures of a member's load. Each can have a target. */
export const measures = ['operations', 'loop', 'disk', 'latencyMs', 'diskLoad', 'refused', 'overloaded'] as const;
export type Measure = (typeof measures)[number];

/** The targets are for each member, on average. A measure without one is ignored. */
export interface AutoscalerConfig extends Partial<Readonly<Record<Measure, number>>> {
  readonly minMembers: number;
  readonly maxMembers: number;
  /** How long a target must be exceeded before members are added. Default one minute. */
  readonly outAfterMs?: number;
  /** How long fewer members must have been enough before one is removed. Default five minutes; `Infinity`: no member is ever removed. */
  readonly inAfterMs?: number;
}

export type Settled = Readonly<Record<Measure | 'minMembers' | 'maxMembers' | 'outAfterMs' | 'inAfterMs', number>>;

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
  outAfterMs: 60_000,
  inAfterMs: 300_000,
};

/** @throws RangeError */
export function settle(options: AutoscalerConfig): Settled {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const settled: Settled = { ...options, ...defaults, ...Object.fromEntries(given) };
  const { minMembers, maxMembers, outAfterMs, inAfterMs } = settled;
  if (!(Number.isInteger(minMembers) && Number.isInteger(maxMembers) && minMembers >= 1 && maxMembers >= minMembers)) {
    throw new RangeError(
      `the minimum and maximum of nodes must be whole numbers with 1 ≤ minimum ≤ maximum, got ${minMembers} and ${maxMembers}`,
    );
  }
  if (!measures.some((name) => Number.isFinite(optional.includes(name) ? options[name] : settled[name])))
    throw new RangeError('needed a target for some measure');
  const wrong = [...measures, 'outAfterMs' as const].find((name) => !(settled[name] > 0));
  if (wrong !== undefined) throw new RangeError(`${wrong} must be above 0, got ${settled[wrong]}`);
  if (!(inAfterMs >= outAfterMs)) {
    throw new RangeError(
      `the delay before removing a node must be at least the delay before adding one, ${outAfterMs} ms, got ${inAfterMs}`,
    );
  }
  return settled;
}
