/** Lets a command clean up when it is ended by Ctrl-C or by a supervisor. */
import { withoutEcho } from '@kv/node/system';
import { CommandError } from './command-error.ts';

/** A second request to stop ends the process at once. */
export async function untilStopped<Result>(
  work: (stopped: AbortSignal) => Promise<Result>,
  signals: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM'],
): Promise<Result> {
  const stop = new AbortController();
  const request = withoutEcho(() => {
    if (stop.signal.aborted) process.exit(1);
    stop.abort(new CommandError('stopped', 'STOPPED'));
  });
  const abort = (signal: NodeJS.Signals): void => {
    if (signal === 'SIGINT') endByInterrupt();
    request();
  };
  for (const signal of signals) process.on(signal, abort);
  try {
    return await work(stop.signal);
  } finally {
    for (const signal of signals) process.off(signal, abort);
  }
}

/**
 * Makes a failed command end by SIGINT, once it has cleaned up. A shell ends its loop or script only then: it takes an exit code to mean
 * that the program has dealt with Ctrl-C, as `kv watch` does.
 */
export function endByInterrupt(): void {
  // It must be the last listener, because none runs after it.
  process.off('exit', raiseInterrupt).on('exit', raiseInterrupt);
}

function raiseInterrupt(exitCode: number): void {
  if (exitCode !== 0) process.removeAllListeners('SIGINT').kill(process.pid, 'SIGINT');
}
