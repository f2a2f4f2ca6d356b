/**
 * The folder of a server that joined a cluster:
 *
 *     .data/
 *       node.yaml       the node's configuration
 *       topology.json   the cluster as it began, or was when the server was invited, and this server
 *       security/       ca.pem, certificate.pem, certificate.key
 *       store/          the node's own files
 */
import { randomUUID, X509Certificate } from 'node:crypto';
import { existsSync, renameSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { MemberConfig, TopologyConfig } from '@kv/cluster-node';
import { makeFolder } from '@kv/member-host';
import { encodeFounding, foundingFile, holderOf, uriOf } from '@kv/node/formats';
import { readPem } from '@kv/node/system';
import { stringify } from 'yaml';
import { CommandError } from '../terminal/command-error.ts';
import { hostOf } from './typed-server.ts';
import type { Invitation } from './invitation.ts';
import { joiningAddress } from './joining-address.ts';
import { writeWhole } from './write-whole.ts';

export interface JoinedFolder {
  readonly path: string;
  readonly configuration: string;
  /** The host of the member's address. */
  readonly host: string;
  /** Where the node listens. */
  readonly listen: string;
  /** True if the folder already belonged to this member and now has a new certificate. The node may be running. */
  readonly isRenewed: boolean;
}

/**
 * Writes the files that a node starts from. In an existing folder of the same member it replaces an older certificate,
 * but keeps the configuration, which the user may have changed.
 * @throws CommandError if the folder belongs to another member
 */
export function writeJoinedFolder(name: string, invitation: Invitation): JoinedFolder {
  const path = resolve(name);
  const file = (relative: string): string => join(path, relative);
  const chosen = invitation.earlier?.find((each) => holds(file('security/certificate.pem'), each)) ?? invitation;
  const { node, topology, joining, replace, nodesOnMachine = 1, ca, certificate, key } = chosen;
  const isKnown = isOfSameMember(path, file('security/certificate.pem'), certificate);
  const isRenewed = isKnown && isNewer(certificate, readPem(file('security/certificate.pem')));
  const { address = '' } = joining ?? topology.members.find((member) => member.name === node) ?? {};
  const listen = joiningAddress(address);
  makeFolder(path);
  makeFolder(file('security'));
  writeWhole(file('security/.gitignore'), '*\n');
  // Commands such as `kv status` find the cluster by this file, even if all other members have left or are lost.
  const members = joining === undefined ? topology.members : [...topology.members, joining];
  writeWhole(file('topology.json'), `${JSON.stringify({ ...topology, members }, undefined, 2)}\n`);
  // The user can move the folder, because its paths begin at the configuration file.
  const beside = (relative: string): string => `\${configDir}/${relative}`;
  const configuration = {
    node,
    ...(joining === undefined ? { topology: beside('topology.json') } : joinOptions(topology, joining)),
    // A replacement gets the weight that the replaced member has now.
    ...(replace === undefined ? joining?.weight !== undefined && { weight: joining.weight } : { replace }),
    data: beside('store'),
    ...(listen !== address && { listen }),
    ...(nodesOnMachine > 1 && { nodesOnMachine }),
    tlsCa: beside('security/ca.pem'),
    tlsCertificate: beside('security/certificate.pem'),
    tlsKey: beside('security/certificate.key'),
  };
  if (!isKnown || !existsSync(file('node.yaml'))) writeWhole(file('node.yaml'), stringify(configuration));
  if (joining === undefined) issueTicket(file('store'), isKnown);
  if (isRenewed || !isKnown) {
    addAuthority(file('security/ca.pem'), ca);
    writeWhole(file('security/certificate.key'), key, 0o600);
    // The certificate is written last: a folder that has one counts as complete.
    writeWhole(file('security/certificate.pem'), certificate);
  }
  return { path, configuration: file('node.yaml'), host: hostOf(address), listen, isRenewed };
}

/**
 * Gives a new folder the ticket that lets its node take part in founding the cluster. The folder has it from its first moment on. The
 * folder of a known member is never made again: if it is gone or its disk was exchanged, the data is lost, and the node refuses to start.
 */
function issueTicket(store: string, isKnown: boolean): void {
  const ticket = encodeFounding({ ticket: randomUUID() });
  const has = (name: string): boolean => existsSync(join(store, name));
  if (!isKnown && !existsSync(store)) {
    makeFolder(`${store}.new`);
    writeWhole(join(`${store}.new`, foundingFile), ticket);
    renameSync(`${store}.new`, store);
  } else if (has('made-by-kv-join') && !has('identity.json') && !has(foundingFile)) {
    // Release 0.2.0 marked its new folders in this way.
    writeWhole(join(store, foundingFile), ticket);
  }
}

function joinOptions({ members }: TopologyConfig, { address, rack, dataCentre }: MemberConfig): Record<string, string> {
  const place = { ...(rack !== undefined && { rack }), ...(dataCentre !== undefined && { dataCentre }) };
  return { join: members.map((member) => member.address).join(), address, ...place };
}

/** True if the file has a certificate of the member that the invitation is for. */
function holds(certificateFile: string, { certificate }: Invitation): boolean {
  if (!existsSync(certificateFile)) return false;
  const [held, invited] = [readPem(certificateFile), certificate].map((pem) => holderOf(new X509Certificate(pem)));
  return held !== undefined && invited !== undefined && uriOf(held) === uriOf(invited);
}

/** @throws CommandError if the folder belongs to another member */
function isOfSameMember(path: string, certificateFile: string, certificate: string): boolean {
  const elsewhere = 'choose another directory with --data DIR';
  if (existsSync(join(path, 'cluster.json'))) {
    throw new CommandError(`${path} holds a cluster that kv start made: ${elsewhere}`, 'FOLDER_IN_USE');
  }
  if (!existsSync(certificateFile)) return false;
  const [before, after] = [readPem(certificateFile), certificate].map((pem) => holderOf(new X509Certificate(pem)));
  if (before?.type !== 'member' || after === undefined || uriOf(before) === uriOf(after)) return true;
  throw new CommandError(
    `${path} holds another node, ${before.id}: ${elsewhere}, or move this one away if that node is gone for good`,
    'FOLDER_IN_USE',
  );
}

/** Services join at every start with the same invitation, and somebody may have replaced the certificate since they got it. */
function isNewer(certificate: string, before: string): boolean {
  const [from = 0, beforeFrom = 0] = [certificate, before].map((pem) => Date.parse(new X509Certificate(pem).validFrom));
  return certificate !== before && from >= beforeFrom;
}

/** Keeps the others: while an authority is replaced, some members still have certificates of the old one. */
function addAuthority(path: string, ca: string): void {
  const known = existsSync(path) ? readPem(path).trim() : '';
  if (!known.includes(ca.trim())) writeWhole(path, `${known}\n${ca}`.trimStart());
}
