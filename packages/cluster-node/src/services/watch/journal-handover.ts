/**
 * Copies the journals of a member that leaves in order to one that stays, their _keeper_, so that watchers can still read them. It also
 * passes on the journals of former members that this one keeps. It begins when the member holds no range, and so logs no more entries.
 */
import { StorageError } from '@kv/lsm-storage/core';
import { features, type KeyspaceJournal, type TopologyState } from '@kv/wire';
import type { JournalsHandedOver } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import type { Service } from '../../cluster/service.ts';
import { keptBy } from '../../cluster/topology/journal-keepers.ts';
import { isLeaving } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { Journals } from '../../replica/watch/journals.ts';
import type { KeptJournals } from '../../replica/watch/kept-journals.ts';
import { askAgainMs, askMember, type AskMemberParts } from './ask-member.ts';

export interface JournalHandoverParts extends AskMemberParts, Uses<'engine' | 'faults' | 'self'> {
  readonly journals: Pick<Journals, 'toCopy'>;
  readonly keptJournals: Pick<KeptJournals, 'toCopy'>;
  readonly topology: () => PlacedTopology;
}

/** One member's journal of one keyspace. */
interface DueJournal extends KeyspaceJournal {
  readonly member: string;
}

/** The copying to one keeper. */
interface Attempt {
  readonly keeper: string;
  /** By {@link nameOf}. */
  readonly copied: Set<string>;
  /** The failures since the last journal was copied. */
  failures: number;
}

/** After this many failures in a row, the next keeper is tried. */
const maxFailures = 3;
/** The keeper may take this long to store a page, beyond the usual time for an answer. */
const storeMs = 8000;

export class JournalHandover implements Service {
  readonly #parts: JournalHandoverParts;
  #attempt: Attempt | undefined;
  /** The number of keepers that have failed. */
  #turn = 0;
  /** When the next copying may begin, in monotonic milliseconds. It is infinite while one runs. */
  #copyAt = 0;
  /** True if this member leaves and holds no range. */
  #isEmpty = false;

  constructor(parts: JournalHandoverParts) {
    this.#parts = parts;
    this.onTopology(parts.topology());
  }

  /** Undefined if there is nothing to hand over, or if a member runs a release that cannot read it. */
  get progress(): JournalsHandedOver | 'unfinished' | undefined {
    const { state } = this.#parts.topology();
    if (!this.#isNeeded(state)) return undefined;
    const attempt = this.#attempt;
    const isDone = attempt !== undefined && this.#next(attempt) === undefined;
    return isDone ? { keeper: attempt.keeper, epoch: state.epoch } : 'unfinished';
  }

  onTopology({ state }: PlacedTopology): void {
    const { self } = this.#parts;
    this.#isEmpty = isLeaving(self, state) && !holdsRanges(self, state);
    const { keeper = '' } = this.#attempt ?? {};
    if (!this.#isEmpty || !staying(state).includes(keeper)) this.#attempt = undefined;
  }

  tick(): void {
    const { clock, topology } = this.#parts;
    if (!this.#isEmpty || clock.monotonicMs() < this.#copyAt || !this.#isNeeded(topology().state)) return;
    const attempt = (this.#attempt ??= this.#chooseKeeper());
    if (attempt === undefined) return;
    this.#copyAt = Number.POSITIVE_INFINITY;
    void this.#copyAll(attempt).then((failure) => {
      this.#copyAt = clock.monotonicMs() + askAgainMs;
      if (failure !== undefined) this.#failed(attempt, failure);
    });
  }

  #isNeeded(state: TopologyState): boolean {
    const { handshake, self } = this.#parts;
    return state.journals !== undefined && isLeaving(self, state) && handshake.allHaveRelease4(state, true);
  }

  /** Prefers the member that keeps the fewest journals. Members that leave together take different ones. */
  #chooseKeeper(): Attempt | undefined {
    const { handshake, self, stateOf, topology } = this.#parts;
    const { state } = topology();
    const candidates = staying(state)
      .filter((id) => stateOf(id) === 'alive' && handshake.knowsFeature(id, features.release4, false))
      .map((id) => ({ id, load: keptBy(state, id).length }))
      .sort((a, b) => a.load - b.load);
    const place = state.elastic?.leaving.findIndex((index) => state.members[index]?.id === self) ?? 0;
    const keeper = candidates[(place + this.#turn) % candidates.length]?.id;
    return keeper === undefined ? undefined : { keeper, copied: new Set(), failures: 0 };
  }

  #failed(attempt: Attempt, reason: string): void {
    attempt.failures += 1;
    if (attempt !== this.#attempt || attempt.failures < maxFailures || !this.#parts.ready()) return;
    this.#parts.faults.report('journal-handover-failed', { reason }, { to: attempt.keeper });
    this.#attempt = undefined;
    this.#turn += 1;
  }

  #next({ copied }: Attempt): DueJournal | undefined {
    const { self, topology } = this.#parts;
    const { state } = topology();
    const all = [self, ...keptBy(state, self)].flatMap((member) =>
      (state.journals ?? []).map((journal) => ({ ...journal, member })),
    );
    return all.find((journal) => !copied.has(nameOf(journal)));
  }

  /** Resolves to the reason if it fails. */
  async #copyAll(attempt: Attempt): Promise<string | undefined> {
    try {
      for (let due = this.#next(attempt); due !== undefined; due = this.#next(attempt)) {
        const failure = await this.#copy(attempt, due);
        if (failure !== undefined) return failure;
        attempt.copied.add(nameOf(due));
        attempt.failures = 0;
      }
      return undefined;
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      return error.code;
    }
  }

  /** Resolves to the reason if it fails. A kept journal that is damaged is left out, so that its readers find a gap. */
  async #copy(attempt: Attempt, { keyspaceId, since, member }: DueJournal): Promise<string | undefined> {
    const { engine, journals, keptJournals, self } = this.#parts;
    // An empty batch finishes after all earlier writes, whose entries can then be read.
    await engine.batch([]);
    const original = member === self ? journals.toCopy(keyspaceId) : await keptJournals.toCopy(keyspaceId, member);
    if (original === undefined) return undefined;
    const { header } = original;
    for (let after = 0; attempt === this.#attempt; ) {
      const { entries, through } = await original.read(Math.max(after, header.trimmed));
      if (through === undefined) return member === self ? 'the journal was trimmed meanwhile' : undefined;
      const last = entries.at(-1);
      const page = {
        type: 'keep-journal',
        member,
        since,
        after,
        entries,
        ...(last === undefined && { header }),
      } as const;
      let code = 'the keeper is down';
      const reply = await askMember(this.#parts, attempt.keeper, keyspaceId, page, storeMs, (its) => (code = its));
      if (reply === undefined) return code;
      if (last === undefined) return undefined;
      after = last.position;
    }
    return 'the keeper has changed';
  }
}

function nameOf({ keyspaceId, since, member }: DueJournal): string {
  return `${keyspaceId}/${since}/${member}`;
}

function staying({ members, elastic }: TopologyState): string[] {
  return members.filter((_, index) => elastic?.leaving.includes(index) !== true).map(({ id }) => id);
}

function holdsRanges(member: string, { elastic, members, owners }: TopologyState): boolean {
  const index = members.findIndex(({ id }) => id === member);
  const isMoving = elastic?.moving.some(({ owners: its, step }) => [...its, step?.from, step?.to].includes(index));
  return owners.includes(index) || isMoving === true;
}
