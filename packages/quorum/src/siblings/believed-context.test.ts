import { describe, expect, it } from 'vitest';
import { SiblingError } from '../base/errors.ts';
import { believedContext } from './believed-context.ts';
import { noSiblings, type SiblingSet, writeSibling } from './sibling-set.ts';

const id = { ms: 1, counter: 0, actor: '0'.repeat(32) };
const isActor = (actor: string) => ['a', 'b', 'c'].includes(actor);
const written = (above = 0): SiblingSet<string> =>
  writeSibling<string>(noSiblings, { actor: 'a', id, context: new Map([['b', 5]]), value: 'x', above });

describe('believedContext', () => {
  it('keeps a context that names only writes that the client could have seen', () => {
    const context = new Map([
      ['a', 1],
      ['b', 900],
      ['c', 3],
    ]);
    expect(believedContext(context, written(), { actor: 'a', isActor })).toEqual(context);
  });

  it('caps the counter of the validating actor at its own last write', () => {
    const believer = { actor: 'a', isActor };
    expect(believedContext(new Map([['a', 2 ** 52]]), written(), believer)).toEqual(new Map([['a', 1]]));
    expect(believedContext(new Map([['a', 7]]), noSiblings, believer)).toEqual(new Map());
  });

  it('drops unknown actors, but keeps actors that the set already contains', () => {
    const set = writeSibling<string>(noSiblings, { actor: 'gone', id, context: new Map(), value: 'x' });
    const context = new Map([
      ['stranger', 1],
      ['gone', 1],
    ]);
    expect(believedContext(context, set, { actor: 'a', isActor })).toEqual(new Map([['gone', 1]]));
  });

  it.each([Number.NaN, 0.5])('rejects the counter %d for any actor', (counter) => {
    for (const actor of ['a', 'b']) {
      const believe = () => believedContext(new Map([[actor, counter]]), written(), { actor: 'a', isActor });
      expect(believe).toThrow(SiblingError);
    }
  });

  it('rejects a counter that another actor cannot have reached yet', () => {
    const far = new Map([['b', 2 ** 30]]);
    expect(() => believedContext(far, written(), { actor: 'a', isActor })).toThrow(SiblingError);
    expect(believedContext(far, written(), { actor: 'a', isActor, above: 2 ** 30 - 500 })).toEqual(far);
  });
});
