/** Runs `kv backup --follow` for a test. If the command exits, a test that waits for it fails at once, with what it printed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

export interface BackupFollower extends AsyncDisposable {
  /** Waits until the log of the newest backup reaches this moment. @returns the name of that backup */
  copiedUntil(moment: Date): Promise<string>;
  /** @returns the exit code */
  stop(): Promise<number | null>;
}

/** Resolves when the command has made its first backup. @param command the script of `kv`, of any release */
export async function followBackup(
  command: string,
  target: string,
  env: NodeJS.ProcessEnv,
  options: readonly string[] = [],
): Promise<BackupFollower> {
  const child = spawn(process.execPath, [command, 'backup', '--to', target, '--follow', ...options], { env });
  let errors = '';
  child.stderr.on('data', (part) => (errors += String(part))).pipe(process.stderr);
  const closed = once(child, 'close');
  const exited = closed.then(([code, signal]) => {
    throw new Error(`kv backup --follow ended with ${String(code ?? signal)}: ${errors}`);
  });
  const whileRunning = (wait: Promise<unknown>): Promise<unknown> => Promise.race([exited, wait]);
  const stop = async (): Promise<number | null> => {
    child.kill();
    await closed;
    return child.exitCode;
  };
  const copiedUntil = async (moment: Date): Promise<string> => {
    for (;;) {
      await whileRunning(sleep(200));
      const name = (await readdir(join(target, 'logs')).catch(() => [])).sort().at(-1) ?? '';
      const index = await readFile(join(target, 'logs', name, 'until'), 'utf8').catch(() => '{}');
      if (new Date((JSON.parse(index) as { until?: string }).until ?? 0) > moment) return name;
    }
  };
  await whileRunning(once(child.stdout, 'data'));
  return { copiedUntil, stop, [Symbol.asyncDispose]: async () => void (await stop()) };
}
