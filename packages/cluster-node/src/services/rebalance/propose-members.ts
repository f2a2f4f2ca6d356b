/** Proposes a change of the members to the voters, once its ring is computed and the disks have room for it. */
import { type TopologyState } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import type { StateOf } from '../../base/member-state.ts';
import { atOnce, type Steps } from '../../base/time-slices.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import { requireRelease } from '../../cluster/calls/older-members.ts';
import type { TopologyChanger, TopologyChangeResult } from '../../cluster/consensus/topology-changer.ts';
import type { AddressBook } from '../../cluster/membership/address-book.ts';
import { growRing, withRing } from '../../cluster/topology/next-ring.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { Room } from '../room/room.ts';
import { checkHandedBack, type HandBackStates } from './automatic-leaves.ts';
import { describeCentreRemoval } from './centre-removal.ts';
import { withMoment } from './data-loss.ts';
import type { changeMembersInSteps, MemberChange } from './member-change.ts';
import { rackRenamingRelease, replacesName } from './rack-changes.ts';
import { answers, waitFrom } from './removal.ts';

export interface ProposeMembersParts extends Uses<'clock' | 'corrected' | 'log' | 'options' | 'ready' | 'slices'> {
  readonly addresses: AddressBook;
  readonly agree: TopologyChanger['agree'];
  readonly changer: TopologyChanger;
  readonly dataCentres: { completeWithout(lost: readonly string[]): number | undefined };
  readonly handBack: { status(): HandBackStates };
  readonly handshake: Pick<Handshake, 'lastReleaseOf'>;
  readonly room: Room;
  readonly stateOf: StateOf;
  readonly strategies: { readonly changeMembers: typeof changeMembersInSteps };
  readonly topology: () => PlacedTopology;
}

/** @throws RequestError NOT_READY */
export function proposeMembers(
  parts: ProposeMembersParts,
  change: MemberChange,
  timeoutMs: number,
  done: (result: TopologyChangeResult) => void,
): void {
  const { addresses, agree, changer, clock, log, room, slices, topology } = parts;
  const deadline = clock.monotonicMs() + timeoutMs;
  let warning: string | undefined;
  const asked = { ...change, warn: (given: string) => (warning = given) };
  const next = (current: TopologyState): TopologyState => {
    // A new server may take an address that a member has left, and must learn where the members are now.
    const present = addresses.applyTo(current);
    const changed = atOnce(changedInSteps(parts, present, asked));
    return changed === present ? current : changed;
  };
  const decided = (answer: TopologyChangeResult): void => {
    const isUndecided = answer.outcome === 'unavailable' || answer.outcome === 'unknown';
    const result = (isUndecided && committedJoin(topology().state, change)) || answer;
    if (warning === undefined || result.outcome !== 'changed') return done(result);
    log.warn('writes-at-risk', { warning });
    done({ ...result, warning });
  };
  const decide = (): void => {
    const leftMs = deadline - clock.monotonicMs();
    const lost = lostInRecovery(topology().state, change);
    if (lost === undefined) agree(next, leftMs, decided);
    else void changer.recover(lost, next, leftMs).then(decided);
  };
  const decideIfRoom = async (changed: TopologyState): Promise<void> => {
    if (!needsRoom(room, change)) return decide();
    // A leaving member keeps its share at first: the leader changes the ring in a later epoch.
    const planned = change.kind === 'leave' ? withRing(changed, await slices.run(growRing(changed))) : changed;
    const error = await room.refusalOf(planned, deadline - clock.monotonicMs());
    if (error === undefined) decide();
    else done({ outcome: 'refused', error });
  };
  // `next` runs synchronously when the voters have answered, so the ring is computed ahead, in time slices. An error
  // here is ignored, because the voters' topology may allow the change.
  void topologyAfter(parts, topology().state, change).then(decideIfRoom, decide);
}

/**
 * Returns the result of a join that this member has seen committed. Voters that are slower than the timeout would leave each repeated
 * request undecided, and the cluster would wait for a member that never starts.
 */
function committedJoin(topology: TopologyState, change: MemberChange): TopologyChangeResult | undefined {
  if (change.kind !== 'join') return undefined;
  const isMember = topology.members.some(
    ({ id, address }) => id === change.member.id && address === change.member.address,
  );
  return isMember ? { outcome: 'changed', topology, behind: [] } : undefined;
}

/** Returns the names of the lost members if the voters cannot decide on the change without them. */
function lostInRecovery(state: TopologyState, change: MemberChange): readonly string[] | undefined {
  if (change.kind !== 'remove-centres') return change.kind === 'recover' ? change.lost : undefined;
  const { isRecovery, nodes } = describeCentreRemoval(state, change.dataCentres);
  return isRecovery ? nodes : undefined;
}

/**
 * True if the change needs a headroom check. A joining server cannot be asked yet, and a recovery must use the
 * remaining disks.
 */
export function needsRoom(room: Room, change: MemberChange): boolean {
  const { kind } = change;
  if (kind === 'join' || kind === 'recover' || kind === 'name-data-centre' || kind === 'name-rack') return false;
  return change.ignoreRoom !== true && room.isKnown;
}

/** Computes the topology after the change, in time slices. @throws RequestError NOT_READY */
export function topologyAfter(
  parts: ProposeMembersParts,
  state: TopologyState,
  change: MemberChange,
): Promise<TopologyState> {
  const { addresses, ready, slices } = parts;
  if (!ready()) throw new RequestError('NOT_READY', 'this node is still starting');
  return slices.run(changedInSteps(parts, addresses.applyTo(state), change));
}

/**
 * Like `changeMembersInSteps`, but a DATA_LOSS refusal also says up to which time the remaining data centres are
 * complete.
 */
function* changedInSteps(parts: ProposeMembersParts, state: TopologyState, change: MemberChange): Steps<TopologyState> {
  const { dataCentres, handBack, stateOf, strategies } = parts;
  if (change.kind === 'leave' && change.automatic === true) checkHandedBack(change.name, handBack.status());
  if (change.kind === 'name-rack' && replacesName(state, change))
    requireRelease(parts, rackRenamingRelease, 'the renaming of a rack');
  try {
    const timed = { ...change, wait: waitFrom(parts) };
    return yield* strategies.changeMembers(state, timed, stateOf);
  } catch (error) {
    const down = state.members.flatMap(({ id }) => (answers(stateOf(id)) ? [] : [id]));
    throw withMoment(error, dataCentres.completeWithout(down));
  }
}
