/** The sizes to which a cluster grows, and how they shrink if the disk is too small for them. */

export interface Series {
  readonly valueBytes: number;
  /** The number of keys at each size, rising. Every node has a copy of each key. */
  readonly keys: readonly number[];
}

export interface FittedSeries extends Series {
  /** The sizes that were asked for. Absent if the disk has room for them. */
  readonly askedKeys?: readonly number[];
}

/** A key and the metadata of its record. */
const overheadBytes = 100;

/**
 * Three nodes need the whole size of the values, although these compress to half: the rest is for logs, overwritten values and
 * compactions. A fifth of the free space stays free.
 */
export function fitSeries(series: Series, freeBytes: number): FittedSeries {
  const neededBytes = 3 * Math.max(...series.keys) * (series.valueBytes + overheadBytes);
  const share = (0.8 * freeBytes) / neededBytes;
  if (share >= 1) return series;
  // All sizes shrink alike, because the targets compare them.
  return { ...series, keys: series.keys.map((keys) => Math.ceil(keys * share)), askedKeys: series.keys };
}
