/** The process with the clients and the faults, on a machine of its own: does what it is told, once, and tells what came of it. */
import { allFaults } from './kinds/all-faults.ts';
import { runFaults } from './run-faults.ts';
import type { MachineJob, MachineMessage } from './run-on-machines.ts';

process.once('message', (job: MachineJob) => void run(job));
// With its parent gone there is nobody left to tell.
process.once('disconnect', () => process.exit(1));

async function run({ kinds, ...options }: MachineJob): Promise<void> {
  const faults = allFaults.filter(({ kind }) => kinds.includes(kind));
  const report = await runFaults({ ...options, faults, log: (line) => tell({ line }) });
  tell({ report });
  process.removeAllListeners('disconnect').disconnect?.();
}

function tell(message: MachineMessage): void {
  process.send?.(message);
}
