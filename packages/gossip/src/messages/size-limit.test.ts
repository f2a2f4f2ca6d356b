import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { GossipMessage } from './gossip-message.ts';
import { SizeLimit, sizeAsJson } from './size-limit.ts';

const ids = fc.uniqueArray(fc.string({ unit: 'grapheme', minLength: 1, maxLength: 8 }), { maxLength: 60, size: 'max' });
const digestOf = (id: string) => ({ id, generation: 1, heartbeat: 7 });
const stateOf = (id: string) => ({ ...digestOf(id), status: 'normal' as const, address: `${id}:1` });

const messages = fc.tuple(ids, ids, ids, fc.nat(400)).chain(([first, second, suspects, digits]) => {
  const head = { clusterId: 'c1', suspects };
  const [digests, states] = [first.map(digestOf), second.map(stateOf)];
  const summary = [{ hash: 1, digits: Array<number>(digits).fill(3) }];
  return fc.constantFrom<GossipMessage>(
    { ...head, type: 'gossip-syn', digests: [digestOf('the sender'), ...digests] },
    { ...head, type: 'gossip-ack', digests, states },
    { ...head, type: 'gossip-ack', digests, states, summary },
    { ...head, type: 'gossip-ack2', states },
  );
});

function entriesOf(message: GossipMessage): object[] {
  if (message.type === 'gossip-syn') return message.digests.slice(1);
  return [...message.states, ...(message.type === 'gossip-ack' ? message.digests : [])];
}

it('SizeLimit.split() returns parts within the limit that together contain each digest and state once', async () => {
  await fc.assert(
    fc.property(messages, fc.integer({ min: 300, max: 2000 }), (message, maxBytes) => {
      const { parts, omitted } = new SizeLimit(maxBytes, sizeAsJson).split(message);
      expect(omitted).toBe(0);
      expect(Math.max(...parts.map(sizeAsJson))).toBeLessThanOrEqual(maxBytes);
      expect(parts.flatMap(entriesOf)).toEqual(entriesOf(message));
      if (message.type !== 'gossip-syn' || parts.length === 1) return;
      for (const part of parts) {
        expect(part).toHaveProperty('digests.0.id', 'the sender');
        expect(part).toHaveProperty('summary', []);
      }
    }),
    { numRuns: 50 },
  );
});
