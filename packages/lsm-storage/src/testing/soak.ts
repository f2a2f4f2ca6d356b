/**
 * The settings of the long tests. With `KV_SOAK=n` they do n units of work, check every step instead of one in many, and draw new seeds
 * in each run. Without it they do a small, fixed amount of work.
 */

interface Soak {
  readonly on: boolean;
  /** Parameters for fast-check: a fixed seed, except in the soak. */
  readonly drawn: { readonly seed?: number };
  /** The timeout of a long test. It is generous, because `npm test` runs the tests of the core at a low priority. */
  readonly timeout: number;
  /** A number of repetitions: a multiple of `unit` in the soak, and `short` otherwise. */
  times(unit: number, short?: number): number;
}

const factor = Number(process.env['KV_SOAK'] ?? 0);
const on = factor > 0;

export const soak: Soak = {
  on,
  drawn: on ? {} : { seed: 20_260 },
  timeout: on ? 3_600_000 : 1_200_000,
  times: (unit, short = unit) => (on ? factor * unit : short),
};
