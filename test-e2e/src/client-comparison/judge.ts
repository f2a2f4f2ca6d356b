/** The rule that decides whether today's client is clearly worse than a released one. */

/** The results of one client in one situation. */
export interface Figures {
  readonly calls: number;
  /** The calls that threw, including those with an unknown outcome. */
  readonly failed: number;
  readonly unknown: number;
  /** Both directions of the client's connections. */
  readonly bytes: number;
  /** The p99 covers the failed calls too. */
  readonly p99Ms: number;
}

export const measures = ['failed', 'unknown', 'bytes', 'p99Ms'] as const;
export type Measure = (typeof measures)[number];

/** A figure in which today's client is worse on purpose. */
export interface Trade {
  readonly situation: string;
  readonly measure: Measure;
  /** Replaces the limit of the rule. */
  readonly atMost: number;
  readonly reason: string;
}

export interface Comparison {
  readonly situation: string;
  /** By version. */
  readonly released: Readonly<Record<string, Figures>>;
  readonly present: Figures;
}

const factor = 1.25;

/** Keeps small figures from failing by chance. */
function slackOf(measure: Measure, { calls }: Figures): number {
  return { failed: 0.03 * calls, unknown: 0.03 * calls, bytes: 0, p99Ms: 20 }[measure];
}

function limitOf(measure: Measure, figures: Figures): number {
  return factor * figures[measure] + slackOf(measure, figures);
}

/**
 * Returns the best release in a measure, and the limit that it sets. Failing is quick and cheap, so a release sets no limit if it
 * fails more calls than today's client, beyond the slack. Returns undefined if all do.
 */
export function bestOf({ released, present }: Comparison, measure: Measure): Best | undefined {
  return Object.entries(released)
    .filter(([, figures]) => figures.failed <= present.failed + slackOf('failed', present))
    .map(([version, figures]) => ({ version, figure: figures[measure], limit: limitOf(measure, figures) }))
    .sort((a, b) => a.limit - b.limit)[0];
}

export interface Best {
  readonly version: string;
  readonly figure: number;
  readonly limit: number;
}

/** Returns a sentence for each figure that is over its limit. */
export function regressionsIn(comparison: Comparison, trades: readonly Trade[]): string[] {
  const { situation, present } = comparison;
  return measures.flatMap((measure) => {
    const best = bestOf(comparison, measure);
    const trade = trades.find((each) => each.situation === situation && each.measure === measure);
    const limit = trade?.atMost ?? best?.limit ?? Infinity;
    if (present[measure] <= limit) return [];
    const why = trade ? 'its trade allows' : `${best?.version} has ${rounded(best?.figure ?? 0)}, which allows`;
    return `${situation}: ${measure} is ${rounded(present[measure])}; ${why} ${rounded(limit)}`;
  });
}

export function rounded(figure: number): string {
  return figure.toLocaleString('en', { maximumFractionDigits: figure < 100 ? 1 : 0 });
}
