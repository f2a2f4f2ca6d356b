import { once } from 'node:events';
import { type AddressInfo, createServer, Server } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { freeRange, isFree } from './ports.ts';

it('free ports begin above the highest port that fetch refuses', async () => {
  // fetch refuses the port before it connects.
  await expect(fetch(`http://127.0.0.1:${freeRange.from - 1}`)).rejects.toMatchObject({
    cause: { message: 'bad port' },
  });
});

it('a port on which a server answers is taken, also if the system lets another listen there', async () => {
  const server = createServer();
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const listen = vi.spyOn(Server.prototype, 'listen').mockImplementationOnce(function (this: Server, _, listening) {
    return this.listen(0, '127.0.0.1', listening);
  });
  expect(await isFree((server.address() as AddressInfo).port)).toBe(false);
  expect(listen).toHaveBeenCalledTimes(2);
});
