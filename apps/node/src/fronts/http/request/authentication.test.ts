import { RequestError } from '@kv/cluster-node';
import { expect, it } from 'vitest';
import { createHttpApp } from '../app.ts';

it('a request that may have changed the cluster is written down, with who sent it and what came of it', async () => {
  const noted: unknown[] = [];
  const notReady = (): never => {
    throw new RequestError('NOT_READY', 'this node is starting');
  };
  const app = createHttpApp({
    ...{ member: notReady, status: () => undefined, connections: () => 0, nameOf: (id) => id, maxValueBytes: 1 },
    access: { callerOf: () => ({ certificate: 'admin' }), control: notReady },
    log: { info: (event, fields) => noted.push([event, fields]), warn: () => undefined, error: () => undefined },
  });
  const ask = async (method: string, url: string): Promise<void> => {
    const incoming = { url, method, headers: {}, socket: { remoteAddress: '127.0.0.1' } };
    await app.fetch(new Request(`http://x${url}`, { method }), { incoming });
  };
  await ask('DELETE', '/v1/keyspaces/shop?confirm=shop');
  await ask('DELETE', '/v1/keyspaces/shop/keys/secret');
  await ask('GET', '/v1/keyspaces/shop');
  await ask('DELETE', '/v1/backups/00000000-0000-4000-8000-000000000001/log/0000000001.log');
  await ask('DELETE', '/v1/access/abcdefgh');
  await ask('DELETE', `/v1/access/kv_abcdefgh_${'-secret'.repeat(6)}`);
  await ask('DELETE', `/v1/access/kv%5Fabcdefgh%5F${'-secret'.repeat(6)}`);
  await ask('DELETE', `/v1/access/abcdefgh_${'-secret'.repeat(6)}`);
  await ask('DELETE', `/v1/access//kv_abcdefgh_${'-secret'.repeat(6)}`);
  await ask('DELETE', '/v1/keyspaces/kv_customer_orders?confirm=kv_customer_orders');
  const common = { certificate: 'admin', status: 503, address: '127.0.0.1' };
  expect(noted).toEqual([
    ['audit', { ...common, action: 'DELETE /v1/keyspaces/shop' }],
    ['audit', { ...common, action: 'DELETE /v1/access/abcdefgh' }],
    ['audit', { ...common, action: 'DELETE /v1/access/kv_abcdefgh' }],
    ['audit', { ...common, action: 'DELETE /v1/access/kv%5Fabc' }],
    ['audit', { ...common, action: 'DELETE /v1/access/abcdefgh' }],
    ['audit', { ...common, action: 'DELETE /v1/access//kv_abcdefgh', status: 404 }],
    ['audit', { ...common, action: 'DELETE /v1/keyspaces/kv_customer_orders' }],
  ]);
});
