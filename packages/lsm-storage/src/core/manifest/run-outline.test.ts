import { expect, it } from 'vitest';
import { seededRandom } from '../../contract/index.ts';
import { runOf } from '../../testing/compacted-store.ts';
import type { RunDescription } from '../ports/manifest.ts';
import { outlineOf } from './run-outline.ts';

it('outlineOf gives the same result when updated step by step as when computed from scratch', () => {
  const random = seededRandom(1);
  const below = (end: number): number => Math.floor(random() * end);
  let number = 0;
  const fragment = (): RunDescription => {
    const files = Array.from({ length: 12 }, (_, file) => file).filter(() => random() < 0.3);
    return runOf(
      { number: ++number },
      files.map((file) => ({ file, values: 1 + below(5), bytes: 1 + below(1000) })),
    );
  };
  let files = [fragment()];
  let outline = outlineOf(files);
  for (let step = 0; step < 300; step++) {
    files = files.toSpliced(below(files.length), below(4), ...Array.from({ length: 1 + below(2) }, fragment));
    outline = outlineOf(files, outline);
    expect(outline).toEqual(outlineOf(files));
  }
});

it('outlineOf does not read the references of unchanged fragments', () => {
  const reference = { file: 1, values: 1, bytes: 10 };
  let reads = 0;
  const kept = {
    ...runOf({ number: 1 }),
    get references() {
      reads++;
      return [reference];
    },
  };
  const previous = outlineOf([kept, runOf({ number: 2 }, [reference])]);
  reads = 0;
  expect(outlineOf([kept, runOf({ number: 3 })], previous).references).toEqual([reference]);
  expect(reads).toBe(0);
});
