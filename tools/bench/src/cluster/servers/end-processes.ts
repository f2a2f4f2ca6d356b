/** Ends processes whose data is thrown away. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';

export async function endProcesses(
  processes: readonly ChildProcess[],
  signal: NodeJS.Signals = 'SIGKILL',
): Promise<void> {
  await Promise.all(
    processes.map(async (one) => {
      if (one.pid === undefined || one.exitCode !== null || one.signalCode !== null) return;
      const ended = once(one, 'exit');
      one.kill(signal);
      await ended;
    }),
  );
}
