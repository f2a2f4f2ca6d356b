/**
 * `kv invite` prints the command for a server again, with a new certificate, also for a new address. It also invites a new server to the
 * running cluster. The new server can replace a member that is gone.
 */
import { randomUUID } from 'node:crypto';
import type { MemberConfig } from '@kv/cluster-node';
import { ClusterFolder } from '../certificates/cluster-folder.ts';
import { layOutNewcomer, movedAddress } from '../certificates/first-members.ts';
import { joinCommand } from '../certificates/invitation.ts';
import type { Invocation } from '../command-line/command.ts';
import { CommandError } from '../terminal/command-error.ts';

interface Options {
  readonly ca: string;
  readonly new: boolean;
  readonly move?: string;
  readonly replace?: string;
}

export async function run({ options, args, kv, usage }: Invocation<Options>): Promise<string> {
  const { ca, new: isNew, move, replace } = options;
  if (move !== undefined) {
    const [to] = args;
    if (to === undefined || isNew || replace !== undefined)
      throw new CommandError(`write ${kv} invite --move MEMBER HOST`);
    return joinCommand(await inviteMoved(ClusterFolder.open(ca), move, to), kv);
  }
  const [asked, host] = replace === undefined ? args : [replace, ...args];
  if (asked === undefined) throw new CommandError(`something is missing: write ${usage}`);
  const folder = ClusterFolder.open(ca);
  const { members } = folder;
  const member = folder.find(asked);
  const inviteNew = async (newcomer: MemberConfig, gone?: string): Promise<string> =>
    joinCommand(await folder.inviteNew(newcomer, gone), kv);
  if (host !== undefined) {
    // The folder does not list members that joined with a shared invitation.
    const gone = member?.name ?? asked;
    return inviteNew(layOutNewcomer(host, members, gone), gone);
  }
  if (isNew && replace === undefined) return inviteNew(layOutNewcomer(asked, members));
  if (member === undefined) {
    const names = members.map(({ name }) => name).join(', ');
    const hint =
      replace === undefined ? '--new before it if it is a new server' : 'the host of the new server after it';
    throw new CommandError(`the cluster has no member ${asked}: choose one of ${names}, or write ${hint}`);
  }
  // The same server has lost its data. It needs a new id, because the other members rely on the data of the old one.
  if (replace !== undefined) return inviteNew({ ...member, id: randomUUID() }, member.name);
  return joinCommand(await folder.invite(member), kv);
}

/** The member keeps its id, and gets a certificate for its new host. @throws CommandError */
async function inviteMoved(folder: ClusterFolder, asked: string, to: string): Promise<string> {
  const member = folder.find(asked);
  if (member !== undefined) return folder.inviteMoved(member, movedAddress(to, member));
  const names = folder.members.map(({ name }) => name).join(', ');
  throw new CommandError(`the cluster has no member ${asked}: choose one of ${names}`);
}
