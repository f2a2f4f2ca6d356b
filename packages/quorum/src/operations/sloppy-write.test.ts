/** Tests writes with fallbacks and hints: specific cases, and every possible schedule of small writes. */
import { describe, expect, it } from 'vitest';
import { explore } from '../testing/explore.ts';
import type { Choose } from '../testing/replica-model.ts';
import type { Version } from '../versions/version.ts';
import type { ReplicaPlan } from './replica-plan.ts';
import { type WriteEffect, WriteOperation, type WriteResult } from './write-operation.ts';

const actor = '0'.repeat(32);
const mine: Version = { ms: 10, counter: 0, actor };
const newer: Version = { ms: 11, counter: 0, actor };
const base: ReplicaPlan = {
  replicas: ['a', 'b', 'c'],
  needed: 3,
  epoch: 4,
  sloppy: true,
  fallbacks: ['x', 'y'],
  coordinator: 'a',
};

function started(plan: Partial<ReplicaPlan> = {}): { operation: WriteOperation; effects: WriteEffect[] } {
  const operation = new WriteOperation({ ...base, ...plan }, mine, 100);
  return { operation, effects: operation.start() };
}

function hint(to: string, intendedOwner: string): WriteEffect {
  return { type: 'hint', to, intendedOwner };
}

function resultIn(effects: readonly WriteEffect[]): WriteResult {
  const [answer] = effects.filter((effect) => effect.type === 'answer');
  if (answer === undefined) throw new Error('no answer');
  return answer.result;
}

describe('a fallback on the same machine as another copy', () => {
  /** `a`, `a2` and `a3` are on one machine. */
  const shared = { needed: 2, machineOf: (server: string) => server.charAt(0) };

  it('does not count towards W if an owner is on its machine, so a write on an isolated machine is rejected', () => {
    const { effects } = started({ ...shared, down: ['b', 'c'], fallbacks: ['a2', 'a3'] });
    expect(effects).toMatchObject([{ result: { outcome: 'rejected', receipt: { got: 1 } } }]);
  });

  it('counts as one copy together with another fallback on its machine', () => {
    const { effects } = started({ ...shared, down: ['a', 'b', 'c'], fallbacks: ['x1', 'x2'] });
    expect(resultIn(effects).outcome).toBe('rejected');
  });

  it('does not count towards W even if it answers before the owner on its machine', () => {
    const { operation } = started({ ...shared, fallbacks: ['a2'] });
    expect(operation.fail('b', 'unreachable', 'LINK_LOST', 101)).toEqual([hint('a2', 'b')]);
    expect([...operation.hinted('a2', 'b', mine, 102), ...operation.acknowledge('a', mine, 103)]).toEqual([]);
    const result = resultIn(operation.fail('c', 'unreachable', 'LINK_LOST', 104));
    expect(result).toMatchObject({ outcome: 'unknown', reason: 'too-few-replicas', receipt: { got: 1 } });
  });

  it('is asked only after the fallbacks that would count towards W', () => {
    const { operation } = started({ ...shared, fallbacks: ['a2', 'a3', 'c2', 'b2'] });
    operation.acknowledge('a', mine, 101);
    expect(operation.late()).toEqual([hint('b2', 'b'), hint('c2', 'c')]);
    expect(resultIn(operation.hinted('c2', 'c', mine, 102)).outcome).toBe('applied');
  });

  it('does not affect owners: two owners on one machine both count', () => {
    const { operation } = started({ ...shared, replicas: ['a', 'a2', 'c'], down: ['c'] });
    operation.acknowledge('a', mine, 101);
    expect(resultIn(operation.acknowledge('a2', mine, 102)).outcome).toBe('applied');
  });
});

