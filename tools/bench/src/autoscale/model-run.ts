/** Runs a case in virtual time. The autoscaler and the placement of replicas are the real ones. */
import { Autoscaler, type Decision, type MemberLoad } from '@kv/autoscaler';
import { idealCopies } from '@kv/hash-ring';
import { Random } from '../measurement/random.ts';
import { type Case, day, minute } from './cases.ts';
import { copies, diskGb, loopAt, ModelCluster } from './model-cluster.ts';

export interface ModelSetting {
  /** The distinct data. */
  readonly gb: number;
  /** 0 for nodes without racks. */
  readonly zones: number;
  /** Replaces the autoscaler this often, as a new leader does. It gets only the floor. Default: never. */
  readonly leaderSeconds?: number;
}

export interface Outcome {
  /** The time in which requests and moves need more than some node's capacity. */
  readonly overloadMinutes: number;
  readonly afterFirstDay: number;
  /** Servers count from the start of their boot until they have left. */
  readonly meanServers: number;
  readonly maxServers: number;
  readonly movedGb: number;
  readonly joins: number;
  readonly leaves: number;
  readonly cancelledLeaves: number;
  /** How full the fullest disk has been, 0 to 1. */
  readonly maxDisk: number;
}

export interface Moment {
  readonly time: number;
  readonly load: number;
  readonly servers: number;
  readonly isOverloaded: boolean;
  readonly decision: Decision;
}

export const stepSeconds = 10;
/** The load varies by this fraction in each step. */
const noise = 0.05;
/** The operations a second that saturate a node. The autoscaler uses only their ratios. */
const maxOperations = 10_000;
const bounds = { minMembers: 3, maxMembers: 48 };

export function runModel(one: Case, setting: ModelSetting, watch?: (moment: Moment) => void): Outcome {
  const cluster = new ModelCluster(one.nodes ?? 3, setting.zones);
  const random = new Random(0x2545f491);
  const steps = Math.round((one.days * day) / stepSeconds);
  let autoscaler = new Autoscaler(bounds);
  let floor: Decision['floor'];
  let [overloaded, overloadedLater, serverSteps, maxServers, maxDisk] = [0, 0, 0, 0, 0];
  for (let time = 0; time < steps * stepSeconds; time += stepSeconds) {
    cluster.boot(time, one.openZones?.(time));
    const gb = one.gb?.(time) ?? setting.gb;
    const load = one.load(time) * (1 + noise * (random.next() / 2 ** 31 - 1));
    const hotLoad = one.hotLoad?.(time) ?? 0;
    const down = one.isDown?.(time) ? 1 : 0;
    const { nodes } = cluster;
    const liveShare = nodes.reduce((sum, { share }, at) => (at < down ? sum : sum + share), 0);
    const used = nodes.map(({ share }, at) =>
      at < down ? 0 : (load * share) / liveShare + (at < copies ? hotLoad / copies : 0),
    );
    const moving = cluster.isMoving && down === 0 ? cluster.move(stepSeconds, gb, used) : [];
    const loads: MemberLoad[] = [];
    let isOverloaded = false;
    nodes.forEach(({ id, rack, share, isLeaving }, at) => {
      const own = used[at] ?? 0;
      const lacksCpu = own + (moving[at] ?? 0) > 1;
      isOverloaded ||= lacksCpu;
      maxDisk = Math.max(maxDisk, (share * gb) / diskGb);
      if (at < down || (isLeaving && !cluster.isMoving)) return;
      loads.push({
        name: id,
        rack,
        leaving: isLeaving ? 'automatic' : undefined,
        bytes: share * gb * 1e9,
        disk: (share * gb) / diskGb,
        operations: Math.min(1, own) * maxOperations,
        loop: loopAt(own),
        latencyMs: 0,
        overloaded: Number(lacksCpu),
      });
    });
    const servers = nodes.length + cluster.starting.length;
    serverSteps += servers;
    maxServers = Math.max(maxServers, servers);
    if (isOverloaded) overloaded += 1;
    if (isOverloaded && time > day) overloadedLater += 1;

    if (time % (setting.leaderSeconds ?? Number.POSITIVE_INFINITY) === 0) autoscaler = new Autoscaler(bounds);
    const decision = autoscaler.decide({
      nowMs: time * 1000,
      loads,
      down,
      copies,
      idealCopies,
      floor,
      isMoving: cluster.isMoving && down === 0,
      starting: cluster.starting.length,
      hotSpot: hotLoad > 0 ? { name: 'one key', share: hotLoad / (hotLoad + load) } : undefined,
    });
    floor = decision.floor;
    cluster.follow(decision, time, gb);
    watch?.({ time, load: load + hotLoad, servers, isOverloaded, decision });
  }
  return {
    overloadMinutes: (overloaded * stepSeconds) / minute,
    afterFirstDay: (overloadedLater * stepSeconds) / minute,
    meanServers: serverSteps / steps,
    maxServers,
    ...cluster.counts,
    maxDisk,
  };
}
