/** Joins the writes of a page of a restore, which gets one answer for all its records. */
import type { RequestError } from '../../base/errors.ts';
import type { PutResult } from '../../base/requests.ts';
import { unknownIfRejected } from './plain-write.ts';

/** Joins the callbacks of several writes. It calls `done` with the worst result of all, or `refused` with the first error. */
export function allEnded(
  count: number,
  done: (result: PutResult) => void,
  refused: (error: RequestError) => void,
): { readonly done: (result: PutResult) => void; readonly refused: (error: RequestError) => void } {
  const results: PutResult[] = [];
  let isRefused = false;
  return {
    done(result) {
      if (results.push(result) < count || isRefused) return;
      const failed = results.find(({ outcome }) => outcome === 'unknown' || outcome === 'rejected');
      if (failed === undefined) done(result);
      else done(results.every(({ outcome }) => outcome === 'rejected') ? failed : unknownIfRejected(failed));
    },
    refused(error) {
      if (!isRefused) refused(error);
      isRefused = true;
    },
  };
}
