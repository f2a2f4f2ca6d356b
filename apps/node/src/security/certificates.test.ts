import { createPrivateKey, X509Certificate } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { holderOf } from './certificate-holder.ts';
import { certify, createAuthority, validFor } from './certificates.ts';

const clusterId = '11111111-1111-4111-8111-111111111111';
const id = '00000000-0000-4000-8000-000000000001';
const member = { type: 'member', clusterId, id } as const;
const authority = await createAuthority(clusterId);
const issuer = new X509Certificate(authority.certificate);
const dayMs = 86_400_000;

describe('the certificate of a member', async () => {
  const { certificate: pem, key } = await certify(authority, member, ['kv-0.kv.default.svc', '10.0.0.1', 'fd00::7']);
  const certificate = new X509Certificate(pem);

  it('is signed by the authority of its cluster, and by no other of the same name', async () => {
    const other = new X509Certificate((await createAuthority(clusterId)).certificate);
    expect(other.subject).toBe(issuer.subject);
    expect(certificate.verify(issuer.publicKey)).toBe(true);
    expect(certificate.checkIssued(issuer)).toBe(true);
    expect(certificate.verify(other.publicKey)).toBe(false);
    expect(certificate.checkIssued(other)).toBe(false);
    expect([issuer.ca, certificate.ca]).toEqual([true, false]);
  });

  it('matches its own private key, and not the key of the authority', () => {
    expect(certificate.checkPrivateKey(createPrivateKey(key))).toBe(true);
    expect(certificate.checkPrivateKey(createPrivateKey(authority.key))).toBe(false);
  });

  it('names the member, its hosts and loopback', () => {
    expect(holderOf(certificate)).toEqual(member);
    for (const host of ['kv-0.kv.default.svc', 'localhost']) expect(certificate.checkHost(host)).toBe(host);
    for (const address of ['10.0.0.1', 'fd00::7', '127.0.0.1', '::1'])
      expect(certificate.checkIP(address)).toBe(address);
    expect(certificate.checkHost('kv-1.kv.default.svc')).toBeUndefined();
  });

  it('names an international host in Punycode, and an address without its zone', async () => {
    const made = new X509Certificate(
      (await certify(authority, member, ['bücher.example', 'fe80::1%eth0'])).certificate,
    );
    expect([made.checkHost('xn--bcher-kva.example'), made.checkIP('fe80::1')]).toEqual([
      'xn--bcher-kva.example',
      'fe80::1',
    ]);
  });

  it('is valid from a day ago for two years, its authority for ten', () => {
    const daysLeft = (of: X509Certificate) => Math.round((Date.parse(of.validTo) - Date.now()) / dayMs);
    expect([daysLeft(certificate), daysLeft(issuer)]).toEqual([730, 3650]);
    for (const each of [certificate, issuer]) {
      expect(Math.round((Date.now() - Date.parse(each.validFrom)) / dayMs)).toBe(1);
    }
  });
});

it('certify makes a client certificate with a name, no hosts, and the given validity', async () => {
  const client = { type: 'client', clusterId, name: 'admin' } as const;
  const { certificate: pem } = await certify(authority, client, [], validFor(-0.5));
  const certificate = new X509Certificate(pem);
  expect(holderOf(certificate)).toEqual(client);
  expect(certificate.checkHost('localhost')).toBeUndefined();
  expect(Date.parse(certificate.validTo)).toBeLessThan(Date.now());
});

it('certify rejects a client name that is empty, too long, or has a colon or a space', async () => {
  for (const name of ['', 'a:b', 'a b', `${'a'.repeat(65)}`]) {
    await expect(certify(authority, { type: 'client', clusterId, name })).rejects.toThrow(
      /the name of a client must have/,
    );
  }
});
