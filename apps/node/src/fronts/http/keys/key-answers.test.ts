import type { PutResult } from '@kv/cluster-node';
import { noRepairs } from '@kv/quorum';
import { describe, expect, it } from 'vitest';
import { changeHeaders, writeHeaders } from './key-answers.ts';

const version = { ms: 1, counter: 0, actor: 'ab'.repeat(16) };
const winner = { ...version, ms: 2 };
const receipt = { mode: 'strict', epoch: 1, needed: 1, got: 1, replicas: [], repairs: noRepairs } as const;

function headersOf(result: Partial<PutResult>, to: 'put' | 'delete' = 'put'): Record<string, string> {
  return writeHeaders({ outcome: 'applied', version, certain: true, receipt, ...result }, to, (id) => id);
}

it.each([
  ['unavailable', 'busy', 'BUSY'],
  ['unknown', 'busy', 'CHANGE_UNKNOWN'],
  ['unknown', 'forgotten', 'OPERATION_FORGOTTEN'],
] as const)('a change that ends as %s (%s) is answered with %s', (outcome, reason, code) => {
  const change = (): unknown => changeHeaders({ outcome, reason, receipt }, 'put', (id) => id);
  expect(change).toThrow(expect.objectContaining({ code }));
});

it.each([
  [1, 'the change waited for its turn behind other changes of the key: the deadline passed'],
  [0, "needed 1 of the key's owners to agree, got 0"],
])('changeHeaders blames the owners for a failure only if too few owners have answered (%i)', (got, message) => {
  const failure = { outcome: 'unavailable', reason: 'deadline', receipt: { ...receipt, got } } as const;
  expect(() => changeHeaders(failure, 'put', (id) => id)).toThrow(message);
});

describe('the ETag of a write', () => {
  it('is the version of the write, unless the key has other siblings or the write deletes siblings', () => {
    const { etag, 'kv-version': written } = headersOf({});
    expect(etag).toBe(`"${written}"`);
    expect(headersOf({ siblings: 1 })['etag']).toBe(etag);
    expect(headersOf({ siblings: 2 })).not.toHaveProperty('etag');
    expect(headersOf({ siblings: 1 }, 'delete')).not.toHaveProperty('etag');
  });

  it('is absent for a superseded write, and KV-Winner names the winning version', () => {
    const { 'kv-version': won } = headersOf({ version: winner });
    const headers = headersOf({ outcome: 'superseded', winner });
    expect(headers).toMatchObject({ 'kv-outcome': 'superseded', 'kv-winner': won });
    expect(headers).not.toHaveProperty('etag');
  });
});
