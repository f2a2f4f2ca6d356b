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

interface Need {
  readonly features: number;
  /** Says what needs them, for errors. */
  readonly text: string;
}

export const forIntents: Need = { features: features.intents, text: 'atomic changes and reads need release 0.3.0' };
/** Earlier releases cannot read an intent that names more keys. */
export const forBulkChanges: Need = {
  features: features.intents | features.release4,
  text: 'atomic changes of more than 128 keys need release 0.4.0',
};

export class IntentRequirement {
  readonly #parts: RequirementParts;
  readonly #need: Need;
  #agreeing: Promise<void> | undefined;

  constructor(parts: RequirementParts, need: Need) {
    this.#parts = parts;
    this.#need = need;
  }

  /** True if intents may be stored. */
  get isMet(): boolean {
    return requires(this.#parts.topology().state, this.#need);
  }

  /** For a request that stores nothing. @throws RequestError MEMBERS_TOO_OLD */
  checkMembers(): void {
    const { handshake, topology } = this.#parts;
    if (this.isMet) return;
    const old = handshake.membersWithout(topology().state.members, this.#need.features, true);
    if (old.length > 0) throw tooOld(old, this.#need);
  }

  /** Returns undefined if intents may be stored now. The promise rejects with MEMBERS_TOO_OLD or TOO_FEW_VOTERS. */
  ensure(): Promise<void> | undefined {
    if (this.isMet) return undefined;
    this.#agreeing ??= this.#agree().finally(() => (this.#agreeing = undefined));
    return this.#agreeing;
  }

  #agree(): Promise<void> {
    const { agree, handshake } = this.#parts;
    const next = (state: TopologyState): TopologyState => {
      if (requires(state, this.#need)) return state;
      const old = handshake.membersWithout(state.members, this.#need.features, false);
      if (old.length > 0) throw tooOld(old, this.#need);
      const required = { features: (state.required?.features ?? 0) | this.#need.features };
      return { ...state, epoch: state.epoch + 1, required };
    };
    return new Promise((resolve, reject) => {
      agree(next, agreeMs, (result) => {
        if (result.outcome === 'changed' || this.isMet) return resolve();
        if (result.outcome === 'refused') return reject(result.error);
        const why = 'the first atomic change of a cluster needs a majority of the voters';
        reject(new RequestError('TOO_FEW_VOTERS', `${why}, and too few can be reached; nothing was changed`));
      });
    });
  }
}

function requires({ required }: TopologyState, need: Need): boolean {
  return ((required?.features ?? 0) & need.features) === need.features;
}

function tooOld(members: readonly { readonly name: string }[], { text }: Need): RequestError {
  const names = members.map(({ name }) => name);
  const found = `these run an earlier one, or have not answered yet: ${names.join(', ')}`;
  return new RequestError('MEMBERS_TOO_OLD', `${text} on every member, and ${found}. Upgrade and start them first`);
}
