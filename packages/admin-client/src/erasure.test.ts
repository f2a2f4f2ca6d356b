import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { type ErasureStatus, eraseValues } from './erasure.ts';

const idle: ErasureStatus = { completedId: 0, isOverdue: false, heldBy: [], waitingFor: [] };
const down = { member: 'node-3', reason: 'down', message: 'the node does not answer' };

/** Starts a node that gives these answers in order, and then repeats the last one. */
async function nodeWith(...answers: (readonly [status: number, body: object])[]): Promise<string> {
  const server = createServer((_, response) => {
    const [status, body] = (answers.length > 1 ? answers.shift() : answers[0]) ?? [500, {}];
    response.writeHead(status).end(JSON.stringify(body));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it('eraseValues() ignores an earlier pass, and asks the next node when one stops', async () => {
  const first = await nodeWith(
    [202, { requestId: 7 }],
    [200, { ...idle, completedId: 6 }],
    [503, { code: 'NOT_READY' }],
  );
  const second = await nodeWith([200, { ...idle, completedId: 8 }]);
  expect(await eraseValues([first, second])).toMatchObject({ isComplete: true, completedId: 8 });
});

it('eraseValues() gives up when a node holds the pass back', async () => {
  const node = await nodeWith([202, { requestId: 7 }], [200, { ...idle, heldBy: [down] }]);
  expect(await eraseValues([node], { timeoutMs: 1 })).toMatchObject({ isComplete: false, heldBy: [down] });
});

it.each([
  ['checkpoint', true],
  ['kept-log', true],
  ['restore', true],
  ['hints', false],
])('eraseValues() outlasts its timeout in the wait %s: %s', async (reason, isComplete) => {
  const waits = [200, { ...idle, waitingFor: [{ ...down, reason }] }] as const;
  const node = await nodeWith([202, { requestId: 7 }], waits, waits, [200, { ...idle, completedId: 7 }]);
  expect(await eraseValues([node], { timeoutMs: 1 })).toMatchObject({ isComplete });
});

it('eraseValues() throws the code with which a node refuses it', async () => {
  const node = await nodeWith([403, { code: 'FORBIDDEN' }]);
  await expect(eraseValues([node])).rejects.toMatchObject({ code: 'FORBIDDEN' });
});
