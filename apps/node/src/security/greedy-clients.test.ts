/** Clients that request a lot and read nothing leave memory for other clients, even for those with the same token. */
// @module-tag thorough
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RawConnection, type RawResponse, send } from '../testing/raw-http.ts';
import { TestCertificates } from '../testing/test-certificates.ts';
import { eventually, TestCluster } from '../testing/test-cluster.ts';

const certificates = await TestCertificates.create();
const tls = { ca: certificates.authority.certificate };
const keys = '/v1/keyspaces/default/keys';
const large = 'x'.repeat(1024 * 1024);

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ certificates });
});
afterAll(() => cluster.close());

async function makeToken(): Promise<string> {
  const body = JSON.stringify({ name: 'test', allow: [{ verbs: ['get', 'put', 'scan'] }] });
  const administrator = await certificates.client();
  const made = await send({ port: portOf(), path: '/v1/access', method: 'POST', body, tls: administrator });
  return (JSON.parse(made.body.toString()) as { readonly token: string }).token;
}

const portOf = (): number => cluster.ports[0] ?? 0;

function ask(token: string, method: string, path: string, body = ''): Promise<RawResponse> {
  return send({ port: portOf(), method, path, body, tls, headers: { authorization: `Bearer ${token}` } });
}

it('connections that do not read their answers do not block other requests', async () => {
  const [greedy, other] = [await makeToken(), await makeToken()];
  expect((await ask(greedy, 'PUT', `${keys}/large`, large)).status).toBe(204);
  const { admission } = cluster.node(0).member;
  const deaf = [1, 2, 3].map(() => new RawConnection(portOf(), tls));
  for (const { socket } of deaf) {
    socket.pause();
    const get = `GET ${keys}/large HTTP/1.1\r\nhost: x\r\nauthorization: Bearer ${greedy}\r\n\r\n`;
    socket.write(get.repeat(80));
  }
  let held = 0;
  await eventually(async () => {
    const before = held;
    await new Promise((resolve) => setTimeout(resolve, 200));
    held = admission.heldBytes;
    return held === before && held > 24 * 1024 * 1024;
  });
  for (const token of [other, greedy]) {
    expect((await ask(token, 'PUT', `${keys}/small`, 'x')).status).toBe(204);
    expect((await ask(token, 'GET', `${keys}/small`)).status).toBe(200);
  }
  expect((await ask(other, 'PUT', `${keys}/large`, large)).status).toBe(204);
  expect((await ask(other, 'GET', `${keys}?prefix=small`)).status).toBe(200);
  for (const { socket } of deaf) socket.destroy();
});
