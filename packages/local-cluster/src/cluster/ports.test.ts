import { expect, it } from 'vitest';
import { freeRange } from './ports.ts';

it('free ports begin above the highest port that fetch refuses', async () => {
  // fetch refuses the port before it connects.
  await expect(fetch(`http://127.0.0.1:${freeRange.from - 1}`)).rejects.toMatchObject({
    cause: { message: 'bad port' },
  });
});
