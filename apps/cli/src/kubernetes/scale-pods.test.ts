/** `kv scale` with stand-ins on loopback: one for the API of Kubernetes, which speaks HTTPS, and one for a node. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { TestCertificates } from '@kv/node/testing';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { scale as run } from '../testing/commands.ts';
import { type ClusterSize, nextStep, scalePods } from './scale-pods.ts';
import { accountOfPod, StatefulSet } from './stateful-set.ts';

const memberOf = (pod: number) => ({ name: `kv-${pod}`, address: `kv-${pod}.kv.default.svc:7400`, state: 'alive' });

describe('the pods of a cluster', () => {
  let folder: string;
  let servers: Server[];
  let set: StatefulSet;
  /** Numbers of the pods whose members there are. */
  let members: Set<number>;
  let leaving: number;
  let wanted: number;
  let replicas: number;
  let version: number;
  let refusal: string | undefined;
  /** The steps that were taken, in their order. */
  let done: string[];

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'kv-scale-'));
    [members, leaving, wanted, replicas, version, refusal, done] = [new Set([0, 1, 2]), 0, 3, 3, 1, undefined, []];
    const certificates = await TestCertificates.create();
    const { certificate: cert, key } = await certificates.member('00000000-0000-4000-8000-000000000001');
    const kubernetes = createTlsServer({ cert, key }, (asked, response) => void answerAsKubernetes(asked, response));
    servers = [kubernetes, createServer(answerAsNode)];
    for (const server of servers) {
      await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
    }
    const [api = '', node] = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
    vi.stubEnv('KV_URL', `kv://${node}`);
    const files = { token: 'secret\n', namespace: 'shop', 'ca.crt': certificates.authority.certificate };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    set = new StatefulSet('kv', { address: api, folder });
  });
  afterEach(() => {
    for (const server of servers) server.close();
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });

  const send = (response: ServerResponse, status: number, body?: object): void => {
    response.writeHead(status, { 'content-type': 'application/json' }).end(body && JSON.stringify(body));
  };

  async function answerAsKubernetes(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url, headers } = request;
    if (headers.authorization !== 'Bearer secret') return send(response, 401, { message: 'Unauthorized' });
    if (refusal !== undefined) return send(response, 403, { message: refusal });
    const volume = /^\/api\/v1\/namespaces\/shop\/persistentvolumeclaims\/(.*)$/.exec(url ?? '')?.[1];
    if (method === 'DELETE' && volume !== undefined) {
      done.push(`${volume} is removed`);
      return send(response, volume === 'data-kv-3' ? 404 : 200, {});
    }
    if (url !== '/apis/apps/v1/namespaces/shop/statefulsets/kv/scale') return send(response, 404, {});
    if (method === 'PATCH') {
      const { metadata, spec } = (await json(request)) as { metadata: object; spec: { replicas: number } };
      expect(headers['content-type']).toBe('application/merge-patch+json');
      expect(metadata).toEqual({ resourceVersion: String(version) });
      ({ replicas } = spec);
      version += 1;
      done.push(`${replicas} pods`);
    }
    return send(response, 200, { metadata: { resourceVersion: String(version) }, spec: { replicas } });
  }

  function answerAsNode({ method, url }: IncomingMessage, response: ServerResponse): void {
    if (method === 'DELETE') {
      leaving = 1;
      done.push(`${url?.split('/').at(-1)} leaves`);
      return send(response, 202);
    }
    const decision = { acts: true, because: 'the test wants it' };
    const scaling = { members: members.size - leaving, wanted, decision };
    return send(response, 200, { members: [...members].map(memberOf), scaling });
  }

  /** Each of these happens before the next look. @returns what was said */
  async function follow(...events: (() => unknown)[]): Promise<string[]> {
    const stop = new AbortController();
    const said: string[] = [];
    await scalePods(set, () => ({ addresses: [process.env['KV_URL']!.slice(5)], variables: {} }), {
      stopped: stop.signal,
      say: (message) => said.push(message),
      wait: async () => {
        const event = events.shift();
        if (event === undefined) stop.abort();
        event?.();
      },
    });
    return said;
  }

  const nothing = (): void => undefined;

  it('start as nodes are wanted, and end only after their members have left', async () => {
    const said = await follow(
      () => (wanted = 5),
      () => members.add(4),
      () => members.add(3),
      () => (wanted = 4),
      nothing,
      () => {
        members.delete(4);
        leaving = 0;
      },
      ...[nothing, nothing],
    );
    expect(done).toEqual([...['data-kv-3 is removed', 'data-kv-4 is removed', '5 pods'], ...['kv-4 leaves', '4 pods']]);
    expect(said).toEqual([
      'there are to be 5 pods: the test wants it',
      'kv-4 gives its data to the others, and then leaves: the test wants it',
      'there are to be 4 pods: no member is in the others',
    ]);
  });

  it('start again, with their volumes, if somebody has ended them', async () => {
    members.add(3);
    wanted = 4;
    expect(await follow(nothing)).toEqual(['there are to be 4 pods: a member has none']);
    expect(done).toEqual(['4 pods']);
  });

  it('wait for whoever does not answer, which is told once', async () => {
    wanted = 4;
    refusal = 'kv-autoscaler may not';
    const said = await follow(nothing, () => (refusal = undefined));
    expect(said).toEqual(['Kubernetes refuses: kv-autoscaler may not', 'there are to be 4 pods: the test wants it']);
    await new Promise((resolve) => servers[0]?.close(resolve));
    await expect(set.readScale()).rejects.toThrow('Kubernetes does not answer at 127.0.0.1:');
  });
});

