/** Applies the fault of a run to its bad node. */
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import { processCrash } from '../world/disk/crash.ts';
import type { World } from '../world/world.ts';
import type { Distances } from './distances.ts';
import type { Fault } from './draw.ts';

/** Until V8 has compiled the hot code, a node that has just started needs several times the CPU time. */
const coldStart = { factor: 10, lastsMs: 3000 } as const;

/** Begins the fault now. The node is healthy again after `durationMs` at the latest. */
export function beginFault(
  fault: Fault,
  durationMs: number,
  world: World,
  victim: SimulatedNode,
  distances: Distances,
): void {
  const { scheduler, faults } = world;
  switch (fault.kind) {
    case 'pauses':
      for (let at = 0; at + fault.pauseMs <= durationMs; at += fault.everyMs) {
        scheduler.after(at, () => pause(world, victim, fault.pauseMs));
      }
      return;
    case 'freeze':
      return pause(world, victim, fault.frozenMs);
    case 'restart':
      return restart(world, victim, fault);
    case 'slow-disk':
      faults.fired('disk-slow');
      victim.machine.disk.stalls.begin(fault);
      scheduler.after(durationMs, () => victim.machine.disk.stalls.end(fault));
      return;
    case 'slow-cpu':
      return slowDown(world, victim, fault.factor, durationMs);
    case 'slow-link':
      faults.fired('delay');
      distances.victimDelayMs = fault.oneWayMs;
      scheduler.after(durationMs, () => (distances.victimDelayMs = 0));
  }
}

function pause({ scheduler, faults }: World, { machine }: SimulatedNode, durationMs: number): void {
  faults.fired('pause');
  machine.incarnation?.pause();
  scheduler.after(durationMs, () => machine.incarnation?.resume());
}

function restart(world: World, node: SimulatedNode, { isClean, downMs }: Extract<Fault, { kind: 'restart' }>): void {
  const { scheduler, faults } = world;
  faults.fired(isClean ? 'clean-stop' : 'crash');
  const exit = (): void => {
    node.crash(processCrash);
    scheduler.after(downMs, () => {
      faults.fired('restart');
      slowDown(world, node, coldStart.factor, coldStart.lastsMs);
      node.start();
    });
  };
  if (isClean) void node.close().then(exit);
  else exit();
}

function slowDown({ scheduler, faults }: World, { machine }: SimulatedNode, factor: number, durationMs: number): void {
  const { processor } = machine;
  if (processor === undefined) throw new TypeError(`${machine.name} has no processor`);
  faults.fired('slow-processor');
  processor.slowdown *= factor;
  scheduler.after(durationMs, () => (processor.slowdown /= factor));
}