describe('a sloppy write', () => {
  it('hands the hint for an owner that is down to the first fallback at once, and counts that fallback towards W', () => {
    const { operation, effects } = started({ down: ['b'] });
    expect(effects).toEqual([{ type: 'send', to: 'a' }, { type: 'send', to: 'c' }, hint('x', 'b')]);
    operation.acknowledge('a', mine, 101);
    operation.acknowledge('c', mine, 102);
    const result = resultIn(operation.hinted('x', 'b', mine, 103));
    expect(result).toMatchObject({ outcome: 'applied', receipt: { mode: 'sloppy', needed: 3, got: 3 } });
    expect(result.receipt.replicas.slice(1)).toEqual([
      { replica: 'b', role: 'primary', answer: 'down' },
      { replica: 'c', role: 'primary', answer: 'applied', version: mine, latencyMs: 2 },
      { replica: 'x', role: 'fallback', hintFor: 'b', answer: 'applied', version: mine, latencyMs: 3 },
    ]);
    expect(operation.over).toBe(true);
  });

  it('reports the mode strict if the owners alone met the quorum', () => {
    const { operation } = started({ down: ['b'], needed: 2 });
    operation.acknowledge('a', mine, 101);
    operation.hinted('x', 'b', mine, 102);
    const strict = started({ down: ['b'], needed: 2 }).operation;
    strict.acknowledge('a', mine, 101);
    expect(resultIn(strict.acknowledge('c', mine, 102)).receipt.mode).toBe('strict');
  });

  it('replaces a failed owner with a fallback, and a failed fallback with the next, until no fallback is left', () => {
    const { operation } = started();
    expect(operation.fail('b', 'unreachable', 'link-lost', 101)).toEqual([hint('x', 'b')]);
    expect(operation.hintFailed('x', 'b', 'refused', 'full', 102)).toEqual([hint('y', 'b')]);
    operation.acknowledge('a', mine, 103);
    operation.acknowledge('c', mine, 104);
    const effects = operation.hintFailed('y', 'b', 'unreachable', 'link-lost', 105);
    expect(resultIn(effects)).toMatchObject({ outcome: 'unknown', reason: 'too-few-replicas', receipt: { got: 2 } });
    expect(effects.at(-1), 'the coordinator keeps it, and is not counted').toEqual(hint('a', 'b'));
    expect(operation.hinted('a', 'b', mine, 106)).toEqual([]);
    expect(operation.over).toBe(true);
  });

  it('counts both a late owner and its fallback towards W', () => {
    const { operation } = started({ needed: 2, down: ['a'] });
    expect(operation.late()).toEqual([hint('y', 'b')]);
    operation.hinted('y', 'b', mine, 700);
    const result = resultIn(operation.acknowledge('b', mine, 701));
    expect(result).toMatchObject({ outcome: 'applied', receipt: { got: 2, mode: 'sloppy' } });
  });

  it('counts repeated acknowledgements once, and ignores hints that were never sent', () => {
    const { operation } = started({ needed: 3, down: ['b'] });
    operation.acknowledge('a', mine, 101);
    for (let i = 0; i < 5; i += 1) expect(operation.hinted('x', 'b', mine, 102 + i)).toEqual([]);
    for (const [keeper, owner] of [
      ['y', 'b'],
      ['x', 'c'],
      ['a', 'b'],
    ] as const) {
      expect(operation.hinted(keeper, owner, mine, 110)).toEqual([]);
      expect(operation.hintFailed(keeper, owner, 'refused', 'full', 110)).toEqual([]);
    }
    expect(resultIn(operation.acknowledge('c', mine, 120)).receipt.got).toBe(3);
  });

  it('is rejected only when owners and fallbacks all refused', () => {
    const { operation } = started({ needed: 1, replicas: ['a'], fallbacks: ['x'] });
    expect(operation.fail('a', 'refused', 'overloaded', 101)).toEqual([hint('x', 'a')]);
    const effects = operation.hintFailed('x', 'a', 'refused', 'full', 102);
    expect(resultIn(effects)).toMatchObject({ outcome: 'rejected', reason: 'refused', receipt: { got: 0 } });
    expect(effects, 'and then nobody keeps it either').toHaveLength(1);

    const held = started({ needed: 2, replicas: ['a', 'b'], fallbacks: ['x'] }).operation;
    held.fail('a', 'refused', 'overloaded', 101);
    held.fail('b', 'refused', 'overloaded', 102);
    expect(resultIn(held.hintFailed('x', 'a', 'unreachable', 'link-lost', 103)).outcome).toBe('unknown');
  });

  it('is refused before anything is sent when owners and fallbacks together are too few', () => {
    const { effects } = started({ down: ['a', 'b', 'c'], fallbacks: ['x', 'y'] });
    expect(effects).toHaveLength(1);
    expect(resultIn(effects)).toMatchObject({ outcome: 'rejected', receipt: { needed: 3, got: 2 } });
    expect(started({ down: ['a', 'b'], fallbacks: ['x', 'y'] }).effects).toHaveLength(3);
  });

  it('reports superseded with certain: false if fallbacks were counted', () => {
    const { operation } = started({ down: ['b'], needed: 2 });
    operation.hinted('x', 'b', newer, 101);
    expect(resultIn(operation.acknowledge('a', mine, 102))).toMatchObject({
      outcome: 'superseded',
      winner: newer,
      certain: false,
    });
  });

  it('keeps running after its answer, until every owner has the write or a hint', () => {
    const { operation } = started({ needed: 1 });
    expect(operation.acknowledge('a', mine, 101)).toHaveLength(1);
    expect(operation.over).toBe(false);
    expect(operation.fail('b', 'unreachable', 'link-lost', 102)).toEqual([hint('x', 'b')]);
    // late() sends no hint, because the owner may be merely busy, and a hint would give it more work.
    expect(operation.late()).toEqual([]);
    expect(operation.hintFailed('x', 'b', 'unreachable', 'link-lost', 701)).toEqual([hint('y', 'b')]);
    operation.hinted('y', 'b', mine, 702);
    expect(operation.over).toBe(false);
    expect(operation.expire()).toEqual([hint('a', 'c')]);
    expect(operation.over).toBe(true);
  });
});

