/**
 * Starts and ends the pods of StatefulSets, one for each zone, until there are as many members as the cluster wants. A
 * pod ends only when it has no member. Each volume is marked with its member, and is deleted only after that one has left.
 */
import { hostOf } from '../certificates/typed-server.ts';
import { type ClusterSize, type Member, type Provider, reasonOf, wantsFewer } from '../scaling/follow-cluster.ts';
import { emptiest, fullest } from '../scaling/places.ts';
import { CommandError } from '../terminal/command-error.ts';
import type { StatefulSet, Volume } from './stateful-set.ts';

/** What a poll has found of one StatefulSet. */
export interface Pods {
  readonly set: string;
  readonly replicas: number;
  /** The numbers of the pods whose volume belongs to a member that has left. */
  readonly left: readonly number[];
}

export type Step =
  | { readonly type: 'start' | 'end'; readonly set: string; readonly replicas: number }
  | { readonly type: 'leave'; readonly member: string };

export class PodProvider implements Provider {
  readonly #sets: readonly StatefulSet[];
  readonly #say: (message: string) => void;
  /** The steps that were due at the last poll, as JSON. */
  #due: readonly string[] = [];

  constructor(sets: readonly StatefulSet[], say: (message: string) => void) {
    this.#sets = sets;
    this.#say = say;
  }

  async follow(size: ClusterSize, leave: (member: string) => Promise<void>): Promise<void> {
    // The manifests of earlier releases give no right to list or mark volumes. Pods still start and end then.
    let problem: Error | undefined;
    const found = await Promise.all(
      this.#sets.map(async (set) => {
        const scale = await set.readScale();
        const volumes = await markVolumes(set, size).catch((error: Error) => void (problem = error));
        return { set, scale, volumes: volumes ?? [], left: (volumes ?? []).filter((each) => hasLeft(set, each, size)) };
      }),
    );
    const steps = nextSteps(
      found.map(({ set, scale, left }) => ({
        set: set.name,
        replicas: scale.replicas,
        left: left.map(({ pod }) => pod),
      })),
      size,
    );
    const before = this.#due;
    this.#due = steps.map((step) => JSON.stringify(step));
    for (const step of steps) {
      if (step.type === 'leave') await leave(step.member);
      const {
        set,
        scale,
        volumes = [],
        left = [],
      } = found.find((each) => 'set' in step && each.set.name === step.set) ?? {};
      if (step.type === 'leave' || set === undefined || scale === undefined) continue;
      // End pods only on the second poll: the node that answered may not have known of a new member yet.
      if (step.type === 'end' && !before.includes(JSON.stringify(step))) continue;
      const own = membersIn(set.name, size);
      for (const volume of volumes.filter(({ pod }) => pod >= scale.replicas && pod < step.replicas && !own.has(pod))) {
        if (left.includes(volume)) await set.removeVolume(volume);
        else
          this.#say(
            `${volume.name} is kept, because no member that has left is known to have used it: if its pod does not join, check the volume and delete it`,
          );
      }
      await set.setReplicas(step.replicas, scale);
      const why =
        step.type === 'end'
          ? 'no member is in the others'
          : own.has(step.replicas - 1)
            ? 'a member has none'
            : reasonOf(size);
      this.#say(`${set.name} is to have ${step.replicas} pods: ${why}`);
    }
    if (problem !== undefined) throw problem;
  }
}

