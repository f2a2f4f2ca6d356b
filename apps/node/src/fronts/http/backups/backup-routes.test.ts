import { expect, it } from 'vitest';
import { answerFile } from './backup-routes.ts';

it('answerFile opens the file only when the body is read, so a HEAD request never opens it', async () => {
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
