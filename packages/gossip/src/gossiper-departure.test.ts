/** Tests `leave` and `forget`, and that old gossip never brings a removed member back. */
import { describe, expect, it } from 'vitest';
import type { GossiperOptions } from './api/gossiper-options.ts';
import { Gossiper } from './gossiper.ts';
import type { GossipMessage } from './messages/gossip-message.ts';
import type { MemberState } from './messages/member-state.ts';
import { SeededRandom } from './testing/seeded-random.ts';

function newGossiper(id: string, options: Partial<GossiperOptions> = {}): Gossiper {
  const base = { id, clusterId: 'c1', address: `${id}:1`, generation: 1, status: 'normal' as const };
  return new Gossiper({ random: new SeededRandom(3) }, { ...base, ...options });
}

function stateOf(id: string, change: Partial<MemberState> = {}): MemberState {
  return { id, generation: 1, heartbeat: 1, status: 'normal', address: `${id}:1`, ...change };
}

function tell(...states: MemberState[]): GossipMessage {
  return { type: 'gossip-ack2', clusterId: 'c1', states, suspects: [] };
}

function show(...states: MemberState[]): GossipMessage {
  const digests = states.map(({ id, generation, heartbeat }) => ({ id, generation, heartbeat }));
  return { type: 'gossip-syn', clusterId: 'c1', digests, suspects: [] };
}

const left = stateOf('b', { heartbeat: 9, status: 'left' });

describe('leave', () => {
  it('pushes the left state at once and for a few more rounds, then emits leave-spread', () => {
    const a = newGossiper('a', { fanout: 2 });
    for (const id of ['b', 'c', 'd']) a.receive(id, tell(stateOf(id)), 0);
    a.tick(0);
    const pushes = [a.leave(100), a.tick(1000), a.tick(2000), a.tick(3000)];
    for (const effects of pushes) {
      const spread = { type: 'gossip-ack2', states: [{ id: 'a', status: 'left', heartbeat: 2 }] };
      expect(effects).toMatchObject([
        { type: 'send', message: spread },
        { type: 'send', message: spread },
      ]);
    }
    expect(a.activity).toBe('spreading-leave');
    expect(a.member('a')).toMatchObject({ status: 'left', liveness: 'down' });
    expect(a.tick(4000)).toEqual([{ type: 'leave-spread' }]);
    expect(a.tick(5000)).toEqual([]);
  });

  it('still answers peers while leaving, but ignores setStatus(), setAddress() and a second leave()', () => {
    const a = newGossiper('a');
    a.receive('b', tell(stateOf('b')), 0);
    a.leave(100);
    a.setStatus('normal');
    a.setAddress('elsewhere:1');
    expect(a.leave(200)).toEqual([]);
    expect(a.receive('b', show(stateOf('b')), 300)).toMatchObject([
      { message: { type: 'gossip-ack', states: [{ id: 'a', status: 'left', address: 'a:1' }] } },
    ]);
  });

  it('stops failure detection, so nextTickAt is the next round even if other members fall silent', () => {
    const a = newGossiper('a');
    for (const id of ['b', 'c', 'd']) a.receive(id, tell(stateOf(id)), 0);
    a.leave(100);
    for (const now of [1000, 2000, 3000]) a.tick(now);
    expect(a.nextTickAt).toBe(4000);
  });

  it('sends no message if no other member is known', () => {
    const a = newGossiper('a');
    expect(a.leave(0)).toEqual([{ type: 'leave-spread' }]);
    expect(a.activity).toBe('silent');
  });
});

