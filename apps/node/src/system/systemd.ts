/** Tells systemd that the service has started (sd_notify), and gives each line of output a priority (sd-daemon). */
import { fstatSync } from 'node:fs';

const standardError = 2;
const prefixes = { error: '<3>', warning: '<4>' } as const;

/** Does nothing unless systemd waits for the message. Node has no Unix datagram sockets, so `systemd-notify` sends it. */
export async function notifyStarted(env: NodeJS.ProcessEnv): Promise<void> {
  if (!env['NOTIFY_SOCKET']) return;
  const { execFile } = await import('node:child_process');
  await new Promise<void>((resolve, reject) => {
    execFile('systemd-notify', ['--ready'], { env }, (error: Error | null) => (error ? reject(error) : resolve()));
  });
}

/** Compares device and inode, because children inherit JOURNAL_STREAM even if their output goes elsewhere. */
export function isJournal(descriptor: number): boolean {
  const stream = process.env['JOURNAL_STREAM'];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/** Marks each line as an error if standard error leads to the journal, which removes the marks. */
export function asError(message: string): string {
  return isJournal(standardError) ? message.replaceAll(/^/gm, prefixes.error) : message;
}

/** Marks a line of the log for the journal. It must begin with pino's level. */
export function withPriority(line: string): string {
  const level = Number(/^\{"level":(\d+)/.exec(line)?.[1]);
  if (level >= 50) return `${prefixes.error}${line}`;
  return level >= 40 ? `${prefixes.warning}${line}` : line;
}
