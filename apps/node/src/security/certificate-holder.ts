/** Reads who a certificate belongs to: a URI in its `subjectAltName` names the holder. Its subject proves nothing. */
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { splitAddress } from '../config/listen-address.ts';
import { descendsFrom } from './successor.ts';

export type Holder =
  | { readonly type: 'member'; readonly clusterId: string; readonly id: string }
  | { readonly type: 'client'; readonly clusterId: string; readonly name: string };

/** The allowed names of clients. */
export const clientNamePattern = /^[A-Za-z0-9][\w.-]{0,63}$/;

export function uriOf(holder: Holder): string {
  return `urn:kv:${holder.clusterId}:${holder.type}:${holder.type === 'member' ? holder.id : holder.name}`;
}

/** Returns undefined if the certificate names no holder, as when it was not made for a cluster. */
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
 * True if the certificate belongs to the member: it names the member or an earlier member of the same server, or it has no
 * holder and names the member's host.
 * @param address undefined if it is unknown. Then only the holder counts
 */
export function isOfMember(
  certificate: X509Certificate,
  { clusterId, id }: { readonly clusterId: string; readonly id: string },
  address: string | undefined,
): boolean {
  const holder = holderOf(certificate);
  if (holder !== undefined)
    return holder.type === 'member' && holder.clusterId === clusterId && descendsFrom(id, holder.id);
  if (address === undefined) return false;
  const { host } = splitAddress(address);
  const named = isIP(host) === 0 ? certificate.checkHost(host, { subject: 'never' }) : certificate.checkIP(host);
  return named !== undefined;
}

/** Describes the holder for messages. The text is truncated, because it is untrusted. */
export function describeHolder(certificate: Pick<X509Certificate, 'subjectAltName'>): string {
  const holder = holderOf(certificate);
  return (holder === undefined ? (certificate.subjectAltName ?? 'nobody') : uriOf(holder)).slice(0, 200);
}

/** Node quotes a value that contains a comma, so one value cannot pass for two. */
const alternativeName = /([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/gy;
