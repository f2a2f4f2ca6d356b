/** Reads who a certificate belongs to: a URI in its `subjectAltName` names the holder. Its subject proves nothing. */
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { splitAddress } from '../config/listen-address.ts';

export type Holder =
  | { readonly type: 'member'; readonly clusterId: string; readonly id: string }
  | { readonly type: 'client'; readonly clusterId: string; readonly name: string };

/** The allowed names of clients. */
export const clientNamePattern = /^[A-Za-z0-9][\w.-]{0,63}$/;

export function uriOf(holder: Holder): string {
  return `urn:kv:${holder.clusterId}:${holder.type}:${holder.type === 'member' ? holder.id : holder.name}`;
}

/** Undefined: the certificate names nobody, as one that was not made for a cluster. */
export function holderOf({ subjectAltName = '' }: Pick<X509Certificate, 'subjectAltName'>): Holder | undefined {
  for (const [, kind, value = ''] of subjectAltName.matchAll(alternativeName)) {
    const [, clusterId = '', type, name = ''] =
      (kind === 'URI' && /^urn:kv:([^:]+):([^:]+):([^:]+)$/.exec(value)) || [];
    if (type === 'member') return { type, clusterId, id: name };
    if (type === 'client') return { type, clusterId, name };
  }
  return undefined;
}

/**
 * Whether the certificate is that of a member: it names it or, where it names nobody, the host of its address.
 *
 * @param address undefined where it is not known: only the name counts then
 */
export function isOfMember(
  certificate: X509Certificate,
  { clusterId, id }: { readonly clusterId: string; readonly id: string },
  address: string | undefined,
): boolean {
  const holder = holderOf(certificate);
  if (holder !== undefined) return uriOf(holder) === uriOf({ type: 'member', clusterId, id });
  if (address === undefined) return false;
  const { host } = splitAddress(address);
  const named = isIP(host) === 0 ? certificate.checkHost(host, { subject: 'never' }) : certificate.checkIP(host);
  return named !== undefined;
}

/** For people: whom the certificate names. Short, because a stranger may have written it. */
export function describeHolder(certificate: Pick<X509Certificate, 'subjectAltName'>): string {
  const holder = holderOf(certificate);
  return (holder === undefined ? (certificate.subjectAltName ?? 'nobody') : uriOf(holder)).slice(0, 200);
}

/** Node puts a value in quotes that holds a comma, so that none can look like two. */
const alternativeName = /([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/gy;
