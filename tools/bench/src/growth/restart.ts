/** Restarts a node, and measures how long it takes to catch up and how much it reads for that. */
import { setTimeout } from 'node:timers/promises';
import { askNode, type LocalNode } from '@kv/local-cluster';
import { countReads, type SlowDisk } from '../measurement/slow-disk.ts';

/** `clean`: the node stops on `SIGTERM`. `crash`: it gets `SIGKILL`. */
export const restartKinds = ['clean', 'crash'] as const;

export type RestartKind = (typeof restartKinds)[number];

/** Times count from the start of the new process. */
export interface Restart {
  readonly kind: RestartKind;
  /** Until the node serves requests. */
  readonly servingSeconds: number;
  /** Until it has compared each of its ranges with every other owner. */
  readonly caughtUpSeconds: number;
  /** Bytes that it read from its disk until it was caught up. */
  readonly readBytes: number;
}

interface Status {
  readonly ready: boolean;
  readonly caughtUp: boolean;
}

const stopWithinMs = 5 * 60_000;
const pollMs = 100;

/** @param disk the disk of this node alone */
export async function restartNode(
  node: LocalNode,
  disk: SlowDisk,
  kind: RestartKind,
  signal: AbortSignal,
): Promise<Restart> {
  if (kind === 'crash') node.kill('SIGKILL');
  await node.stop(stopWithinMs);
  const before = countReads(disk);
  const started = performance.now();
  const secondsUntil = async (state: keyof Status): Promise<number> => {
    while ((await askNode<Status>(node.address, '/v1/cluster/status'))?.[state] !== true) {
      if (!node.running) throw new Error(`${node.name} ended after its restart`);
      await setTimeout(pollMs, undefined, { signal });
    }
    return (performance.now() - started) / 1000;
  };
  await node.start();
  const servingSeconds = await secondsUntil('ready');
  const caughtUpSeconds = await secondsUntil('caughtUp');
  return { kind, servingSeconds, caughtUpSeconds, readBytes: countReads(disk).bytes - before.bytes };
}
