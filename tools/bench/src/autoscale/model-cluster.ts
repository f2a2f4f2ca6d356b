/**
 * A cluster with three replicas, reduced to the share of the keys on each node. It follows the autoscaler as `kv scale`
 * does. Scaling is linear, new nodes are warm and disks keep up, so a real cluster does somewhat worse.
 */
import type { Decision } from '@kv/autoscaler';
import { idealCopies } from '@kv/hash-ring';

export const copies = 3;
export const diskGb = 1000;
const bootSeconds = 180;
/** A node refuses a leave that would fill a disk beyond this. */
const maxDiskShare = 0.895;
/** A node that does nothing else sends or receives 550 GB an hour. */
const idleGbPerSecond = 550 / 3600;
const minMoveShare = 0.2;
/** A smaller difference of shares is a rounding error. */
const tiny = 1e-9;

export interface ModelNode {
  readonly id: string;
  readonly weight: number;
  readonly rack?: string;
  /** The fraction of the keys that it holds, and that it will hold after the moves. */
  share: number;
  goal: number;
  isLeaving: boolean;
}

/** How busy the event loop is at this share of a node's capacity. */
export function loopAt(used: number): number {
  return 1 - Math.exp(-3 * Math.min(1, used));
}

export class ModelCluster {
  nodes: ModelNode[] = [];
  /** When each starting server will join. */
  readonly starting: number[] = [];
  isMoving = false;
  readonly counts = { movedGb: 0, joins: 0, leaves: 0, cancelledLeaves: 0 };
  readonly #zones: readonly (string | undefined)[];
  #made = 0;

  /** @param zones 0 for nodes without racks */
  constructor(nodes: number, zones: number) {
    this.#zones = zones === 0 ? [undefined] : Array.from({ length: zones }, (_, at) => `zone-${at + 1}`);
    while (this.nodes.length < nodes) this.#add();
    for (const node of this.nodes) node.share = node.goal;
    this.isMoving = false;
  }

  /** Lets the servers join that have booted, each in the smallest of the first `openZones` zones. */
  boot(time: number, openZones: number = this.#zones.length): void {
    while (openZones > 0 && (this.starting[0] ?? Number.POSITIVE_INFINITY) <= time) {
      this.starting.shift();
      this.#add(this.#zones.slice(0, openZones));
    }
  }

  /**
   * Moves replicas for this time, at the pace of the slowest node. Returns the share of each node's capacity that this takes.
   * @param used the share of each node's capacity that requests take
   */
  move(seconds: number, gb: number, used: readonly number[]): number[] {
    const work = this.nodes.map(({ goal, share }) => (Math.abs(goal - share) * gb) / idleGbPerSecond / seconds);
    const allowed = used.map((each) => Math.max(minMoveShare, (1 - loopAt(each)) ** 2));
    const progress = Math.min(1, ...work.map((each, at) => (allowed[at] ?? 0) / each));
    for (const node of this.nodes) {
      const gained = (node.goal - node.share) * progress;
      node.share += gained;
      this.counts.movedGb += Math.max(0, gained) * gb;
    }
    this.isMoving = progress < 1;
    this.nodes = this.nodes.filter(({ isLeaving, share }) => !isLeaving || share > tiny);
    return work.map((each) => each * progress);
  }

  follow({ members, cancelLeaves = [] }: Decision, time: number, gb: number): void {
    for (const node of this.nodes) {
      if (!cancelLeaves.includes(node.id)) continue;
      node.isLeaving = false;
      this.counts.cancelledLeaves += 1;
      this.#place();
    }
    const planned = this.#staying().length + this.starting.length;
    for (let count = planned; count < members; count += 1) {
      this.starting.push(time + bootSeconds);
      this.counts.joins += 1;
    }
    if (members >= planned) return;
    if (this.starting.length === 0) this.#leave(gb);
    else this.counts.joins -= this.starting.splice(members - planned).length;
  }

  #add(zones = this.#zones): void {
    const rack = this.#zonesBySize().find((zone) => zones.includes(zone));
    this.#made += 1;
    const server = { id: `node-${this.#made}`, weight: 1, ...(rack !== undefined && { rack }) };
    this.nodes.push({ ...server, share: 0, goal: 0, isLeaving: false });
    this.#place();
  }

  #leave(gb: number): void {
    const zone = this.#zonesBySize().at(-1);
    const leaver = this.#staying().findLast(({ rack }) => rack === zone);
    const others = this.#staying().filter((node) => node !== leaver);
    if (leaver === undefined || Math.max(...idealCopies(others, 1, copies).values()) * gb > maxDiskShare * diskGb)
      return;
    leaver.isLeaving = true;
    this.counts.leaves += 1;
    this.#place();
  }

  #place(): void {
    const partitions = 65_536;
    const held = idealCopies(this.#staying(), partitions, copies);
    for (const node of this.nodes) node.goal = (held.get(node.id) ?? 0) / partitions;
    this.isMoving = true;
  }

  #staying(): ModelNode[] {
    return this.nodes.filter(({ isLeaving }) => !isLeaving);
  }

  #zonesBySize(): (string | undefined)[] {
    const sizeOf = (zone: string | undefined): number => this.#staying().filter(({ rack }) => rack === zone).length;
    return this.#zones.toSorted((a, b) => sizeOf(a) - sizeOf(b));
  }
}
