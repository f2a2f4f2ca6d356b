/**
 * Makes the certificates of a cluster: its own authority, and certificates for members and clients. A node only reads
 * certificates, and never loads this module nor the library behind it.
 */
import 'reflect-metadata';
import { createPrivateKey, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { clientNamePattern, type Holder, uriOf } from './certificate-holder.ts';

/** A certificate and its private key, as PEM. */
export interface Credential {
  readonly certificate: string;
  readonly key: string;
}

export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const dayMs = 86_400_000;
const authorityDays = 3650;
export const certificateDays = 730;

/** The validity starts a day ago, because clocks differ. */
export function validFor(days: number, now = Date.now()): Validity {
  return { notBefore: new Date(now - dayMs), notAfter: new Date(now + days * dayMs) };
}

/** A new certificate authority. Whoever has its key can pretend to be any member and any client. */
export async function createAuthority(clusterId: string, validity = validFor(authorityDays)): Promise<Credential> {
  const keys = await generateKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned({
    ...validity,
    serialNumber: serialNumber(),
    name: [{ CN: [`kv ${clusterId}`] }],
    keys,
    signingAlgorithm: algorithm,
    extensions: [
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return credentialOf(certificate, keys);
}

/**
 * A certificate for a member or a client, with a key of its own. It never outlives the authority.
 *
 * @param holder undefined makes a certificate for any member on one of these hosts
 * @param hosts names and IP addresses under which a member is reached, beside those of loopback
 * @throws RangeError if the name of a client is invalid
 */
export async function certify(
  authority: Credential,
  holder: Holder | undefined,
  hosts: readonly string[] = [],
  validity = validFor(certificateDays),
): Promise<Credential> {
  if (holder?.type === 'client' && !clientNamePattern.test(holder.name)) {
    throw new RangeError(
      `the name of a client must have at most 64 letters, digits, ".", "_" and "-", got ${holder.name}`,
    );
  }
  const issuer = new X509Certificate(authority.certificate);
  const keys = await generateKeys();
  const certificate = await X509CertificateGenerator.create({
    notBefore: validity.notBefore,
    notAfter: validity.notAfter < issuer.notAfter ? validity.notAfter : issuer.notAfter,
    serialNumber: serialNumber(),
    subject: [{ CN: [holder === undefined ? 'kv' : holder.type === 'member' ? holder.id : holder.name] }],
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await signingKeyOf(authority),
    signingAlgorithm: algorithm,
    extensions: [
      new BasicConstraintsExtension(false, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
      await AuthorityKeyIdentifierExtension.create(issuer.publicKey),
      ...extensionsFor(holder, hosts),
    ],
  });
  return credentialOf(certificate, keys);
}

function extensionsFor(holder: Holder | undefined, hosts: readonly string[]): Extension[] {
  const uris = holder === undefined ? [] : [{ type: 'url', value: uriOf(holder) } as const];
  if (holder?.type === 'client') {
    return [new ExtendedKeyUsageExtension([ExtendedKeyUsage.clientAuth]), new SubjectAlternativeNameExtension(uris)];
  }
  const names = [...new Set([...hosts, 'localhost', '127.0.0.1', '::1'])];
  return [
    new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
    new SubjectAlternativeNameExtension([...uris, ...names.map(alternativeName)]),
  ];
}

/** A certificate holds an address without its zone, and an international name in Punycode, as clients ask for it. */
function alternativeName(host: string): { type: 'dns' | 'ip'; value: string } {
  if (isIP(host) !== 0) return { type: 'ip', value: host.replace(/%.*/, '') };
  return { type: 'dns', value: /\P{ASCII}/u.test(host) ? domainToASCII(host) : host };
}

function generateKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
}

async function signingKeyOf({ key }: Credential): Promise<webcrypto.CryptoKey> {
  const der = createPrivateKey(key).export({ type: 'pkcs8', format: 'der' });
  return webcrypto.subtle.importKey('pkcs8', der, algorithm, false, ['sign']);
}

async function credentialOf(certificate: X509Certificate, keys: webcrypto.CryptoKeyPair): Promise<Credential> {
  const der = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey));
  const key = createPrivateKey({ key: der, type: 'pkcs8', format: 'der' }).export({ type: 'pkcs8', format: 'pem' });
  return { certificate: `${certificate.toString('pem')}\n`, key: String(key) };
}

/** A random positive number of 16 bytes, so that serial numbers do not collide. */
function serialNumber(): string {
  return `4${randomBytes(16).toString('hex').slice(1)}`;
}
