import { expect, it } from 'vitest';
import { Deletions } from './deletions.ts';

it('Deletions keeps one object for each range, without a key, until the range is forgotten', () => {
  const deletions = new Deletions();
  const [one, other] = [
    { partition: 1, keyspaceId: 2 },
    { partition: 2, keyspaceId: 1 },
  ];
  const place = { ...one, key: Uint8Array.of(3) };
  deletions.note(place);
  const [known] = deletions.ranges;
  deletions.note(one);
  deletions.forget(other);
  expect(deletions.ranges).toEqual([one]);
  expect(deletions.ranges[0]).toBe(known);
  deletions.note(other);
  expect(deletions.ranges).toEqual([one, other]);
  deletions.forget(one);
  expect(deletions.ranges).toEqual([other]);
});