describe('the next step', () => {
  const size = (pods: readonly number[], scaling: Partial<ClusterSize['scaling']> = {}): ClusterSize => ({
    members: pods.map(memberOf),
    scaling: { members: pods.length, wanted: pods.length, decision: { acts: true, because: '' }, ...scaling },
  });
  const passive = { acts: false, because: '' };
  const cutOff = [memberOf(0), ...[1, 2].map((pod) => ({ ...memberOf(pod), state: 'down' }))];

  it.each([
    ['nothing while a pod starts', 4, size([0, 1, 2], { wanted: 4 }), undefined],
    ['nothing while a member leaves', 4, size([0, 1, 2, 3], { members: 3, wanted: 2 }), undefined],
    ['no end of a pod before the last', 4, size([0, 1, 3]), undefined],
    ['no end of pods where the cluster does not decide', 5, size([0, 1, 2], { decision: passive }), undefined],
    ['no end of pods where a node is cut off', 4, { ...size([0, 1, 2]), members: cutOff }, undefined],
    ['no start of pods there', 3, { ...size([0, 1, 2], { wanted: 4 }), members: cutOff }, undefined],
    ['the end of a pod that never became a member', 4, size([0, 1, 2]), { type: 'end', replicas: 3 }],
    ['the last member first', 3, size([0, 1, 2], { wanted: 1 }), { type: 'leave', member: 'kv-2' }],
  ])('is %s', (_, replicas, found, step) => {
    expect(nextStep('kv', replicas, found)).toEqual(step);
  });

  it('is none where no member is in a pod of the set: all pods would end', () => {
    expect(() => nextStep('kv-a', 3, size([0, 1, 2]))).toThrow('no member has an address like kv-a-0.kv-a.default.svc');
  });
});

it('is asked where Kubernetes says, in a pod only', async () => {
  expect(accountOfPod({ KUBERNETES_SERVICE_HOST: 'fd00::1', KUBERNETES_SERVICE_PORT: '6443' })).toMatchObject({
    address: '[fd00::1]:6443',
  });
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '');
  await expect(run(['statefulset/kv'])).rejects.toThrow('only works in a pod of Kubernetes');
  await expect(run(['kv'])).rejects.toThrow('write kv scale statefulset/NAME');
  vi.unstubAllEnvs();
});
