import { describe, expect, it } from 'vitest';
import type { GossipMessage } from '../messages/gossip-message.ts';
import { sizeAsJson } from '../messages/size-limit.ts';
import { Datagrams } from './datagrams.ts';
import { ReplayGuard } from './replay-guard.ts';

const secret = Buffer.from('sixteen bytes or more');
const message: GossipMessage = { type: 'gossip-ack2', clusterId: 'hidden', states: [], suspects: [] };

describe('a datagram with a secret', () => {
  it('is encrypted, and is refused if replayed', () => {
    const datagram = new Datagrams('a', secret).encode(message);
    const b = new Datagrams('b', secret);
    expect(datagram.includes('hidden')).toBe(false);
    expect(b.decode(datagram)).toEqual({ outcome: 'message', from: 'a', message });
    expect(b.decode(datagram)).toMatchObject({ code: 'replayed' });
  });

  it('is refused if any byte is changed or its end is missing', () => {
    const datagram = new Datagrams('a', secret).encode(message);
    const b = new Datagrams('b', secret);
    for (let index = 0; index < datagram.length; index += 1) {
      const changed = Buffer.from(datagram).fill(datagram[index]! ^ 1, index, index + 1);
      expect(b.decode(changed)).toMatchObject({ code: 'unauthenticated' });
      expect(b.decode(datagram.subarray(0, index))).toMatchObject({ code: 'unauthenticated' });
    }
  });

  it('has at most 1,400 bytes with the largest message', () => {
    const a = new Datagrams('é'.repeat(32), secret);
    const padding = 'x'.repeat(a.maxMessageBytes - sizeAsJson(message));
    expect(a.encode({ ...message, clusterId: message.clusterId + padding }).length).toBeLessThanOrEqual(1400);
  });
});

describe('ReplayGuard', () => {
  it('accepts each sequence number of a sender once, in any order within the window', () => {
    const guard = new ReplayGuard();
    const accepted = (...numbers: number[]) => numbers.filter((number) => guard.accepts('a', number));
    expect(accepted(5, 3, 5, 4, 3, 9, 4, 8)).toEqual([5, 3, 4, 9, 8]);
    expect(accepted(1030, 6, 7, 8, 2 ** 53 - 1, 1031)).toEqual([1030, 7, 2 ** 53 - 1]);
    expect(guard.accepts('b', 5)).toBe(true);
  });

  it('forgets the sender that is silent for longest, to bound its memory', () => {
    const guard = new ReplayGuard();
    for (const sender of ['silent', 'busy']) guard.accepts(sender, 0);
    for (let index = 1; index < 5000; index += 1)
      for (const sender of [`${index}`, 'busy']) guard.accepts(sender, index);
    expect([guard.accepts('busy', 0), guard.accepts('silent', 0)]).toEqual([false, true]);
  });
});
