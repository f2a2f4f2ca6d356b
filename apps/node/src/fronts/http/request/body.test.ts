import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { readBoundedBody } from './body.ts';

/** Returns a request whose client disconnected before its body was read. */
async function broken(received: string, error?: Error): Promise<IncomingMessage> {
  const incoming = new IncomingMessage(new Socket());
  if (received !== '') incoming.push(received);
  const closed = new Promise((resolve) => incoming.once('close', resolve));
  incoming.destroy(error);
  await closed;
  return incoming;
}

describe('readBoundedBody', () => {
  it.each([
    ['nothing', '', undefined],
    ['a part of it', 'x', undefined],
    ['a part of it, with an error,', 'x', new Error('aborted')],
  ])(
    'rejects with INVALID_BODY if %s had arrived when the connection broke before the call',
    async (_name, received, error) => {
      await expect(readBoundedBody(await broken(received, error), 100)).rejects.toMatchObject({ code: 'INVALID_BODY' });
    },
  );
});