describe('a strict write', () => {
  it('gives the hints to the coordinator after the answer, and does not count them towards W', () => {
    const { operation, effects } = started({ sloppy: false, needed: 2, down: ['c'] });
    expect(effects).toEqual([
      { type: 'send', to: 'a' },
      { type: 'send', to: 'b' },
    ]);
    operation.acknowledge('a', mine, 101);
    const answered = operation.acknowledge('b', mine, 102);
    expect(resultIn(answered)).toMatchObject({ outcome: 'applied', receipt: { mode: 'strict', got: 2 } });
    expect(resultIn(answered).receipt.replicas.at(-1)).toEqual({
      replica: 'a',
      role: 'fallback',
      hintFor: 'c',
      answer: 'pending',
    });
    expect(answered.at(-1)).toEqual(hint('a', 'c'));
    expect(operation.hintFailed('a', 'c', 'refused', 'full', 103)).toEqual([]);
  });

  it('has the coordinator keep hints for owners that did not acknowledge by the deadline', () => {
    const { operation } = started({ sloppy: false, needed: 2 });
    operation.acknowledge('b', mine, 101);
    expect(operation.late()).toEqual([]);
    const effects = operation.expire();
    expect(resultIn(effects)).toMatchObject({ outcome: 'unknown', reason: 'deadline' });
    expect(effects.slice(1)).toEqual([hint('a', 'a'), hint('a', 'c')]);
    expect(operation.over).toBe(true);
  });
});

/** One run of a small write. `choose` picks each server's behaviour, the order of the replies, and the moment of `late()`. */
class SmallRun {
  readonly answers: WriteResult[] = [];
  readonly durable = new Set<string>();
  readonly provided = new Set<string>();
  readonly maybeStored = new Set<string>();
  readonly operation: WriteOperation;
  readonly #plan: ReplicaPlan;
  readonly #choose: Choose;
  readonly #replies: (() => WriteEffect[])[] = [];
  #lateLeft = true;

  constructor(plan: ReplicaPlan, choose: Choose) {
    this.#plan = plan;
    this.#choose = choose;
    this.operation = new WriteOperation(plan, mine, 0);
    this.#run(this.operation.start());
    while (!this.operation.over) this.#step();
  }

