/**
 * Looks for members that cannot be reached: it tries one address after the other at which they may listen. A wrong guess does no harm,
 * because the transport hands frames only to the member that they are for.
 */
import type { MemberView } from '@kv/gossip';
import type { Uses } from '../../base/basics.ts';
import type { PlacedTopology } from '../topology/topology.ts';
import type { AddressBook } from './address-book.ts';

/** Shorter finds a member sooner. Longer makes fewer connections while a member is down. */
const guessEveryMs = 1000;

interface Search {
  /** Frames go here. `undefined`: to the address of the book. */
  guess: string | undefined;
  guesses: number;
  /** Whether the link was lost since the last guess. */
  hasFailed: boolean;
  nextAt: number;
  /** Whether the guess is the address of a process that runs on an older folder of the member. */
  isOlder: boolean;
}

interface MemberSearchParts extends Uses<'clock'> {
  readonly addresses: AddressBook;
  readonly membership: { viewOf(member: string): MemberView | undefined };
  readonly topology: () => PlacedTopology;
}

export class MemberSearch {
  readonly #parts: MemberSearchParts;
  /** By the members that have not answered since their link was lost. */
  readonly #searches = new Map<string, Search>();

  constructor(parts: MemberSearchParts) {
    this.#parts = parts;
  }

  isLost(member: string): boolean {
    return this.#searches.has(member);
  }

  guessFor(member: string): string | undefined {
    return this.#searches.get(member)?.guess;
  }

  lost(member: string): void {
    const search = this.#searches.get(member) ?? { guess: undefined, guesses: 0, nextAt: 0 };
    this.#searches.set(member, Object.assign(search, { hasFailed: true, isOlder: false }));
  }

  /** A process runs on an older folder of the member. If the member is lost, frames go to this process, so that it finds out and stops. */
  foundOlder(member: string, address: string): void {
    const search = this.#searches.get(member);
    if (search !== undefined) Object.assign(search, { guess: address, hasFailed: false, isOlder: true });
  }

  /** The member waits for an answer, which goes to the address of the book: that is more likely right than a guess. */
  gossipRequested(member: string): void {
    const search = this.#searches.get(member);
    if (search?.isOlder === false) search.guess = undefined;
  }

  end(member: string): void {
    this.#searches.delete(member);
  }

  /** Makes the guesses that are due. Returns the members that are to be greeted at another address now. */
  guess(): string[] {
    const { clock, topology } = this.#parts;
    const now = clock.monotonicMs();
    for (const member of this.#searches.keys()) if (topology().member(member) === undefined) this.end(member);
    const guessed: string[] = [];
    for (const [member, search] of this.#searches) {
      if (!search.hasFailed || now < search.nextAt) continue;
      search.nextAt = now + guessEveryMs;
      const candidates = this.candidates(member);
      search.guesses += 1;
      search.guess = candidates[search.guesses % candidates.length];
      if (candidates.length === 1) continue;
      search.hasFailed = false;
      guessed.push(member);
    }
    return guessed;
  }

  /** The addresses at which the member may listen. The first one is that of the book. */
  candidates(member: string): string[] {
    const { addresses, membership } = this.#parts;
    const known = addresses.toDial(member);
    const view = membership.viewOf(member);
    // Other members hear it, so they know best.
    if (view?.liveness === 'alive') return [...new Set([known, view.address])];
    // Not the address in the topology: a member that returns there says so, and in a copy of a cluster the original listens there.
    const listed = [view?.address, addresses.given.configured.get(member), ...addresses.given.seeds];
    const others = listed.filter((each): each is string => each !== undefined && each !== known);
    return [known, ...new Set(others.filter((address) => this.holderOf(address) === undefined))];
  }

  /** The member that has this address in the book and is not lost, if there is one. */
  holderOf(address: string): string | undefined {
    const { addresses, topology } = this.#parts;
    return topology().state.members.find(({ id }) => addresses.of(id) === address && !this.isLost(id))?.id;
  }
}
