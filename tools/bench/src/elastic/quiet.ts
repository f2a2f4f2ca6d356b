/** Tells from their CPU time when nodes have finished their flushes and compactions. */
import { setTimeout as delay } from 'node:timers/promises';
import type { LocalNode } from '@kv/local-cluster';
import { sumProcessorTimeUs } from '../measurement/process-io.ts';

/** Nodes are quiet when each uses less than this share of a processor on average. An idle node needs about a third of that. */
const quietShare = 0.08;
/** Longer than a storage engine waits before it compacts in idle time. */
const quietSeconds = 7;

/** Resolves to the share of a processor that the quiet nodes use together. */
export async function untilQuiet(nodes: readonly LocalNode[], signal: AbortSignal): Promise<number> {
  for (;;) {
    const before = processorSeconds(nodes);
    await delay(quietSeconds * 1000, undefined, { signal });
    const share = (processorSeconds(nodes) - before) / quietSeconds;
    if (share < quietShare * nodes.length) return share;
  }
}

export function processorSeconds(nodes: readonly LocalNode[]): number {
  const us = sumProcessorTimeUs(nodes.map(({ pid }) => pid));
  if (us === undefined) throw new Error('the CPU time of a node cannot be read: it has ended, or this is not Linux');
  return us / 1e6;
}