/** @throws CommandError if no member runs in a pod of these StatefulSets */
export function nextSteps(found: readonly Pods[], size: ClusterSize): Step[] {
  const zones = found.map((pods) => zoneOf(pods, size));
  if (zones.every(({ last }) => last === undefined)) {
    const name = found[0]?.set;
    throw new CommandError(`no member has an address like ${name}-0.kv.default.svc`);
  }
  // The pod of a member always runs, even if somebody has set another number.
  const short = zones.filter(({ replicas, needed, last }) => last !== undefined && replicas < needed);
  if (short.length > 0) return short.map(({ set, needed }) => ({ type: 'start', set, replicas: needed }));
  const { members, wanted, decision } = size.scaling;
  if (decision?.acts !== true) return [];
  // While more members are wanted, the pods without a member are starting, unless theirs has left.
  const kept = (zone: Zone): number => (wanted > members ? zone.withoutLeft : zone.needed);
  const spare = zones.filter((zone) => zone.replicas > kept(zone));
  if (spare.length > 0) return spare.map((zone) => ({ type: 'end', set: zone.set, replicas: kept(zone) }));
  const leaver = wantsFewer(size) ? fullest(zones)?.last : undefined;
  if (leaver !== undefined) return [{ type: 'leave', member: leaver.name }];
  const added = new Map<string, number>();
  const starting = zones.reduce((sum, zone) => sum + zone.starting, 0);
  for (let missing = wanted - members - starting; missing > 0; missing -= 1) {
    const { set = '' } =
      emptiest(zones.map((zone) => ({ ...zone, live: zone.live + (added.get(zone.set) ?? 0) }))) ?? {};
    added.set(set, (added.get(set) ?? 0) + 1);
  }
  const grown = zones.filter(({ set }) => added.has(set));
  return grown.map(({ set, replicas }) => ({ type: 'start', set, replicas: replicas + (added.get(set) ?? 0) }));
}

interface Zone extends Pods {
  /** The member with the highest pod. Only this one can leave, because Kubernetes always ends the last pod. */
  readonly last: Member | undefined;
  /** The number of pods up to that of the last member. */
  readonly needed: number;
  /** The number of pods without those at the end whose members have left. */
  readonly withoutLeft: number;
  /** The number of pods that are yet to join. They count as `live`. */
  readonly starting: number;
  readonly live: number;
  readonly down: number;
}

function zoneOf(pods: Pods, size: ClusterSize): Zone {
  const own = membersIn(pods.set, size);
  const highest = Math.max(0, ...own.keys());
  const running = Array.from({ length: pods.replicas }, (_, pod) => pod).filter((pod) => !pods.left.includes(pod));
  const starting = running.filter((pod) => !own.has(pod)).length;
  const alive = [...own.values()].filter(({ state }) => state === 'alive').length;
  const counts = { needed: highest + 1, withoutLeft: Math.max(highest, ...running) + 1, starting };
  return { ...pods, ...counts, last: own.get(highest), live: alive + starting, down: own.size - alive };
}

/** By the number of their pod. */
function membersIn(set: string, { members }: ClusterSize): Map<number, Member> {
  const podForm = new RegExp(`^${set}-(\\d+)(?:\\.|$)`);
  return new Map(
    members.flatMap((member) => {
      const pod = podForm.exec(hostOf(member.address))?.[1];
      return pod === undefined ? [] : [[Number(pod), member] as const];
    }),
  );
}

/** Marks the volume of each member with the cluster, the member and the epoch, and returns all volumes of the set. */
async function markVolumes(set: StatefulSet, size: ClusterSize): Promise<readonly Volume[]> {
  const own = membersIn(set.name, size);
  const volumes = await set.listVolumes();
  for (const volume of volumes) {
    const member = own.get(volume.pod);
    const owner = member && `${clusterOf(size)} ${member.id} `;
    if (owner !== undefined && !volume.mark?.startsWith(owner)) await set.markVolume(volume, `${owner}${size.epoch}`);
  }
  return volumes;
}

/** True if the volume's member is missing from a later topology of the same cluster. */
function hasLeft(set: StatefulSet, { pod, mark = '' }: Volume, size: ClusterSize): boolean {
  const [cluster, member, epoch] = mark.split(' ');
  const isGone = !size.members.some(({ id }) => id === member) && !membersIn(set.name, size).has(pod);
  return cluster === clusterOf(size) && size.epoch > Number(epoch) && isGone;
}

function clusterOf({ clusterId, founding = '' }: ClusterSize): string {
  return `${clusterId}/${founding}`;
}
