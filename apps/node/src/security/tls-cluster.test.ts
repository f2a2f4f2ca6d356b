import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@kv/client-sdk';
import { FrameDecoder, type Hello } from '@kv/wire';
import { allFeatures, anyClusterId, thisRelease } from '@kv/wire/internal';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { helloFrame } from '../network/connection.ts';
import { problemOf, RawConnection, type RawRequest, type RawResponse, send } from '../testing/raw-http.ts';
import { type ClientTls, clusterId, TestCertificates } from '../testing/test-certificates.ts';
import { eventually, memberId, TestCluster } from '../testing/test-cluster.ts';
import { certify, validFor } from './certificates.ts';

const certificates = await TestCertificates.create();
const stranger = await TestCertificates.create();
const ca = certificates.authority.certificate;
const admin = await certificates.client();
const memberOfTwo = certificates.shownBy(await certificates.member(memberId(1)));

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ certificates, logged: true });
});
afterAll(() => cluster.close());

function ask(path: string, tls: ClientTls | undefined, more: Partial<RawRequest> = {}): Promise<RawResponse> {
  return send({ port: cluster.ports[0] ?? 0, path, ...(tls !== undefined && { tls }), ...more });
}

describe('a cluster with certificates', () => {
  it('serves its clients over TLS, through any node', async () => {
    const path = '/v1/keyspaces/default/keys/a';
    expect((await ask(path, admin, { method: 'PUT', body: 'one' })).status).toBe(204);
    for (const port of cluster.ports) {
      const answer = await ask(path, admin, { port });
      expect([answer.status, answer.body.toString()]).toEqual([200, 'one']);
    }
  });

  it('serves the SDK over frames, and refuses a client without a certificate', async () => {
    const nodes = cluster.ports.map((port) => `127.0.0.1:${port}`);
    const { cert: certificate = '', key = '' } = admin;
    const kv = await connect({ nodes, tls: { ca, certificate, key } });
    await kv.keyspace('default').set('b', 'two', { w: 3 });
    expect(await kv.keyspace('default').get('b', { r: 3 })).toBe('two');
    await kv.close();
    await expect(connect({ nodes, tls: { ca } })).rejects.toThrow(/show a certificate/);
  });

  it('shows the expiry of the node certificate in the status', async () => {
    const { body } = await ask('/v1/cluster/status', admin);
    const { certificateExpires } = JSON.parse(body.toString()) as { certificateExpires: string };
    expect(Math.round((Date.parse(certificateExpires) - Date.now()) / 86_400_000)).toBe(730);
    const front = (await ask('/', admin)).body.toString();
    expect(front).toContain(`--cert admin.pem --key admin.key -X PUT https://127.0.0.1:${cluster.ports[0]}/`);
  });

  it('names a client certificate that expires in its status and its metrics', async () => {
    const lastDays = validFor(730, Date.now() - 720 * 86_400_000);
    const old = await certificates.client({ type: 'client', clusterId, name: 'old' }, lastDays);
    const { expiring } = JSON.parse((await ask('/v1/cluster/status', old)).body.toString()) as { expiring: unknown };
    expect(expiring).toMatchObject([{ kind: 'client-certificate', name: 'old' }]);
    const metrics = (await ask('/metrics', admin)).body.toString();
    expect(metrics).toMatch(/^kv_credential_expires_seconds\{kind="client-certificate",name="old",id=""\} 86\d{4}\b/m);
  });

  it('answers 401 without a valid certificate, except on /livez and /readyz', async () => {
    const otherCluster = { type: 'client', clusterId: memberId(9), name: 'admin' } as const;
    const refused: [why: string, tls: ClientTls, reason: RegExp][] = [
      ['no certificate', { ca }, /show a certificate/],
      ['of another authority', { ...(await stranger.client()), ca }, /UNABLE_TO_VERIFY_LEAF_SIGNATURE/],
      ['expired', await certificates.client(undefined, validFor(-0.5)), /CERT_HAS_EXPIRED/],
      ['of another cluster', await certificates.client(otherCluster), /does not belong to cluster 1111/],
    ];
    for (const [why, tls, reason] of refused) {
      const answer = await ask('/v1/keyspaces/default/keys/a', tls, { method: 'PUT', body: why });
      expect([why, answer.status]).toEqual([why, 401]);
      expect(problemOf(answer)).toMatchObject({
        code: 'UNAUTHENTICATED',
        detail: expect.stringMatching(reason) as string,
      });
    }
    for (const path of ['/livez', '/readyz']) expect((await ask(path, { ca })).status).toBe(200);
    const metrics = (await ask('/metrics', admin)).body.toString();
    const counted = [...metrics.matchAll(/^kv_access_refused_total\{reason="(.+)"\} [1-9]/gm)].map(
      ([, reason]) => reason,
    );
    expect(counted).toEqual(expect.arrayContaining(['no-certificate', 'untrusted', 'other-cluster']));
  });

  it('answers plain HTTP with TLS_REQUIRED', async () => {
    const answer = await ask('/v1/cluster/status', undefined);
    expect([answer.status, problemOf(answer)['code']]).toEqual([400, 'TLS_REQUIRED']);
  });
});

