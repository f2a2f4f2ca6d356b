import { describe, expect, it } from 'vitest';
import type { ChangesReply } from '../messages/prefix-watch.ts';
import type { KeyState } from '../messages/watch.ts';
import { ChangesFollower } from './changes-follower.ts';

const followerOf = (cursor: string | undefined, startsNow = false) =>
  new ChangesFollower({
    prefix: new Uint8Array(0),
    feed: { startsNow, values: true },
    cursor,
    encode: (bytes) => bytes.join('-'),
    decode: (text) => Uint8Array.from(text.split('-'), Number),
  });
const stalled: ChangesReply = { type: 'changes-reply', watcher: 0, sent: 0, states: [], stalled: true };
const logged = (expiriesFromMs: number): ChangesReply => ({
  ...stalled,
  stalled: false,
  cursor: Uint8Array.of(7),
  details: { expiriesFromMs, isIndexing: false, lengths: [] },
});
const expiring = (deadline: number) => ({ key: Uint8Array.of(1), values: [{ deadline }] }) as unknown as KeyState;

/** Returns the cursor of the next poll, and the events of its reply. */
function exchange(follower: ChangesFollower, reply: ChangesReply) {
  const { cursor } = follower.nextPoll(5000);
  const events = follower.eventsOf(reply);
  follower.end(reply, 2000);
  return [cursor?.join(), ...events];
}

describe('ChangesFollower', () => {
  it('puts the earliest deadline of the delivered values into the cursor, and asks about no key', () => {
    const follower = followerOf('7');
    expect(follower.cursorText).toBe('7');
    for (const deadline of [1100, 900, 5000]) follower.deliver(expiring(deadline));
    follower.end(logged(0), 2000);
    expect([follower.cursorText, follower.nextPoll(5000).expired]).toEqual(['7.900', []]);
  });

  it('continues from a cursor whose deadline has passed, if the nodes have logged that expiry', () => {
    const follower = followerOf('7.1250');
    expect([logged(1250), logged(1250)].map((reply) => exchange(follower, reply))).toEqual([['7'], ['7']]);
  });

  it('lists again once if the nodes may have missed an expiry, also if the node stalls first', () => {
    const follower = followerOf('7.1250');
    const replies = [logged(1251), stalled, logged(0), logged(1251), logged(1251)];
    expect(replies.map((reply) => exchange(follower, reply))).toEqual([
      ['7'],
      [undefined],
      [undefined, 'reset'],
      ['7'],
      ['7'],
    ]);
    expect(follower.cursorText).toBe('7');
  });

  it('keeps the place of a feed that starts now, if the nodes may have missed an expiry', () => {
    const follower = followerOf('7.1250', true);
    const replies = [logged(1251), logged(1251), logged(1251)];
    expect(replies.map((reply) => exchange(follower, reply))).toEqual([['7'], ['7', 'reset', 'synced'], ['7']]);
    expect(follower.cursorText).toBe('7.2000');
  });

  it.each([
    [false, ['reset']],
    [true, ['reset', 'synced']],
  ])('with startsNow %s, a reset is %j', (startsNow, events) => {
    expect(followerOf('7', startsNow).eventsOf({ ...logged(0), event: 'reset' })).toEqual(events);
  });
});
