/**
 * Purge rules for tests, with two key ranges. A version is the first character of a meta. A released version stays released.
 */

import type { PurgeOptions, PurgeRule } from '../core/index.ts';
import { raw, type ModelEntry } from './model-store.ts';

/** Where the second range begins. */
const BORDER = 'b';

export class ReleasedVersions implements PurgeOptions {
  readonly versionAt: PurgeOptions['versionAt'] = { offset: 0, length: 1 };
  /** For each range, the highest version whose tombstones may be purged; '' allows no purge. */
  readonly #upTo: [string, string] = ['', ''];

  /** Allows purging tombstones up to version `upTo` in the first or the second range. */
  release(range: 0 | 1, upTo: string): void {
    if (upTo > this.#upTo[range]) this.#upTo[range] = upTo;
  }

  rules(): readonly PurgeRule[] {
    const ranges = [
      { from: raw(''), to: raw(BORDER), upTo: raw(this.#upTo[0]) },
      { from: raw(BORDER), to: undefined, upTo: raw(this.#upTo[1]) },
    ];
    return ranges.filter(({ upTo }) => upTo.length > 0);
  }

  /** True if the entry is a tombstone that the rules allow to be purged. */
  mayBeGone(key: string, { meta, value }: ModelEntry): boolean {
    const upTo = this.#upTo[key < BORDER ? 0 : 1];
    return value === undefined && meta.length > 0 && meta.slice(0, 1) <= upTo;
  }
}
