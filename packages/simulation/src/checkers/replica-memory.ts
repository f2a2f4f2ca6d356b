/**
 * Checks that a replica never loses a version. Once a reply or a receipt has said that it holds a version, it reports
 * that version or a newer one, across crashes, as long as its disk is intact. The same holds for a member that receives
 * its copy. If it got two deadlines for one version, it keeps the earlier one. Runs during the simulation.
 */
import { compareVersions, sameVersion, type Version } from '@kv/quorum';
import { shortVersion, type Violation } from '../history/history.ts';

/** A replica's reply to another member about one key. */
export interface ReplicaClaim {
  readonly replica: string;
  /** The name of the replica that the node holds, see {@link Succession}. Default: the node's own name. */
  readonly copy?: string;
  readonly key: string;
  /** `undefined` if the replica reported that it holds nothing. */
  readonly version: Version | undefined;
  /** The deadline that the replica reports. */
  readonly expiresAt?: number;
  /** The deadline of a write that the replica acknowledged: the value expires then at the latest. */
  readonly expiresBy?: number;
  /**
   * True if the claim only acknowledges the write of a tombstone or of a value with a time to live. A replica may
   * acknowledge such a write without storing it, if the write is old enough to be purged and the key has no record.
   */
  readonly mayNotBeStored?: boolean;
  /** True if the claim acknowledges a write that a repair sent. */
  readonly isRepair?: boolean;
  /** For a reply in a page: the time of its request. The reply may wait for the other keys, while later replies leave. */
  readonly pagedSince?: number;
  /** In virtual milliseconds. */
  readonly at: number;
}

interface Held {
  readonly version: Version;
  readonly expiresBy?: number;
  /** When this version was first claimed, and when last. */
  readonly since: number;
  readonly at: number;
  readonly replica: string;
}

export class ReplicaMemory {
  readonly #highest = new Map<string, Held>();
  readonly #violations: Violation[] = [];
  readonly #mayBePurged: (key: string, version: Version) => boolean;

  /** @param mayBePurged returns true if the version, or one that may have replaced it, is a purgeable tombstone */
  constructor(mayBePurged: (key: string, version: Version) => boolean = () => false) {
    this.#mayBePurged = mayBePurged;
  }

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  /**
   * Records an indirect report that the replica holds this version or a newer one. Later claims are checked against it.
   */
  reported({ replica, copy = replica, key, version, at }: ReplicaClaim): void {
    const before = this.#highest.get(`${copy} ${key}`)?.version;
    if (version !== undefined && (before === undefined || compareVersions(version, before) > 0)) {
      this.#highest.set(`${copy} ${key}`, { version, since: at, at, replica });
    }
  }

  claim(claim: ReplicaClaim): void {
    const { replica, copy = replica, key, version, at, expiresAt = 0, expiresBy = Number.POSITIVE_INFINITY } = claim;
    const before = this.#highest.get(`${copy} ${key}`);
    if (before !== undefined && version === undefined && this.#mayBePurged(key, before.version)) {
      this.#highest.delete(`${copy} ${key}`);
      return;
    }
    if (before !== undefined && (version === undefined || compareVersions(version, before.version) < 0)) {
      if (claim.pagedSince !== undefined && claim.pagedSince <= before.since) return;
      // The newer version stays on record, so a read that finds the older one is still a violation.
      if (claim.mayNotBeStored === true && this.#mayBePurged(key, before.version)) return;
      const now = version === undefined ? 'nothing' : shortVersion(version);
      this.#violated(claim, before, `holds ${now}`, `held ${shortVersion(before.version)}`);
    } else if (version !== undefined) {
      const isSame = before !== undefined && sameVersion(before.version, version);
      const latest = (isSame ? before.expiresBy : undefined) ?? Number.POSITIVE_INFINITY;
      if (isSame && expiresAt > latest) {
        this.#violated(claim, before, `lets ${shortVersion(version)} expire at ${expiresAt}`, `was told ${latest}`);
      }
      const since = isSame ? before.since : at;
      this.#highest.set(`${copy} ${key}`, { version, since, at, replica, expiresBy: Math.min(latest, expiresBy) });
    }
  }

  #violated({ replica, key, at }: ReplicaClaim, before: Held, now: string, then: string): void {
    const who = before.replica === replica ? '' : `${before.replica}, whose copy it took over, `;
    const message = `${replica} ${now} at ${at.toFixed(1)}, but ${who}${then} at ${before.at.toFixed(1)}`;
    this.#violations.push({ check: 'replica-memory', key, operations: [], message });
  }
}
