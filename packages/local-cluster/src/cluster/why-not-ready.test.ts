import type { MemberStatus } from '@kv/admin-client';
import { describe, expect, it } from 'vitest';
import { whyNotReady } from './why-not-ready.ts';

const one: MemberStatus = { id: 'a', name: 'node-1', address: '127.0.0.1:1', state: 'alive', share: 0.5 };
const two: MemberStatus = { id: 'b', name: 'node-2', address: '127.0.0.1:2', state: 'alive', share: 0.5 };

describe('a cluster is whole', () => {
  it('when every node sees every member alive', () => {
    const both = [one, two];
    expect(
      whyNotReady(
        both,
        new Map([
          ['a', both],
          ['b', both],
        ]),
      ),
    ).toBeUndefined();
  });

  it('but not while one node is silent, suspects another, or has not heard of it', () => {
    const both = [one, two];
    const suspecting: MemberStatus[] = [{ ...one, state: 'suspect' }, two];
    expect(
      whyNotReady(
        both,
        new Map([
          ['a', both],
          ['b', undefined],
        ]),
      ),
    ).toBe('node-2 does not answer');
    expect(
      whyNotReady(
        both,
        new Map([
          ['a', both],
          ['b', suspecting],
        ]),
      ),
    ).toBe('node-2 sees node-1 suspect');
    expect(
      whyNotReady(
        both,
        new Map([
          ['a', [one]],
          ['b', both],
        ]),
      ),
    ).toBe('node-1 sees node-2 nowhere');
  });
});