describe('the hello of a member', () => {
  function helloOf(role: Hello['role'], nodeId: string): Uint8Array {
    const protocol = {
      lowestProtocol: 1,
      highestProtocol: thisRelease,
      features: allFeatures,
      codecs: [],
      generation: 1,
    };
    const ofCluster = role === 'client' ? anyClusterId : clusterId;
    const authentication = new Uint8Array(0);
    return helloFrame({ type: 'hello', ...protocol, clusterId: ofCluster, nodeId, role, authentication });
  }

  /** Returns the error code that a node sends after its own hello, if any. */
  async function answerTo(tls: ClientTls, hello: Uint8Array): Promise<string | undefined> {
    const connection = new RawConnection(cluster.ports[0] ?? 0, tls);
    const frames = () => new FrameDecoder().push(connection.bytes.subarray(connection.bytes.indexOf('\r\n\r\n') + 4));
    await connection.write('GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: kv/1\r\n\r\n');
    await eventually(() => connection.text.includes('101 Switching') && frames().length === 1);
    await connection.write(Buffer.concat([hello, Buffer.from([0, 0, 0, 1, 0])]));
    await eventually(() => frames().length > 1);
    connection.socket.destroy();
    const message = frames()[1]?.message;
    return message?.type === 'error' ? message.code : undefined;
  }

  it('is accepted only with the certificate of that member, so a replay fails', async () => {
    const recorded = helloOf('node', memberId(1));
    const three = certificates.shownBy(await certificates.member(memberId(2)));
    const expired = certificates.shownBy(await certificates.member(memberId(1), validFor(-0.5)));
    for (const tls of [{ ca }, admin, three, expired, stranger.shownBy(await stranger.member(memberId(1)))]) {
      expect(await answerTo({ ...tls, ca }, recorded)).toBe('UNAUTHENTICATED');
    }
    const metrics = (await ask('/metrics', admin)).body.toString();
    const lines = readFileSync(join(cluster.dataFolder(0), 'node.log'), 'utf8').split('\n');
    for (const reason of ['other-member', 'untrusted']) {
      expect(metrics).toMatch(new RegExp(`^kv_access_refused_total\\{reason="${reason}"\\} [1-9]`, 'm'));
      const named = lines.filter((line) => line.includes('access-refused') && line.includes(reason));
      expect(named).toEqual([expect.stringContaining('"address":"127.0.0.1"')]);
    }
    // With the right certificate the hello passes, and only the malformed frame after it is refused.
    expect(await answerTo(memberOfTwo, recorded)).toBe('MALFORMED');
  });

  it('that has left gets NOT_A_MEMBER, although its certificate names only its host', async () => {
    const former = helloOf('node', memberId(7));
    const ofHost = certificates.shownBy(await certify(certificates.authority, undefined, ['gone.example.com']));
    expect(await answerTo(ofHost, former)).toBe('NOT_A_MEMBER');
    for (const tls of [{ ca }, stranger.shownBy(await stranger.member(memberId(7)))]) {
      expect(await answerTo({ ...tls, ca }, former)).toBe('UNAUTHENTICATED');
    }
  });

  it('needs a certificate of this cluster, as the hello of a client does', async () => {
    const foreign = await certify(certificates.authority, { type: 'member', clusterId: memberId(9), id: memberId(1) });
    expect(await answerTo(certificates.shownBy(foreign), helloOf('node', memberId(1)))).toBe('UNAUTHENTICATED');
    expect(await answerTo({ ca }, helloOf('client', memberId(7)))).toBe('UNAUTHENTICATED');
    expect(await answerTo(admin, helloOf('client', memberId(7)))).toBe('MALFORMED');
  });
});
