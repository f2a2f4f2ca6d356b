/** Causes the faults of the scenario `links`. */
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import { processCrash } from '../world/disk/crash.ts';
import type { FaultKind } from '../world/kernel/fault-log.ts';
import { Bottleneck } from '../world/network/bottleneck.ts';
import type { LinkFault } from './draw.ts';
import type { LinkParts } from './link-parts.ts';

const slowBytesPerSecond = 50_000;

/** Returns the function that ends the fault. */
export function beginFault({ nodes, random, tcp, world }: LinkParts, { kind, pairs }: LinkFault): () => void {
  const ends = pairs.map((pair) => pair.map((at) => nodes[at]?.config.address) as [string, string]);
  const paths = ends.map(([from, to]) => tcp.path(from, to));
  const first = nodes[pairs[0]?.[0] ?? 0] as SimulatedNode;
  const cut = (as: FaultKind | undefined): void => paths.forEach((path) => (path.cut = as));
  switch (kind) {
    case 'forget-one':
    case 'forget-all':
      for (const each of tcp.connections)
        each.isForgotten ||= ends.some(([from, to]) => each.from === from && each.to === to);
      return () => undefined;
    case 'one-way':
    case 'pairs':
      cut(kind === 'pairs' ? 'partition' : 'one-way-cut');
      return () => cut(undefined);
    case 'large-frames':
      for (const path of paths) path.maxBytes = 1400;
      return () => paths.forEach((path) => Object.assign(path, { maxBytes: Infinity, droppedLargeAt: undefined }));
    case 'flap': {
      let isOver = false;
      const flap = (isCut: boolean): void => {
        cut(isCut && !isOver ? 'flap' : undefined);
        if (!isOver) world.scheduler.after(random.logBetween(500, 12_000), () => isOver || flap(!isCut));
      };
      flap(true);
      return () => {
        isOver = true;
        cut(undefined);
      };
    }
    case 'slow': {
      const lines = [0, 1].map(() => new Bottleneck(world.scheduler, ({ length }) => length));
      for (const line of lines) line.bytesPerSecond = slowBytesPerSecond;
      pairs.forEach(([from, to], at) => Object.assign(paths[at] ?? {}, { line: lines[Number(from < to)] }));
      world.faults.fired('delay');
      return () => {
        for (const line of lines) line.bytesPerSecond = Infinity;
        for (const path of paths) path.line = undefined;
      };
    }
    case 'pause':
      world.faults.fired('pause');
      first.machine.incarnation?.pause();
      world.scheduler.after(random.logBetween(1000, 30_000), () => first.machine.incarnation?.resume());
      return () => undefined;
    case 'restart':
      world.faults.fired('crash');
      first.crash(processCrash);
      world.scheduler.after(random.logBetween(500, 30_000), () => first.start());
      return () => undefined;
  }
}
