import { Readable } from 'node:stream';
import { type ClusterNode, RequestError } from '@kv/cluster-node';
import type { TopologyState } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { createHttpApp } from '../app.ts';

type Change = Parameters<ClusterNode['changeMembers']>[0];

let address: string;
let changes: Change[];
/** The fake member answers every change with this. */
let result: unknown;
beforeEach(() => {
  changes = [];
  result = { outcome: 'unavailable' };
});

const state = (): Partial<TopologyState> => ({
  members: [{ id: 'node-1', name: 'node-1', address, weight: 2 }],
  voters: ['node-1'],
});
const member = {
  get topology() {
    return { state: state() };
  },
  status: state,
  changeMembers: (change: Change, _timeoutMs: number, done: (result: unknown) => void) => {
    changes.push(change);
    done(result);
  },
};
const app = createHttpApp({
  ...{ member: () => member as never, status: () => undefined, connections: () => 0, nameOf: (id) => id },
  ...{ maxValueBytes: 1, log: { info: () => undefined, warn: () => undefined, error: () => undefined } },
});

async function ask(method: string, name: string, body: object): Promise<{ readonly code: string }> {
  const url = `/v1/cluster/members/${name}`;
  const stream = Readable.from([Buffer.from(JSON.stringify(body))]);
  const incoming = Object.assign(stream, { url, method, headers: { 'user-agent': 'kv-node' }, socket: {} });
  const answer = await app.fetch(new Request(`http://x${url}`, { method }), { incoming });
  return (await answer.json()) as { readonly code: string };
}

const id = '99999999-9999-4999-8999-999999999999';

describe('PUT /v1/cluster/members/{id}', () => {
  it.each([
    ['127.0.0.1:7400', '10.0.0.4:7400'],
    ['10.0.0.1:7400', '127.0.0.1:7400'],
    ['kv-1.example.com:7400', 'localhost:7400'],
    ['10.0.0.1:7400', '[::1]:7400'],
  ])('rejects a mix of loopback and other addresses: a member at %s, and a new server at %s', async (known, told) => {
    address = known;
    expect((await ask('PUT', id, { address: told })).code).toBe('ADDRESS_UNREACHABLE');
    expect(changes).toEqual([]);
  });

  it('passes a name and a weight to changeMembers only if the request has them', async () => {
    address = '127.0.0.1:7400';
    const told = { address: '127.0.0.1:7401' };
    const named = { ...told, name: 'mine', weight: 3 };
    for (const body of [told, { ...told, instead: 'node-1' }, named]) await ask('PUT', id, body);
    const joining = { kind: 'join', member: { id, ...told } };
    expect(changes).toEqual([joining, { ...joining, instead: 'node-1' }, { kind: 'join', member: { id, ...named } }]);
    result = { outcome: 'refused', error: new RequestError('NAME_TAKEN', 'there is a node named mine already') };
    expect((await ask('PUT', id, named)).code).toBe('NAME_TAKEN');
  });
});

describe('PATCH /v1/cluster/members/{name}', () => {
  it('passes a valid weight to changeMembers, and rejects an invalid one, as a join does', async () => {
    address = '127.0.0.1:7400';
    for (const weight of [0, 0.001, 1001, '2', null]) {
      expect((await ask('PATCH', 'node-1', { weight })).code, String(weight)).toBe('MALFORMED_BODY');
      expect((await ask('PUT', id, { address, weight })).code, String(weight)).toBe('MALFORMED_BODY');
    }
    expect((await ask('PATCH', 'node-1', {})).code).toBe('MALFORMED_BODY');
    expect(changes).toEqual([]);
    await ask('PATCH', 'node-1', { weight: 2.5 });
    expect(changes).toEqual([{ kind: 'weigh', name: 'node-1', weight: 2.5 }]);
  });
});
