/** `kv erase`: erases deleted values, and the index keys of deleted records, from the files of all nodes now. */
import { setTimeout as pause } from 'node:timers/promises';
import { type ErasureStatus, eraseValues } from '@kv/admin-client';
import { askMember } from '../admin/ask.ts';
import { describeErasure, describeErasureWait, describeIndexKeys, formatMoment } from '../admin/describe-erasure.ts';
import { type Endpoint, findEndpoint } from '../admin/endpoint.ts';
import { findNode } from '../admin/find-node.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { CommandError } from '../terminal/command-error.ts';
import { type Progress, withProgress } from '../terminal/progress.ts';
import { warn } from '../terminal/say.ts';
import { describeBytes, readDuration } from '../terminal/units.ts';

interface Options {
  readonly ca?: string;
  readonly timeout: string;
  readonly 'values-only': boolean;
  readonly 'drop-kept-logs': boolean;
}

/** A timer cannot wait for longer than 24 days. */
const maxPauseMs = 86_400_000;

export async function run({ options, kv }: Invocation<Options>): Promise<Report> {
  let status = await runPass(options, kv);
  let bytesWritten = status.bytesWritten ?? 0;
  if (!options['values-only']) {
    // Wait only for the keys of the first pass. Later passes also find newly deleted keys, which a busy cluster always has.
    const upToMs = status.indexKeys?.left?.newestMs ?? 0;
    const firstMomentMs = status.erasedUpToMs;
    for (let left; (left = status.indexKeys?.left) !== undefined && left.oldestMs <= upToMs;) {
      const stays = `the index keys of deleted records stay until they are purged: waiting until ${formatMoment(left.purgedByMs)}`;
      warn(`deleted values are erased, but ${stays}. ${kv} erase --values-only does not wait`);
      // Use the nodes' clock, because the clock of this machine may differ.
      let waitMs = left.purgedByMs - Math.max(status.erasedUpToMs ?? 0, left.newestMs);
      for (; waitMs > 0; waitMs -= maxPauseMs) await pause(Math.min(waitMs, maxPauseMs));
      status = await runPass(options, kv);
      bytesWritten += status.bytesWritten ?? 0;
    }
    if (status.indexKeys === undefined) {
      const found = 'deleted values are erased, but a node runs a release that keeps the index keys of deleted records';
      throw new CommandError(`${found}: upgrade the nodes first`, 'MEMBERS_TOO_OLD');
    }
    // Use the time of the first pass. The nodes report an earlier time, because they do not know that the keys left by that
    // pass are gone.
    if (status.indexKeys.left !== undefined)
      status = { ...status, indexKeys: { ...status.indexKeys, erasedUpToMs: firstMomentMs } };
  }
  const { erasedUpToMs, indexKeys } = status;
  const [moment] =
    erasedUpToMs === undefined ? ['deleted values are erased'] : describeErasure({ ...status, pass: undefined });
  return {
    text: [`${moment}: the nodes wrote ${describeBytes(bytesWritten)}`, ...describeIndexKeys(indexKeys)].join('\n'),
    json: { erasedUpToMs, indexKeys, bytesWritten },
  };
}

/**
 * Runs one erasure pass. It looks up the nodes each time, because the nodes and the token may change between passes.
 * @throws CommandError
 */
async function runPass(options: Options, kv: string): Promise<ErasureStatus> {
  const timeoutMs = readDuration('timeout', options.timeout);
  const endpoint = findEndpoint(options.ca);
  const { address, credentials, members } = await findNode(endpoint, kv);
  const addresses = [...new Set([address, ...endpoint.addresses, ...members.map((member) => member.address)])];
  const dropped = new Set<string>();
  const result = await withProgress((show) => {
    const onProgress = async (status: ErasureStatus): Promise<void> => {
      show(progressOf(status));
      if (options['drop-kept-logs']) await dropKeptLogs(endpoint, members, status, dropped);
    };
    return eraseValues(addresses, { credentials, timeoutMs, onProgress });
  }).catch((error: Error & { readonly code?: string }) => {
    throw new CommandError(error.message, error.code);
  });
  const { heldBy, waitingFor, isComplete } = result;
  if (isComplete) return result;
  const waits = heldBy.length > 0 ? heldBy : waitingFor;
  const because = waits.map(describeErasureWait).join('; ') || 'the pass makes no progress';
  const message = `some files may still hold deleted values. ${because}. The nodes keep trying, and ${kv} erase resumes`;
  throw new CommandError(message, 'ERASURE_INCOMPLETE', { details: { heldBy: waits } });
}

/** Drops the kept logs that block the pass. The log of a running `kv backup --follow` only delays the pass, so it stays. */
async function dropKeptLogs(
  endpoint: Endpoint,
  members: readonly { readonly name: string; readonly address: string }[],
  { heldBy }: ErasureStatus,
  dropped: Set<string>,
): Promise<void> {
  for (const { member, reason, message } of heldBy) {
    const id = reason === 'kept-log' ? /^kept\/(\S+)/.exec(message)?.[1] : undefined;
    const address = members.find(({ name }) => name === member)?.address;
    if (id === undefined || address === undefined || dropped.has(`${member} ${id}`)) continue;
    await askMember(endpoint, address, { method: 'DELETE', path: `/v1/backups/${id}/log` });
    dropped.add(`${member} ${id}`);
    warn(`${member} has dropped the log of backup ${id}`);
  }
}

function progressOf({ pass, heldBy, waitingFor }: ErasureStatus): Progress {
  const [wait] = [...heldBy, ...waitingFor];
  const waiting = wait && `waiting for ${describeErasureWait(wait)}`;
  if (pass?.step !== 'rewrite') return { text: waiting ?? 'making sure that all replicas have the deletions' };
  return { text: waiting ?? `rewriting files: ${describeBytes(pass.bytesWritten)} written`, fraction: pass.share };
}
