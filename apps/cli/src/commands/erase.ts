/** `kv erase`: erases deleted values from the files of all nodes now. */
import { describeErasure, describeErasureWait, type ErasureStatus, eraseValues } from '@kv/admin-client';
import { findEndpoint } from '../admin/endpoint.ts';
import { findNode } from '../admin/find-node.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { CommandError } from '../terminal/command-error.ts';
import { type Progress, withProgress } from '../terminal/progress.ts';
import { describeBytes, readDuration } from '../terminal/units.ts';

interface Options {
  readonly ca?: string;
  readonly timeout: string;
}

export async function run({ options: { ca, timeout }, kv }: Invocation<Options>): Promise<Report> {
  const timeoutMs = readDuration('timeout', timeout);
  const endpoint = findEndpoint(ca);
  const { address, credentials, members } = await findNode(endpoint, kv);
  const addresses = [...new Set([address, ...endpoint.addresses, ...members.map((member) => member.address)])];
  const result = await withProgress((show) =>
    eraseValues(addresses, { credentials, timeoutMs, onProgress: (status) => show(progressOf(status)) }),
  ).catch((error: Error & { readonly code?: string }) => {
    throw new CommandError(error.message, error.code);
  });
  const { erasedUpToMs, bytesWritten = 0, heldBy, waitingFor, isComplete } = result;
  if (isComplete) {
    const [moment] = describeErasure({ ...result, pass: undefined, heldBy: [] });
    return { text: `${moment}: the nodes wrote ${describeBytes(bytesWritten)}`, json: { erasedUpToMs, bytesWritten } };
  }
  const waits = heldBy.length > 0 ? heldBy : waitingFor;
  const because = waits.map(describeErasureWait).join('; ') || 'the pass makes no progress';
  const message = `some files may still hold deleted values. ${because}. The nodes keep trying, and ${kv} erase resumes`;
  throw new CommandError(message, 'ERASURE_INCOMPLETE', { details: { heldBy: waits } });
}

function progressOf({ pass, heldBy, waitingFor }: ErasureStatus): Progress {
  const [wait] = [...heldBy, ...waitingFor];
  const waiting = wait && `waiting for ${describeErasureWait(wait)}`;
  if (pass?.step !== 'rewrite') return { text: waiting ?? 'making sure that all replicas have the deletions' };
  return { text: waiting ?? `rewriting files: ${describeBytes(pass.bytesWritten)} written`, fraction: pass.share };
}
