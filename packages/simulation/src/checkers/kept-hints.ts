/**
 * A member that says that it keeps a hint keeps it until the intended owner has acknowledged that write, or a newer one. So whoever hands
 * one over has at least as many hints for that owner as are still owed to it. Checked while the simulation runs.
 */
import { compareVersions, type Version } from '@kv/quorum';
import type { Frame } from '@kv/wire';
import { textOf } from '../history/fingerprint.ts';
import { shortVersion, type Violation } from '../history/history.ts';

/** A member that keeps hints, as it is now. */
export interface Keeper {
  /** Another object after each start: what it counts begins anew. */
  readonly life: object;
  /** It may have given up hints for writes before this, in milliseconds since 1970, for their age. */
  readonly agedUpToMs: number;
  /** Hints for the owner at this address that it keeps, or has told that it gave up. */
  hintsFor(owner: string): number;
}

interface Owed {
  readonly version: Version;
  readonly life: object;
}

export class KeptHints {
  readonly #keeperAt: (address: string) => Keeper | undefined;
  readonly #addressOf: (id: string) => string;
  /** What each request to write is about; `owner`: the id of whom a hint is for. */
  readonly #asked = new Map<string, { readonly key: string; readonly owner?: string }>();
  /** By keeper and owner: of each key the newest version that is kept. */
  readonly #owed = new Map<string, Map<string, Owed>>();
  /** By owner and key: the newest version that it acknowledged. */
  readonly #acknowledged = new Map<string, Version>();
  readonly #violations: Violation[] = [];

  /** @param keeperAt `undefined`: it is down, or its disk is damaged */
  constructor(keeperAt: (address: string) => Keeper | undefined, addressOf: (id: string) => string) {
    this.#keeperAt = keeperAt;
    this.#addressOf = addressOf;
  }

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  /** To be told of each frame between members, when it is sent. */
  hear(from: string, to: string, { header, message }: Frame, at: number): void {
    const { operationId } = header;
    if (message.type === 'hint-write' || message.type === 'replica-write') {
      const key = textOf(message.key);
      const asked = message.type === 'hint-write' ? { key, owner: message.intendedOwner } : { key };
      this.#asked.set(`${from}>${to} ${operationId}`, asked);
      if (message.type === 'replica-write') this.#handsOver(from, to, key, at);
      return;
    }
    if (message.type !== 'replica-write-reply') return;
    const asked = this.#asked.get(`${to}>${from} ${operationId}`);
    if (asked === undefined) return;
    const { key, owner } = asked;
    if (owner !== undefined) return this.#keeps(from, this.#addressOf(owner), key, message.version);
    const before = this.#acknowledged.get(`${from} ${key}`);
    if (before === undefined || compareVersions(message.version, before) > 0) {
      this.#acknowledged.set(`${from} ${key}`, message.version);
    }
  }

  #keeps(keeper: string, owner: string, key: string, version: Version): void {
    const life = this.#keeperAt(keeper)?.life;
    if (life === undefined) return;
    const name = `${keeper} ${owner}`;
    const owed = this.#owed.get(name) ?? new Map<string, Owed>();
    this.#owed.set(name, owed.set(key, { version, life }));
  }

  #handsOver(from: string, to: string, key: string, at: number): void {
    const owed = this.#owed.get(`${from} ${to}`);
    if (owed?.has(key) !== true) return;
    const keeper = this.#keeperAt(from);
    for (const [each, { version, life }] of owed) {
      const acknowledged = this.#acknowledged.get(`${to} ${each}`);
      const isDone = acknowledged !== undefined && compareVersions(acknowledged, version) >= 0;
      if (isDone || life !== keeper?.life || version.ms <= keeper.agedUpToMs) owed.delete(each);
    }
    const version = owed.get(key)?.version;
    if (keeper === undefined || version === undefined) return;
    const kept = keeper.hintsFor(to);
    if (kept >= owed.size) return;
    const message = `${from} hands ${shortVersion(version)} over to ${to} at ${at.toFixed(1)}, and keeps ${kept} of ${owed.size} hints for it`;
    this.#violations.push({ check: 'kept-hints', key, operations: [], message });
  }
}
