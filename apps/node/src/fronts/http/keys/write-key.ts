/** Runs the put or delete of one key, for a single request or within a batch. */
import {
  type Caller,
  type Entrance,
  type GetResult,
  type KeyWrite,
  type KeyWriteResult,
  RequestError,
} from '@kv/cluster-node';
import { type NameOf, outcomeHeaders, readFailure, writtenHeaders } from './key-answers.ts';

/** Returns the headers of the answer. @throws Problem, RequestError unless the write succeeded */
export async function writeKey(
  entrance: Entrance,
  caller: Caller | undefined,
  write: KeyWrite,
  nameOf: NameOf,
): Promise<Record<string, string>> {
  try {
    const written = await new Promise<KeyWriteResult>((resolve, reject) =>
      entrance.write(caller, write, resolve, reject),
    );
    return writtenHeaders(written, write.to.type, nameOf);
  } catch (error) {
    if (!hasCode(error, 'INVALID_CONTEXT') || write.request.context !== undefined) throw error;
    // A delete in a keyspace with siblings needs a context, but a key that was never written has no context. So the delete succeeds if the
    // key is absent.
    const { keyspace, key, level, timeoutMs, traceparent, tenant } = write.request;
    const read = await new Promise<GetResult>((resolve, reject) =>
      entrance.get(caller, { keyspace, key, level, timeoutMs, traceparent, tenant }, resolve, reject),
    ).catch((refusal: unknown) => {
      throw hasCode(refusal, 'FORBIDDEN') ? error : refusal;
    });
    if (read.outcome === 'found' || read.outcome === 'siblings') throw error;
    if (read.outcome !== 'absent') throw readFailure(read.outcome, read.receipt, nameOf);
    return { ...outcomeHeaders('applied', read.receipt, nameOf), 'kv-siblings': '0' };
  }
}

function hasCode(error: unknown, code: RequestError['code']): boolean {
  return error instanceof RequestError && error.code === code;
}
