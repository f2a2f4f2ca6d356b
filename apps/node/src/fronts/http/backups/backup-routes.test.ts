import { expect, it } from 'vitest';
import { answerFile } from './backup-routes.ts';

it('a file of a backup is opened only when its answer is read, which that to a HEAD never is', async () => {
  let isOpen = false;
  async function* read() {
    isOpen = true;
    yield await Promise.resolve(new Uint8Array(3));
  }
  const answer = answerFile({ bytes: 3, pieces: read() });
  await new Promise((resolve) => setImmediate(resolve));
  expect([isOpen, answer.headers.get('content-length')]).toEqual([false, '3']);
  expect((await answer.arrayBuffer()).byteLength).toBe(3);
  expect(isOpen).toBe(true);
});