describe('a member that left', () => {
  function observer(): Gossiper {
    const a = newGossiper('a', { leftRetentionMs: 5000 });
    a.receive('b', tell(stateOf('b')), 0);
    a.receive('c', tell(left), 1000);
    return a;
  }

  it('is down at once, and no member suspects it', () => {
    const a = newGossiper('a', { leftRetentionMs: 60_000 });
    a.receive('b', tell(stateOf('b')), 0);
    expect(a.receive('c', tell(left), 1000)).toMatchObject([
      { type: 'status-changed', previous: 'normal', member: { id: 'b', status: 'left', liveness: 'down' } },
    ]);
    for (let now = 1000; now < 60_000; now += 500) expect(a.tick(now)).toEqual([]);
  });

  it('stays in the table for leftRetentionMs, and is then forgotten', () => {
    const a = observer();
    expect(a.tick(5999)).toEqual([]);
    expect(a.member('b')?.status).toBe('left');
    expect(a.tick(6000)).toEqual([{ type: 'member-forgotten', id: 'b', generation: 1 }]);
    expect(a.members().map(({ id }) => id)).toEqual(['a']);
    expect(a.forgotten).toEqual([{ id: 'b', generation: 1 }]);
  });

  it('is not revived by gossip of the same generation, before or after its removal from the table', () => {
    const a = observer();
    for (const now of [2000, 9000]) {
      a.tick(now);
      expect(a.receive('c', tell(stateOf('b', { heartbeat: 8 })), now)).toEqual([]);
      expect(a.receive('c', tell(stateOf('b', { heartbeat: 10_000 })), now)).toEqual([]);
      expect(a.member('b')?.status).not.toBe('normal');
    }
    const [answer] = a.receive('c', show(stateOf('b', { heartbeat: 8 })), 9500);
    expect(answer).toMatchObject({ message: { digests: [] } });
  });

  it('is still reported as left to peers that missed the leave, after its removal from the table', () => {
    const a = observer();
    a.tick(9000);
    const [answer] = a.receive('c', show(stateOf('b', { heartbeat: 7 }), stateOf('a')), 9500);
    expect(answer).toMatchObject({ message: { type: 'gossip-ack', states: [left] } });
    const c = newGossiper('c');
    c.receive('b', tell(stateOf('b', { heartbeat: 7 })), 0);
    expect(c.receive('a', tell(left), 100)).toMatchObject([{ type: 'status-changed' }]);
  });

  it('is not gossiped to members that never knew it', () => {
    const a = observer();
    const [answer] = a.receive('n', show(stateOf('n')), 2000);
    expect(answer).toMatchObject({ message: { states: [{ id: 'a' }] } });
    const n = newGossiper('n');
    expect(n.receive('a', tell(left), 100)).toEqual([]);
    expect(n.members().map(({ id }) => id)).toEqual(['n']);
  });

  it('gets a generation-conflict if it restarts with the same generation', () => {
    const a = observer();
    a.tick(9000);
    const b = newGossiper('b', { seeds: ['a:1'] });
    const [syn] = b.tick(9000);
    const [ack] = syn?.type === 'send' ? a.receive('b', syn.message, 9010) : [];
    const conflict = ack?.type === 'send' ? b.receive('a', ack.message, 9020) : [];
    expect(conflict).toEqual([{ type: 'generation-conflict', seen: 1 }]);
  });

  it.each([2000, 9000])('can rejoin with a higher generation at %i ms', (now) => {
    const a = observer();
    a.tick(now);
    a.receive('b', tell(stateOf('b', { generation: 2, heartbeat: 0, status: 'joining' })), now);
    expect(a.member('b')).toMatchObject({ generation: 2, status: 'joining', liveness: 'alive' });
    // The retention time of the earlier leave must not remove the restarted member.
    a.tick(now + 1000);
    a.receive('b', tell(stateOf('b', { generation: 2, heartbeat: 1, status: 'normal' })), now + 5000);
    expect(a.tick(now + 5000)).toMatchObject([{ type: 'send', to: 'b' }]);
    expect(a.forgotten).toEqual([]);
  });
});

describe('forget', () => {
  function observer(): Gossiper {
    const a = newGossiper('a');
    for (const id of ['b', 'c']) a.receive(id, tell(stateOf(id, { generation: 4 })), 0);
    expect(a.forget('b')).toEqual([{ type: 'member-forgotten', id: 'b', generation: 4 }]);
    return a;
  }

  it('removes the member, and ignores gossip about that member up to its generation', () => {
    const a = observer();
    for (const generation of [1, 4]) {
      expect(a.receive('c', tell(stateOf('b', { generation, heartbeat: 10 ** 6 })), 10)).toEqual([]);
    }
    const [answer] = a.receive('c', show(stateOf('b', { generation: 4 }), stateOf('c')), 20);
    expect(answer).toMatchObject({ message: { digests: [], states: [{ id: 'c' }, { id: 'a' }] } });
    expect(a.members().map(({ id }) => id)).toEqual(['a', 'c']);
  });

  it('refuses messages from the forgotten member until that member shows a higher generation', () => {
    const a = observer();
    const refusal = [{ type: 'refused', from: 'b', reason: 'forgotten-sender', detail: 'from' }];
    expect(a.receive('b', show(stateOf('b', { generation: 4, heartbeat: 50 })), 10)).toEqual(refusal);
    expect(a.receive('b', tell(stateOf('d')), 20)).toEqual(refusal);
    expect(a.member('d')).toBeUndefined();
    expect(a.receive('b', show(stateOf('b', { generation: 5 })), 30)).toMatchObject([
      { type: 'send', to: 'b', message: { digests: [{ id: 'b', generation: 4, heartbeat: 0 }] } },
    ]);
    expect(a.receive('b', tell(stateOf('b', { generation: 5 })), 40)).toMatchObject([{ type: 'member-joined' }]);
  });

  it('survives a restart if the caller passes `forgotten` to the new Gossiper', () => {
    const again = newGossiper('a', { generation: 2, forgotten: observer().forgotten });
    expect(again.receive('c', tell(stateOf('b', { generation: 4 }), stateOf('c')), 0)).toMatchObject([
      { type: 'member-joined', member: { id: 'c' } },
    ]);
  });

  it('blocks every generation of the member if given Number.MAX_SAFE_INTEGER', () => {
    const a = newGossiper('a');
    a.forget('b', Number.MAX_SAFE_INTEGER);
    expect(a.receive('c', tell(stateOf('b', { generation: 999_999 })), 0)).toEqual([]);
  });

  it('does nothing for an unknown member if no generation is given', () => {
    expect(newGossiper('a').forget('b')).toEqual([]);
  });

  it("rejects this member's own id, an empty id, and an invalid generation", () => {
    const a = newGossiper('a');
    for (const attempt of [
      () => a.forget('a'),
      () => a.forget(''),
      () => a.forget('b', -1),
      () => a.forget('b', 0.5),
    ]) {
      expect(attempt).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }));
    }
  });
});
