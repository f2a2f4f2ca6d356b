import { setImmediate } from 'node:timers/promises';
import type { ClusterNode } from '@kv/cluster-node';
import { type Hello, uuidToBytes } from '@kv/wire';
import { features } from '@kv/wire/internal';
import { describe, expect, it } from 'vitest';
import * as fc from 'fast-check';
import { Founder, type FounderPorts } from './founder.ts';
import type { FoundingRecord } from './founding-file.ts';

/** Simulates founders with in-memory disks and network. Each disk or network call takes one turn, and never returns to a killed process. */
class Servers {
  readonly members;
  readonly disks: FoundingRecord[];
  readonly running: (Founder | undefined)[] = [];
  readonly outcomes: (string | undefined)[] = [];
  #ids = 0;

  constructor(count: number) {
    this.members = Array.from({ length: count }, (_, at) => ({ id: `${at}`, name: `node-${at + 1}`, address: '' }));
    this.disks = this.members.map(() => ({ ticket: this.#drawId() }));
  }

  start(...indices: number[]): void {
    for (const at of indices) {
      const turn = async (): Promise<void> => {
        await setImmediate();
        if (this.running[at] !== founder) await new Promise(() => undefined);
      };
      const founder: Founder = new Founder(this.disks[at]!, {
        store: async (record) => {
          await turn();
          this.disks[at] = record;
          await turn();
        },
        ask: async ({ id }) => {
          await turn();
          const record = this.running[Number(id)]?.record;
          await turn();
          if (record === undefined) throw new Error('no answer');
          return record;
        },
        drawId: () => this.#drawId(),
        pause: turn,
        log: { info: () => undefined, warn: () => undefined },
      });
      this.running[at] = founder;
      this.outcomes[at] = undefined;
      founder
        .found(this.members[at]!, this.members)
        .then(() => founder.started())
        .then(
          () => (this.outcomes[at] = founder.record.founding),
          (error: Error) => (this.outcomes[at] = error.message),
        );
    }
  }

  empty(...indices: number[]): void {
    for (const at of indices) [this.running[at], this.disks[at]] = [undefined, { ticket: this.#drawId() }];
  }

  async turns(count = 30): Promise<void> {
    for (let turn = 0; turn < count; turn += 1) await setImmediate();
  }

  #drawId(): string {
    this.#ids += 1;
    return `id-${this.#ids}`;
  }
}

async function founded(count: number): Promise<Servers> {
  const servers = new Servers(count);
  servers.start(...servers.members.keys());
  await servers.turns();
  return servers;
}

describe('founders with empty folders', () => {
  it('agree on one founding id, even if they are killed and restarted at any point', async () => {
    const step = fc.record({ at: fc.nat(2), restarts: fc.boolean(), turns: fc.nat(6) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30, size: 'max' }), async (steps) => {
        const servers = new Servers(3);
        for (const { at, restarts, turns } of steps) {
          servers.running[at] = undefined;
          if (restarts) servers.start(at);
          await servers.turns(turns);
          expect(servers.outcomes.join()).not.toContain('--replace');
        }
        const before = servers.disks.flatMap(({ founding }) => founding ?? []);
        servers.start(0, 1, 2);
        await servers.turns();
        expect([...new Set([...before, ...servers.outcomes])]).toEqual([expect.stringMatching(/^id-/)]);
      }),
    );
  });

  it('create the cluster at once if there is only one founder', async () => {
    expect((await founded(1)).outcomes).toEqual(['id-2']);
  });

  it('generate a new founding id after all folders were emptied', async () => {
    const servers = await founded(3);
    const [before] = servers.outcomes;
    servers.empty(0, 1, 2);
    servers.start(0, 1, 2);
    await servers.turns();
    expect([...new Set(servers.outcomes)]).toEqual([expect.stringMatching(/^id-/)]);
    expect(servers.outcomes[0]).not.toBe(before);
  });

  it.each([0, 1, 2])('wait for founder %i, and refuse to start if that founder still has its data', async (kept) => {
    const servers = await founded(3);
    const emptied = [0, 1, 2].filter((at) => at !== kept);
    servers.running[kept] = undefined;
    servers.empty(...emptied);
    servers.start(...emptied);
    await servers.turns();
    for (const at of emptied) expect(servers.running[at]?.waiting).toContain(`waits for node-${kept + 1} (no answer)`);
    servers.start(kept);
    await servers.turns();
    for (const at of emptied) expect(servers.outcomes[at]).toContain(`kv invite --replace node-${at + 1}`);
  });
});

describe('Founder.meet, when a restarted founder meets a node with another founding id', () => {
  const [ours, theirs] = ['00000000-0000-4000-8000-000000000001', '00000000-0000-4000-8000-000000000002'];

  it.each([
    { stops: true, when: 'it is alone', founders: 1, members: ['a'] },
    { stops: true, when: 'no server has joined the founders', founders: 3, members: ['a', 'b', 'c'] },
    { stops: false, when: 'its cluster has grown', founders: 1, members: ['a', 'b'] },
    { stops: false, when: 'its cluster has grown and shrunk', founders: 1, members: ['a'], former: ['b'] },
    { stops: false, when: 'the node is a founder too', founders: 2, members: ['a', 'caller'] },
    { stops: false, when: 'it drew no founding id', founders: 0, members: ['a'] },
  ])('decides whether the founder stops ($stops) if $when', async ({ stops, founders, members, former = [] }) => {
    const record = founders === 0 ? {} : { founding: ours, tickets: members.slice(0, founders) };
    const founder = new Founder(record, { store: () => Promise.resolve() } as unknown as FounderPorts);
    const topology = {
      state: { clusterId: 'cluster', members, elastic: { former } },
      member: (id: string) => members.find((member) => member === id),
    };
    const caller = { role: 'node', clusterId: 'cluster', nodeId: 'caller', features: features.founding };
    const hello = { ...caller, authentication: uuidToBytes(theirs) } as Hello;
    const member = { founding: ours, topology } as unknown as ClusterNode;
    const meeting = founder.meet({ id: 'a', name: 'node-1', address: '' }, hello, member);
    await (stops ? expect(meeting).rejects.toThrow('kv invite --replace node-1') : meeting);
    expect(founder.record.refusedFor).toBe(stops ? 'caller' : undefined);
  });
});
