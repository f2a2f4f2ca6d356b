/** Describes a request that was refused before any handler saw it, for the metrics and the list of slow requests. */
import type { RefusedRequest } from '../../base/count-requests.ts';
import type { Work } from './work-queue.ts';

/** The fields in which a write has its value. */
interface Written {
  readonly value?: Uint8Array | undefined;
  readonly content?: Written | undefined;
  readonly to?: Written & { readonly type: string };
}

/** The fields in which messages and requests have their keys and values. */
interface Subject extends Written {
  readonly key?: Uint8Array;
  readonly prefix?: Uint8Array;
  readonly keys?: readonly Uint8Array[];
  readonly parts?: readonly (Written & { readonly key: Uint8Array })[];
  readonly records?: Subject['parts'];
  readonly changes?: readonly Written[];
}

/** @param request a client's message, or a request to the entrance */
export function describeRefused(request: object, work: Work, keyspaceId: number): RefusedRequest {
  const subject: Subject = request;
  const { key, prefix, keys, records, parts = records, changes } = subject;
  const writes = parts ?? changes ?? [subject];
  return {
    operation: operationOf(work),
    keyspaceId,
    key: key ?? prefix ?? keys?.[0] ?? parts?.[0]?.key ?? new Uint8Array(0),
    valueBytes: writes.reduce((sum, write) => sum + ((write.to ?? write.content ?? write).value?.length ?? 0), 0),
  };
}

function operationOf({ lane, keys, isOneRound, isWrite }: Work): RefusedRequest['operation'] {
  if (lane === 'scan') return 'scan';
  if (lane === 'write') return isOneRound === true ? 'write' : 'change';
  if (isOneRound === true && isWrite === true) return 'write';
  return keys === undefined ? 'read' : 'change';
}
