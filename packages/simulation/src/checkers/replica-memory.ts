/**
 * A replica never forgets: whatever version of a key it has told anyone that it holds, or a receipt told of it, it says
 * later that it holds that one or a newer one, through every crash, as long as its disk lives. So does a member that
 * takes its copy over. Of two deadlines that it was told for one version it keeps the earlier. Checked while the simulation runs.
 */
import { compareVersions, sameVersion, type Version } from '@kv/quorum';
import { shortVersion, type Violation } from '../history/history.ts';

/** What a replica told another member about a key. */
export interface ReplicaClaim {
  readonly replica: string;
  /** Which copy it has, see {@link Succession}. Default: its own. */
  readonly copy?: string;
  readonly key: string;
  /** `undefined`: it said that it holds nothing. */
  readonly version: Version | undefined;
  /** When the value expires, as the replica says. */
  readonly expiresAt?: number;
  /** The deadline of a write that the replica acknowledged: the value expires then at the latest. */
  readonly expiresBy?: number;
  /** Virtual milliseconds. */
  readonly at: number;
}

interface Held {
  readonly version: Version;
  readonly expiresBy?: number;
  readonly at: number;
  readonly replica: string;
}

export class ReplicaMemory {
  readonly #highest = new Map<string, Held>();
  readonly #violations: Violation[] = [];
  readonly #mayBeForgotten: (key: string, version: Version) => boolean;

  /** @param mayBeForgotten whether it, or what may have replaced it, is a deletion of which nothing need be left in the end */
  constructor(mayBeForgotten: (key: string, version: Version) => boolean = () => false) {
    this.#mayBeForgotten = mayBeForgotten;
  }

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  /** Somebody else was told that the replica holds the version, or something newer: then it does from now on. */
  reported({ replica, copy = replica, key, version, at }: ReplicaClaim): void {
    const before = this.#highest.get(`${copy} ${key}`)?.version;
    if (version !== undefined && (before === undefined || compareVersions(version, before) > 0)) {
      this.#highest.set(`${copy} ${key}`, { version, at, replica });
    }
  }

  claim(claim: ReplicaClaim): void {
    const { replica, copy = replica, key, version, at, expiresAt = 0, expiresBy = Number.POSITIVE_INFINITY } = claim;
    const before = this.#highest.get(`${copy} ${key}`);
    if (before !== undefined && version === undefined && this.#mayBeForgotten(key, before.version)) {
      this.#highest.delete(`${copy} ${key}`);
      return;
    }
    if (before !== undefined && (version === undefined || compareVersions(version, before.version) < 0)) {
      const now = version === undefined ? 'nothing' : shortVersion(version);
      this.#violated(claim, before, `holds ${now}`, `held ${shortVersion(before.version)}`);
    } else if (version !== undefined) {
      const isSame = before !== undefined && sameVersion(before.version, version);
      const latest = (isSame ? before.expiresBy : undefined) ?? Number.POSITIVE_INFINITY;
      if (isSame && expiresAt > latest) {
        this.#violated(claim, before, `lets ${shortVersion(version)} expire at ${expiresAt}`, `was told ${latest}`);
      }
      this.#highest.set(`${copy} ${key}`, { version, at, replica, expiresBy: Math.min(latest, expiresBy) });
    }
  }

  #violated({ replica, key, at }: ReplicaClaim, before: Held, now: string, then: string): void {
    const who = before.replica === replica ? '' : `${before.replica}, whose copy it took over, `;
    const message = `${replica} ${now} at ${at.toFixed(1)}, but ${who}${then} at ${before.at.toFixed(1)}`;
    this.#violations.push({ check: 'replica-memory', key, operations: [], message });
  }
}
