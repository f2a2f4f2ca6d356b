/**
 * Starts and ends the pods of StatefulSets, one for each zone, until there are as many members as the cluster wants. A
 * pod ends only when it has no member. Each volume is marked with its member, and is deleted only after that one has left.
 */
import { hostOf } from '../certificates/typed-server.ts';
import { type ClusterSize, type Member, type Provider, reasonOf, wantsFewer } from '../scaling/follow-cluster.ts';
import { emptiest, fullest } from '../scaling/places.ts';
import { CommandError } from '../terminal/command-error.ts';
import type { Scale, StatefulSet, Volume } from './stateful-set.ts';

/** The state of one StatefulSet at the last poll. */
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
    const found = await Promise.all(this.#sets.map((set) => readPods(set, size)));
    const steps = nextSteps(found, size);
    const before = this.#due;
    this.#due = steps.map((step) => JSON.stringify(step));
    for (const step of steps) {
      if (step.type === 'leave') await leave(step.member);
      // End pods only on the second poll: the node that answered may not have known of a new member yet.
      else if (step.type === 'start' || before.includes(JSON.stringify(step))) {
        for (const pods of found) if (pods.set === step.set) await this.#resize(pods, step.replicas, size);
      }
    }
    const problem = found.find((pods) => pods.problem !== undefined)?.problem;
    if (problem !== undefined) throw problem;
  }

  async #resize({ api, scale, volumes, left }: FoundPods, replicas: number, size: ClusterSize): Promise<void> {
    const own = membersIn(api.name, size);
    const reused = volumes.filter(({ pod }) => pod >= scale.replicas && pod < replicas && !own.has(pod));
    for (const volume of reused) {
      const advice = 'if its pod does not join, check the volume and delete it';
      if (left.includes(volume.pod)) await api.removeVolume(volume);
      else this.#say(`${volume.name} is kept, because its node is not known to have left: ${advice}`);
    }
    await api.setReplicas(replicas, scale);
    const whyMore = own.has(replicas - 1) ? 'a node has none' : reasonOf(size);
    const why = replicas < scale.replicas ? 'no node is in the others' : whyMore;
    this.#say(`${api.name} is to have ${replicas} pods: ${why}`);
  }
}

interface FoundPods extends Pods {
  readonly api: StatefulSet;
  readonly scale: Scale;
  readonly volumes: readonly Volume[];
  /** Why the volumes are unknown. Pods still start and end, because the manifests of earlier releases give no right to list volumes. */
  readonly problem: Error | undefined;
}

async function readPods(api: StatefulSet, size: ClusterSize): Promise<FoundPods> {
  const scale = await api.readScale();
  const marked = await markVolumes(api, size).catch((error: Error) => error);
  const [volumes, problem] = marked instanceof Error ? [[], marked] : [marked, undefined];
  const left = volumes.filter((volume) => hasLeft(api, volume, size)).map(({ pod }) => pod);
  return { set: api.name, replicas: scale.replicas, left, api, scale, volumes, problem };
}

/** @throws CommandError if no member runs in a pod of these StatefulSets */
export function nextSteps(found: readonly Pods[], size: ClusterSize): Step[] {
  const zones = found.map((pods) => zoneOf(pods, size));
  if (zones.every(({ last }) => last === undefined)) {
    const name = found[0]?.set;
    throw new CommandError(`no node has an address like ${name}-0.kv.default.svc`);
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
