/** The acknowledged writes of a run, and the truth about them in the nodes' storage. Each key is written once. */
import type { Topology } from '@kv/cluster-node';
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import { totalPowerLoss } from '../world/disk/crash.ts';
import { keyspaceIds } from './outage-draw.ts';

export interface Written {
  readonly keyspace: 'local' | 'chosen';
  readonly key: string;
  /** In virtual milliseconds. */
  readonly acknowledgedAt: number;
}

const encoder = new TextEncoder();

export class WrittenKeys {
  /** In the order of their acknowledgements. */
  readonly all: Written[] = [];
  /** The keys that each node held when it last went down. */
  readonly #heldAtCrash = new Map<SimulatedNode, ReadonlySet<string>>();
  readonly #begun: Pick<Written, 'keyspace' | 'key'>[] = [];

  begin(write: Pick<Written, 'keyspace' | 'key'>): void {
    this.#begun.push(write);
  }

  /** Cuts the node's power. Nothing can read its storage afterwards, so this notes what it holds. */
  crash(node: SimulatedNode): void {
    const held = this.#begun.filter((write) => this.isHeld(write, node));
    this.#heldAtCrash.set(node, new Set(held.map(({ key }) => key)));
    node.crash(totalPowerLoss);
  }

  isHeld({ keyspace, key }: Pick<Written, 'keyspace' | 'key'>, node: SimulatedNode): boolean {
    if (node.node === undefined) return this.#heldAtCrash.get(node)?.has(key) === true;
    return node.stores(keyspaceIds[keyspace], encoder.encode(key));
  }

  /** The writes that were acknowledged in this time. */
  between(from: number, to: number): Written[] {
    return this.all.filter(({ acknowledgedAt }) => from <= acknowledgedAt && acknowledgedAt < to);
  }

  /** Those of the writes that the node owns in this topology, and does not hold. */
  missedBy(node: SimulatedNode, topology: Topology, writes: readonly Written[]): Written[] {
    return writes.filter((write) => {
      const keyspace = topology.keyspace(write.keyspace);
      const owners = keyspace && topology.owners(keyspace, topology.partitionOf(encoder.encode(write.key)));
      return owners?.includes(node.config.nodeId) === true && !this.isHeld(write, node);
    });
  }
}

export function describeWrites(writes: readonly Written[]): string {
  const [first] = writes;
  return `${writes.length} acknowledged writes, such as ${first?.key} of ${first?.acknowledgedAt.toFixed(0)} ms`;
}
