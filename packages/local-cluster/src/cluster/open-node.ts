/** Opens one node of the cluster in a data folder: an existing member, or a new node that joins. */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { fetchStatus, type MemberStatus } from '@kv/admin-client';
import { type LocalMember, numberOf } from '@kv/member-host/internal';
import type { Launcher } from './command-lines.ts';
import { smallestCentre } from './data-centres.ts';
import { DataFolder } from './data-folder.ts';
import { LocalClusterError } from './errors.ts';
import { clusterLimits } from './limits.ts';
import { LocalNode } from './local-node.ts';
import type { NodeLaunch } from './node-process.ts';
import { isFree } from './ports.ts';
import { readTopology } from './topology-file.ts';

export interface NodeCommandOptions {
  /** 1 for the first. */
  readonly number: number;
  readonly data: string;
  /** Starts a new member in place of the one with this number, whose folder is gone. */
  readonly replace?: boolean;
  readonly program?: string;
  readonly launcher?: Launcher;
}

/** Opens an existing node at the address that it had in the cluster's latest start. Throws `UNKNOWN_NODE`. */
export function openLocalNode(options: NodeCommandOptions): LocalNode {
  const folder = folderOf(options);
  const { members } = readTopology(folder);
  const member = members.find(({ name }) => name === nameOf(options.number));
  if (member === undefined) throw unknownNode(options.number, members);
  return new LocalNode({ member, folder, program: findNodeProgram(options.program), launch: {} });
}

/** Like {@link openLocalNode}, but the next unused number gives a new node, which joins when it starts. */
export async function openOrAddNode(options: NodeCommandOptions): Promise<LocalNode> {
  const folder = folderOf(options);
  const { members } = readTopology(folder);
  const isNext = options.number === nextNumber(members);
  // If healing has removed the member to replace, its number is free again.
  if (options.replace === true && !isNext) return openHeir(folder, options);
  return isNext ? openNewNode(folder, findNodeProgram(options.program), options.number) : openLocalNode(options);
}

/** Opens a new node with the name and the address of one whose data is lost. Throws `UNKNOWN_NODE`, `DATA_IN_USE` and `NOT_READY`. */
async function openHeir(folder: DataFolder, options: NodeCommandOptions): Promise<LocalNode> {
  const { name, address, dataCentre } = openLocalNode(options);
  if (folder.hasData(name)) {
    const remedy = `start it again with ${folder.commands.node(options.number)}, or delete that directory if it is corrupted`;
    throw new LocalClusterError('DATA_IN_USE', `${name} still has its data in ${folder.nodeFolder(name)}: ${remedy}`);
  }
  const { joinAt, members } = await findRunning(folder, readTopology(folder).members, name);
  // If the cluster has removed the member already, the new one simply joins.
  const replaces = members.some((member) => member.name === name);
  const program = findNodeProgram(options.program);
  const member = { id: '', name, address, weight: 1, ...(dataCentre !== undefined && { dataCentre }) };
  return new LocalNode({ member, folder, program, launch: {}, joinAt, replaces });
}

/** The first number that no member has. */
export function nextNumber(members: readonly { readonly name: string }[]): number {
  const numbers = new Set(members.map(({ name }) => numberOf(name)));
  let next = 1;
  while (numbers.has(next)) next += 1;
  return next;
}

/** Throws `NOT_READY` if no member is running. */
export async function openNewNode(
  folder: DataFolder,
  program: string,
  number: number,
  launch: NodeLaunch = {},
): Promise<LocalNode> {
  const name = nameOf(number);
  const { to } = clusterLimits.nodes;
  if (number > to)
    throw new LocalClusterError(
      'INVALID_OPTION',
      `a cluster on one machine must have at most ${to} nodes, got ${number}`,
    );
  const known = readTopology(folder).members;
  const { joinAt, members } = await findRunning(folder, known, name);
  // If an earlier attempt to join was interrupted, the others expect the node at that address.
  const begun = members.find((member) => member.name === name);
  const address = begun?.address ?? (await freeAddress(number, known, members));
  const dataCentre = smallestCentre(known);
  const member = { id: begun?.id ?? '', name, address, weight: 1, ...(dataCentre !== undefined && { dataCentre }) };
  return new LocalNode({ member, folder, program, launch, joinAt });
}

/** Returns a member that answers, with the members that it knows. */
async function findRunning(
  { path, commands }: DataFolder,
  known: readonly LocalMember[],
  name: string,
): Promise<{ readonly joinAt: string; readonly members: readonly MemberStatus[] }> {
  for (const { address } of known) {
    const members = await fetchStatus(address);
    if (members !== undefined) return { joinAt: address, members };
  }
  throw new LocalClusterError(
    'NOT_READY',
    `${name} can only join a cluster that runs, and no node of ${path} answers: start them with ${commands.start()}`,
  );
}

/** Prefers the port that continues the row of the other nodes. */
async function freeAddress(
  number: number,
  known: readonly LocalMember[],
  members: readonly MemberStatus[],
): Promise<string> {
  const taken = new Set(members.map(({ address }) => address));
  const [first = { address: '', name: '' }] = known;
  for (let port = portOf(first.address) - numberOf(first.name) + number; port <= 65_535; port += 1) {
    const address = `127.0.0.1:${port}`;
    if (!taken.has(address) && (await isFree(port))) return address;
  }
  throw new LocalClusterError('PORT_TAKEN', `no port above those of the other nodes is free: stop other programs`);
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}

function nameOf(number: number): string {
  return `node-${number}`;
}

function folderOf({ data, launcher }: NodeCommandOptions): DataFolder {
  const folder = new DataFolder(data, { launcher });
  if (folder.readCluster() !== undefined) return folder;
  throw new LocalClusterError(
    'UNKNOWN_NODE',
    `${folder.path} holds no cluster yet: start one with ${folder.commands.start()}`,
  );
}

/** The node's main script: the given one, or the one in `KV_NODE_PROGRAM`, or the one built in this workspace. Throws `PROGRAM_MISSING`. */
export function findNodeProgram(program: string | undefined): string {
  const built = fileURLToPath(new URL('../../../../apps/node/dist/main.js', import.meta.url));
  const path = program ?? process.env['KV_NODE_PROGRAM'] ?? built;
  if (existsSync(path)) return path;
  throw new LocalClusterError(
    'PROGRAM_MISSING',
    `the node program ${path} does not exist: build it with npx nx build node`,
  );
}

export function unknownNode(number: number, members: readonly { readonly name: string }[]): LocalClusterError {
  const numbers = members.map(({ name }) => numberOf(name));
  const isRow = numbers.at(-1) === numbers.length;
  const all = isRow ? `nodes 1 to ${numbers.length}` : `nodes ${numbers.join(', ')}`;
  const has = numbers.length === 1 ? `only node ${numbers[0]}` : all;
  return new LocalClusterError(
    'UNKNOWN_NODE',
    `there is no node ${number}: the cluster has ${has}, and the next one would be node ${nextNumber(members)}`,
  );
}
