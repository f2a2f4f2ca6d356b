/**
 * Keeps intents away from members that cannot read them. Before the first atomic change, the topology gains the
 * feature `intents` as a required one. From then on the handshake refuses older members, and a member that is down no
 * longer has to be asked for its release.
 */
import { features, type TopologyState } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { TopologyChanger } from '../../cluster/consensus/topology-changer.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';

export interface RequirementParts {
  readonly agree: TopologyChanger['agree'];
  readonly handshake: Handshake;
  readonly topology: () => PlacedTopology;
}

/** The voters need far less, but the change then waits this long for a silent member. The request needs time too. */
const agreeMs = 2000;

export class IntentRequirement {
  readonly #parts: RequirementParts;
  #agreeing: Promise<void> | undefined;

  constructor(parts: RequirementParts) {
    this.#parts = parts;
  }

  /** True if intents may be stored. */
  get isMet(): boolean {
    return requiresIntents(this.#parts.topology().state);
  }

  /** For a request that stores nothing. @throws RequestError MEMBERS_TOO_OLD */
  checkMembers(): void {
    const { handshake, topology } = this.#parts;
    if (this.isMet) return;
    const old = handshake.membersWithout(topology().state.members, features.intents, true);
    if (old.length > 0) throw tooOld(old.map(({ name }) => name));
  }

  /** Returns undefined if intents may be stored now. The promise rejects with MEMBERS_TOO_OLD or TOO_FEW_VOTERS. */
  ensure(): Promise<void> | undefined {
    if (this.isMet) return undefined;
    this.#agreeing ??= this.#agree().finally(() => (this.#agreeing = undefined));
    return this.#agreeing;
  }

  #agree(): Promise<void> {
    const { agree, handshake, topology } = this.#parts;
    const next = (state: TopologyState): TopologyState => {
      if (requiresIntents(state)) return state;
      const old = handshake.membersWithout(state.members, features.intents, false);
      if (old.length > 0) throw tooOld(old.map(({ name }) => name));
      const required = { features: (state.required?.features ?? 0) | features.intents };
      return { ...state, epoch: state.epoch + 1, required };
    };
    return new Promise((resolve, reject) => {
      agree(next, agreeMs, (result) => {
        if (result.outcome === 'changed' || requiresIntents(topology().state)) return resolve();
        if (result.outcome === 'refused') return reject(result.error);
        const why = 'the first atomic change of a cluster needs a majority of the voters';
        reject(new RequestError('TOO_FEW_VOTERS', `${why}, and too few can be reached; nothing was changed`));
      });
    });
  }
}

function requiresIntents({ required }: TopologyState): boolean {
  return ((required?.features ?? 0) & features.intents) !== 0;
}

function tooOld(names: readonly string[]): RequestError {
  const needed = 'atomic changes and reads need release 0.3.0 on every member';
  const found = `these run an earlier one, or have not answered yet: ${names.join(', ')}`;
  return new RequestError('MEMBERS_TOO_OLD', `${needed}, and ${found}. Upgrade and start them first`);
}
