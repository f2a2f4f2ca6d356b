import { ReplyError } from '../protocol/reply.ts';
import type { Host } from '../store/host.ts';
import type { Job } from './command.ts';

/**
 * Returns the reply for a command that has thrown. An unexpected error goes to the host, and fails only this command.
 * @param started the command's job, if it has started and so may have written
 */
export function failureReply(error: unknown, host: Host, started?: Job): ReplyError {
  if (error instanceof ReplyError) return error;
  if (host.onError !== undefined) host.onError(error);
  else process.emitWarning(error instanceof Error ? error : String(error));
  const message = 'the command failed on this server; its log says why';
  if (started === undefined || !mayWrite(started)) return new ReplyError(message);
  return new ReplyError(`the write may have been made: ${message}`, 'UNKNOWN');
}

/** `FLUSHDB` is a scan that deletes. */
function mayWrite({ demand, needs }: Job): boolean {
  return demand.kind === 'write' || needs.some(({ rights }) => rights.includes('delete'));
}