  #step(): void {
    const moves = this.#replies.map((_, index) => () => this.#run(this.#replies.splice(index, 1)[0]!()));
    if (this.#lateLeft) {
      moves.push(() => {
        this.#lateLeft = false;
        this.#run(this.operation.late());
      });
    } else if (moves.length === 0) {
      moves.push(() => this.#run(this.operation.expire()));
    }
    moves[this.#choose(moves.length)]!();
  }

  #run(effects: readonly WriteEffect[]): void {
    for (const effect of effects) {
      if (effect.type === 'answer') this.#answered(effect.result);
      else if (effect.type === 'send') this.#ask(effect.to, effect.to);
      else this.#askToKeep(effect.to, effect.intendedOwner);
    }
  }

  #ask(server: string, owner: string): void {
    this.#meet(
      server,
      owner,
      () => this.operation.acknowledge(server, mine, 0),
      (answer) => this.operation.fail(server, answer, 'by-test', 0),
    );
  }

  #askToKeep(server: string, owner: string): void {
    if (this.answers.length > 0 && server === this.#plan.coordinator) this.provided.add(owner);
    this.#meet(
      server,
      owner,
      () => this.operation.hinted(server, owner, mine, 0),
      (answer) => this.operation.hintFailed(server, owner, answer, 'by-test', 0),
    );
  }

  /** Picks the fate of a request: acknowledged, refused, unreachable (and possibly stored), or never answered. */
  #meet(
    server: string,
    owner: string,
    acknowledge: () => WriteEffect[],
    fail: (answer: 'refused' | 'unreachable') => WriteEffect[],
  ): void {
    const fate = this.#choose(4);
    if (fate === 0) {
      this.maybeStored.add(server);
      this.#replies.push(() => {
        this.durable.add(server);
        this.provided.add(owner);
        return acknowledge();
      });
    } else if (fate === 1) {
      this.#replies.push(() => fail('refused'));
    } else if (fate === 2) {
      this.maybeStored.add(server);
      this.#replies.push(() => fail('unreachable'));
    }
  }

  #answered(result: WriteResult): void {
    this.answers.push(result);
    const { outcome, reason, receipt } = result;
    const { needed, replicas } = this.#plan;
    const isRefusedBefore = outcome === 'rejected' && reason === 'too-few-replicas';
    if (!isRefusedBefore) expect(receipt.got).toBe(this.durable.size);
    if (outcome === 'applied') expect(this.durable.size).toBe(needed);
    else expect(this.durable.size).toBeLessThan(needed);
    if (outcome === 'rejected') expect(this.maybeStored.size).toBe(0);
    const owners = replicas.filter((owner) => this.durable.has(owner)).length;
    expect(receipt.mode).toBe(owners < needed && this.durable.size > owners ? 'sloppy' : 'strict');
  }
}

describe('every schedule of small writes', () => {
  const cases = [
    { n: 1, fallbacks: [0, 1, 2], downs: ['', 'a'] },
    { n: 2, fallbacks: [0, 1], downs: ['', 'a', 'b', 'ab'] },
  ].flatMap(({ n, fallbacks: counts, downs }) =>
    counts.flatMap((fallbacks) =>
      downs.flatMap((down) => [true, false].map((sloppy) => ({ n, fallbacks, down, sloppy }))),
    ),
  );

  it.each(cases)(
    'N=$n, $fallbacks fallbacks, down: "$down", sloppy: $sloppy',
    { tags: 'thorough' },
    ({ n, fallbacks, down, sloppy }) => {
      for (let needed = 1; needed <= n; needed += 1) {
        const plan: ReplicaPlan = {
          replicas: ['a', 'b'].slice(0, n),
          needed,
          epoch: 1,
          down: [...down],
          sloppy,
          fallbacks: ['x', 'y'].slice(0, fallbacks),
          coordinator: 'a',
        };
        explore((choose) => {
          const run = new SmallRun(plan, choose);
          expect(run.answers).toHaveLength(1);
          if (run.answers[0]!.outcome === 'rejected') return;
          expect([...run.provided].sort()).toEqual([...plan.replicas]);
        });
      }
    },
  );
});
