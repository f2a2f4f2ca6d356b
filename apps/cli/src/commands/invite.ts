/**
 * `kv invite` prints the command for a server again, with a new certificate, also for a new address. It also invites a new server to the
 * running cluster. The new server can replace a member that is gone.
 */
import { randomUUID } from 'node:crypto';
import type { MemberConfig } from '@kv/cluster-node';
import { ClusterFolder } from '../certificates/cluster-folder.ts';
import { adviceForNewcomer } from '../certificates/data-centres.ts';
import { layOutNewcomer, movedAddress } from '../certificates/first-members.ts';
import { describeServices, type Invited, viewInvited } from '../certificates/instructions.ts';
import { joinCommand } from '../certificates/invitation.ts';
import { layOutMachine, maxPerMachine, membersOn, perMachineIn, pickPlace, placeOn } from '../certificates/machines.ts';
import { warnOfValidCertificate } from '../certificates/removed-servers.ts';
import { hostOf, portOf, readServer } from '../certificates/typed-server.ts';
import { asWitness, whyNoWitness } from '../certificates/witnesses.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { CommandError, usageError } from '../terminal/command-error.ts';
import { warn } from '../terminal/say.ts';
import { readWholeNumber } from '../terminal/units.ts';

interface Options {
  readonly ca: string;
  readonly new: boolean;
  readonly move?: string;
  readonly replace?: string;
  readonly 'per-machine'?: string;
  readonly witness?: string;
}

export async function run({ options, args: [arg], kv, usage }: Invocation<Options>): Promise<Report> {
  const { ca, new: isNew, move, replace, 'per-machine': typedCount, witness } = options;
  if (witness !== undefined && (arg ?? move ?? replace ?? typedCount) !== undefined) {
    throw usageError(
      `write ${kv} invite --witness HOST@DATA-CENTRE/RACK alone; a witness that is moved or replaced stays one`,
    );
  }
  if (move !== undefined && (arg === undefined || isNew || replace !== undefined)) {
    throw usageError(`write ${kv} invite --move NODE HOST`);
  }
  const asked = witness ?? move ?? replace ?? arg;
  if (asked === undefined) throw usageError(`something is missing: write ${usage}`);
  const adds = isNew && replace === undefined;
  if (typedCount !== undefined && !adds) throw usageError('--per-machine is for a new server: add --new');
  const count = typedCount === undefined ? undefined : readWholeNumber('per-machine', typedCount, 1, maxPerMachine);
  const folder = ClusterFolder.open(ca);
  const sharesMachines = perMachineIn(folder.members) > 1;
  const invited: Invited[] = [];
  if (witness !== undefined) {
    const { members } = folder;
    for (const member of newcomers(members, witness, 1).map(asWitness)) {
      invited.push(await inviteNew(folder, member));
      // The folder also lists members that have left, so this is no reason to refuse.
      const reason = whyNoWitness(member, members);
      if (reason !== undefined) warn(reason);
    }
  } else if (adds) {
    const { members } = folder;
    for (const member of newcomers(members, asked, count)) invited.push(await inviteNew(folder, member));
    for (const advice of invited.slice(0, 1).flatMap(({ member }) => adviceForNewcomer(members, member))) warn(advice);
  } else if (replace !== undefined && arg !== undefined && folder.find(asked) === undefined) {
    // The folder does not list members that joined with a shared invitation.
    invited.push(await inviteNew(folder, layOutNewcomer(arg, folder.members, asked), asked));
  } else {
    const hint =
      replace === undefined ? '--new before it if it is a new server' : 'the host of the new server after it';
    const members = membersNamed(folder, asked, move === undefined ? `, or write ${hint}` : '');
    const to = move === undefined && replace === undefined ? undefined : arg;
    if (members.length > 1 && to !== undefined && readServer(to).hasPort) {
      throw usageError(`the ${members.length} nodes of ${asked} keep their ports: leave out the port`);
    }
    for (const member of members) {
      if (move !== undefined) invited.push(await inviteMoved(folder, member, to ?? ''));
      else if (replace !== undefined)
        invited.push(await inviteNew(folder, heirOf(member, folder.members, to), member.name));
      else invited.push({ member, line: await folder.invite(member) });
    }
  }
  if (replace !== undefined) warnOfValidCertificate(`the old ${replace}`, kv);
  // An invitation says how many members divide its machine, which is known only when the folder lists them all.
  if (invited.length > 1) {
    for (const [index, { member }] of invited.entries()) {
      invited[index] = { member, line: await folder.invite(folder.find(member.id) ?? member) };
    }
  }
  const lines = sharesMachines
    ? describeServices(invited, folder.path, kv)
    : invited.map(({ line }) => joinCommand(line, kv));
  return { text: lines.join('\n'), json: { members: invited.map((each) => viewInvited(each, folder.path, kv)) } };
}

/** A host names all members of a machine that has several. @throws CommandError */
function membersNamed(folder: ClusterFolder, asked: string, hint: string): readonly MemberConfig[] {
  const { members } = folder;
  const machine = perMachineIn(members) > 1 ? membersOn(asked, members) : [];
  if (machine.length > 0) return machine;
  const member = folder.find(asked);
  if (member !== undefined) return [member];
  const names = members.map(({ name }) => name).join(', ');
  throw new CommandError(`the cluster has no node named ${asked}: choose one of ${names}${hint}`, 'UNKNOWN_MEMBER');
}

/** A new machine gets as many members as the others have. With a port the user asks for one member. @throws CommandError */
function newcomers(members: readonly MemberConfig[], typed: string, count: number | undefined): MemberConfig[] {
  const usual = perMachineIn(members);
  const server = readServer(typed);
  if (usual > 1) return layOutMachine(server, count ?? (server.hasPort ? 1 : usual), members);
  if (count === undefined || count === 1) return [layOutNewcomer(typed, members)];
  throw usageError(
    'only a cluster of kv init --per-machine keeps the replicas of a key off one machine: leave out --per-machine',
  );
}

/** The heir needs a new id even at the same address, because the other members rely on the data of the old one. */
function heirOf(gone: MemberConfig, members: readonly MemberConfig[], host: string | undefined): MemberConfig {
  if (host === undefined) return { ...gone, id: randomUUID() };
  if (perMachineIn(members) === 1) return layOutNewcomer(host, members, gone.name);
  const server = readServer(host, portOf(gone.address));
  const address = `${server.host}:${server.port}`;
  const others = members.filter(({ name }) => name !== gone.name);
  checkFree(address, others);
  return { id: randomUUID(), name: server.name ?? gone.name, address, ...placeOn(server, others, gone) };
}

async function inviteNew(folder: ClusterFolder, member: MemberConfig, gone?: string): Promise<Invited> {
  return { member, line: await folder.inviteNew(member, gone) };
}

/** The member keeps its id and its rack, and gets a certificate for its new host. @throws CommandError */
async function inviteMoved(folder: ClusterFolder, member: MemberConfig, to: string): Promise<Invited> {
  const address = movedAddress(to, member);
  if (perMachineIn(folder.members) > 1) {
    const others = folder.members.filter(({ name }) => name !== member.name);
    placeOn({ host: hostOf(address), place: pickPlace(member) }, others, member);
    checkFree(address, others);
  }
  return { member: { ...member, address }, line: await folder.inviteMoved(member, address) };
}

function checkFree(address: string, members: readonly MemberConfig[]): void {
  const there = members.find((member) => member.address === address);
  if (there !== undefined)
    throw new CommandError(`${there.name} listens at ${address}: write another port`, 'ADDRESS_TAKEN');
}
