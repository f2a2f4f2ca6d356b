/** The metrics of the folders that this node has of members that healing removed. */
import type { NodeStatus } from '@kv/cluster-node';
import { Gauge, type Registry } from 'prom-client';

/** Returns the function that sets the metrics. */
export function addHandBackMetrics(registry: Registry): (status: NodeStatus) => void {
  const registers = [registry];
  const folders = new Gauge({
    name: 'kv_hand_back_folders',
    help: 'Folders of removed members on this node, by the state of their hand-back.',
    labelNames: ['state'],
    registers,
  });
  const unmerged = new Gauge({
    name: 'kv_hand_back_unmerged_keys',
    help: 'Keys in these folders that the cluster no longer accepts.',
    registers,
  });
  return ({ name, handBacks = [] }) => {
    const own = handBacks.filter(({ member }) => member === name);
    for (const state of ['running', 'complete', 'incomplete']) {
      folders.set({ state }, own.filter((each) => each.state === state).length);
    }
    unmerged.set(own.reduce((sum, each) => sum + each.unmerged, 0));
  };
}
