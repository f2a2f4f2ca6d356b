/**
 * `kv invite` prints the command for a server again, with a new certificate, also for a new address. It also invites a new server to the
 * running cluster. The new server can replace a member that is gone.
 */
import { randomUUID } from 'node:crypto';
import type { MemberConfig } from '@kv/cluster-node';
import { ClusterFolder, defaultFolder } from '../certificates/cluster-folder.ts';
import { layOutNewcomer, movedAddress } from '../certificates/first-members.ts';
import { joinCommand } from '../certificates/invitation.ts';
import { CommandError } from '../terminal/command-error.ts';
import { readCommandLine } from '../terminal/command-line.ts';

export async function run(args: readonly string[], kv: string): Promise<string> {
  const usage = `${kv} invite MEMBER, ${kv} invite --new HOST, ${kv} invite --move MEMBER HOST, or ${kv} invite --replace MEMBER [HOST]`;
  const { values, positionals } = readCommandLine(args, {
    usage,
    options: {
      ca: { type: 'string', default: defaultFolder },
      new: { type: 'boolean', default: false },
      move: { type: 'string' },
      replace: { type: 'string' },
    },
    arguments: [0, 1],
  });
  const { ca, new: isNew, move, replace } = values;
  if (move !== undefined) {
    const [to] = positionals;
    if (to === undefined || isNew || replace !== undefined)
      throw new CommandError(`write ${kv} invite --move MEMBER HOST`);
    return joinCommand(await inviteMoved(ClusterFolder.open(ca), move, to), kv);
  }
  const [asked, host] = replace === undefined ? positionals : [replace, ...positionals];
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
