/** One line that holds all that a server needs to be a member: `kvi1.`, what it says, and a checksum. */
import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { MemberConfig, TopologyConfig } from '@kv/cluster-node';
import { CommandError } from '../terminal/command-error.ts';
import { isShared } from './first-members.ts';

/** Whoever reads it can pretend to be this member. */
export interface Invitation {
  /** The member's name in the topology. */
  readonly node: string;
  readonly topology: TopologyConfig;
  /** Of a server that the topology does not name: it joins the cluster of those that it names. */
  readonly joining?: MemberConfig;
  /** Name of a member that is down for good, if the server takes its place. */
  readonly replace?: string | undefined;
  /** Invitations of the earlier members of this name. One counts instead in a folder that holds its member. */
  readonly earlier?: readonly Invitation[];
  /** PEM, as all that follows. */
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

export const invitationStart = 'kvi1.';

export function writeInvitation(invitation: Invitation): string {
  const content = deflateRawSync(JSON.stringify(invitation)).toString('base64url');
  return `${invitationStart}${content}.${checksumOf(content)}`;
}

/**
 * What to type on the member's server. The invitation is no argument, because other users can see the arguments of a process, and npx
 * writes them to its log.
 */
export function joinCommand(line: string, kv: string): string {
  return `echo ${line} | ${kv} join -`;
}

/** @throws CommandError where a part is missing, as of a line that was cut when it was copied */
export function readInvitation(line: string): Invitation {
  // Terminals and mails break long lines.
  const [start, content = '', checksum] = line.replaceAll(/\s/g, '').split('.');
  if (`${start}.` !== invitationStart) {
    throw new CommandError(
      `this is no invitation: invitations begin with ${invitationStart}, and kv init and kv invite print them`,
    );
  }
  if (checksum !== checksumOf(content)) {
    throw new CommandError('a part of the invitation is missing: copy the whole line, or the file that kv init wrote');
  }
  return JSON.parse(inflateRawSync(Buffer.from(content, 'base64url')).toString()) as Invitation;
}

/** Servers that share an invitation have the names of their machines. Each server replaces only a member of the same name. */
export function forThisMachine(invitation: Invitation): Invitation {
  const { joining } = invitation;
  if (joining === undefined || !isShared(joining.address)) return invitation;
  const [node = ''] = hostname().toLowerCase().split('.');
  const replace = invitation.replace === node ? node : undefined;
  return { ...invitation, node, replace, joining: { ...joining, address: joining.address.replace('*', node) } };
}

function checksumOf(content: string): string {
  return createHash('sha256').update(content).digest('hex').slice(0, 8);
}
