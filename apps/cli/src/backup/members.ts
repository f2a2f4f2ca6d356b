/** Finds the members that a backup can copy, and sends them its requests. */
import { isRestoring } from '@kv/cluster-node';
import type { PlanView, RingView, StatusView } from '@kv/node/formats';
import { majority } from '@kv/quorum';
import { defaultFounding } from '@kv/wire';
import { askAny, askMember } from '../admin/ask.ts';
import type { Endpoint } from '../admin/endpoint.ts';
import { CommandError, usageError } from '../terminal/command-error.ts';

export type Member = Pick<StatusView['members'][number], 'id' | 'name' | 'address'>;

export interface Members extends Pick<StatusView, 'clusterId' | 'founding' | 'epoch' | 'keyspaces'> {
  readonly present: readonly Member[];
  /** Names of the members that are down. */
  readonly absent: readonly string[];
  /** Only for a backup of one data centre. The other fields then have only its members, and the keyspaces that they cover. */
  readonly centre?: Centre | undefined;
}

interface Centre {
  readonly name: string;
  /** Names of the keyspaces that its members do not cover. */
  readonly uncovered: readonly string[];
  /** The epoch in which that was judged. */
  readonly epoch: number;
  /** The members elsewhere that are not down. */
  readonly others: readonly (Member & { readonly state: string })[];
}

/** The code of a CommandError whose cause ends by itself. */
export const unsettled = 'CLUSTER_UNSETTLED';

/** A member may have to flush its memtables before it answers. */
const answerTimeoutMs = 120_000;

/** Nodes of release 0.2.0 name no founding. */
export type Status = Omit<StatusView, 'founding'> & Partial<Pick<StatusView, 'founding'>>;

export async function readStatus(endpoint: Endpoint): Promise<Status> {
  return (await askAny(endpoint, 'GET', '/v1/cluster/status')) as Status;
}

/**
 * @param dataCentre only its members are copied. Default: all
 * @throws CommandError if the members that are up may lack acknowledged writes; with the code {@link unsettled} if waiting helps
 */
export async function readMembers(endpoint: Endpoint, dataCentre?: string): Promise<Members> {
  const status = await readStatus(endpoint);
  if (dataCentre !== undefined) return readCentre(endpoint, status, dataCentre);
  const { clusterId, founding = defaultFounding, epoch, keyspaces, members, canLose } = status;
  const absent = namesIn(status, 'down');
  if ((canLose.reads ?? canLose.availability) < 0) throw await explainShortage(endpoint, status);
  return { clusterId, founding, epoch, keyspaces, present: members.filter(({ state }) => state !== 'down'), absent };
}

/** @throws CommandError if its members cover no keyspace */
async function readCentre(endpoint: Endpoint, status: Status, name: string): Promise<Members> {
  const { clusterId, founding = defaultFounding, epoch, members } = status;
  const there = members.filter(({ dataCentre }) => dataCentre === name);
  if (there.length === 0) {
    const known = [...new Set(members.flatMap(({ dataCentre }) => dataCentre ?? []))].join(', ');
    throw usageError(`no node is in the data centre ${name}: ${known ? `choose one of ${known}` : 'none has one'}`);
  }
  const absent = namesIn({ ...status, members: there }, 'down');
  const path = `/v1/cluster/data-centres/${encodeURIComponent(name)}/coverage`;
  const coverage = (await askAny(endpoint, 'GET', `${path}?absent=${encodeURIComponent(absent.join())}`).catch(
    (error: CommandError) => {
      if (error.code !== 'NOT_FOUND') throw error;
      throw new CommandError('a backup of one data centre needs nodes of release 0.8.0 or later', 'MEMBERS_TOO_OLD');
    },
  )) as Pick<Centre, 'epoch' | 'uncovered'>;
  const keyspaces = status.keyspaces.filter((keyspace) => !coverage.uncovered.includes(keyspace.name));
  const uncovered = coverage.uncovered.filter((keyspace) => !isRestoring({ name: keyspace }));
  if (keyspaces.length === 0) throw tooFewIn(name, absent, uncovered);
  const up = members.filter(({ state }) => state !== 'down');
  const centre = { name, uncovered, epoch: coverage.epoch, others: up.filter((member) => !there.includes(member)) };
  const present = up.filter((member) => there.includes(member));
  return { clusterId, founding, epoch, keyspaces, present, absent, centre };
}

/** @param absent the names of its members that are down */
export function tooFewIn(dataCentre: string, absent: readonly string[], keyspaces: readonly string[]): CommandError {
  const tooFew = `${dataCentre} has too few replicas of these keyspaces: ${keyspaces.join(', ')}`;
  if (absent.length === 0) return new CommandError(tooFew, 'TOO_FEW_REPLICAS');
  return new CommandError(`${tooFew}. Start ${absent.join(', ')} first`, 'MEMBER_DOWN');
}

async function explainShortage(endpoint: Endpoint, status: Status): Promise<CommandError> {
  const [down, suspect] = [namesIn(status, 'down'), namesIn(status, 'suspect')];
  const tooFew = 'too few replicas of some keys can be reached';
  if (suspect.length > 0) return new CommandError(`${tooFew}: ${suspect.join(', ')} did not answer lately`, unsettled);
  if (down.length > 0) return new CommandError(`${tooFew}: start ${down.join(', ')} first`, 'MEMBER_DOWN');
  const { state } = (await askAny(endpoint, 'GET', '/v1/cluster/plan')) as PlanView;
  if (state === 'paused')
    return new CommandError(`${tooFew}: resume the move, which replaces lost replicas`, 'TOO_FEW_REPLICAS');
  return new CommandError(`${tooFew}: some ranges are still being handed over to their new owners`, unsettled);
}

function namesIn({ members }: Status, wanted: Status['members'][number]['state']): string[] {
  return members.filter(({ state }) => state === wanted).map(({ name }) => name);
}

/**
 * During a handover the status counts the new owner of a range, although only the old one is sure to have its last writes.
 * @throws CommandError if an old owner is down, and the other owners are too few without it
 */
export async function checkHandovers(endpoint: Endpoint, { keyspaces, absent, centre }: Members): Promise<void> {
  // The coverage of a data centre takes handovers into account.
  if (absent.length === 0 || centre !== undefined) return;
  for (const { name } of keyspaces) {
    const ring = (await askAny(endpoint, 'GET', `/v1/cluster/ring?keyspace=${name}`)) as RingView;
    for (const { owners, step } of ring.partitions) {
      if (step?.phase !== 'handing-over' || step.from === undefined || !absent.includes(step.from)) continue;
      const others = owners.filter((owner) => owner !== step.to);
      const up = others.filter((owner) => owner !== null && !absent.includes(owner));
      if (up.length >= majority(others.length + 1)) continue;
      throw new CommandError(
        `${step.from} is down, and has not handed over all of keyspace ${name}: start it first`,
        'MEMBER_DOWN',
      );
    }
  }
}

/**
 * True if damage may have taken the last copy of a write that a majority acknowledged.
 * @param dataCentre the only one that is copied. Default: all are
 */
export function areTooFewLeft(
  { replicas, mode, dataCentres }: Pick<StatusView['keyspaces'][number], 'replicas' | 'mode' | 'dataCentres'>,
  { damaged, absent }: Record<'damaged' | 'absent', number>,
  dataCentre: string | undefined,
): boolean {
  if (damaged === 0) return false;
  // If a keyspace has only a total number of replicas, the data centre may have no spare one.
  const copied = dataCentre === undefined ? replicas : (dataCentres?.[dataCentre] ?? 0);
  const counted = mode === 'strong' || copied === 0 ? replicas : copied;
  return damaged + absent + (counted - copied) >= majority(counted);
}

/** @throws CommandError if one of them refuses */
export async function askEach(
  endpoint: Endpoint,
  members: readonly Member[],
  method: string,
  path: string,
): Promise<unknown[]> {
  const request = { method, path, timeoutMs: answerTimeoutMs };
  const answers = members.map(({ address }) => askMember(endpoint, address, request));
  // A request that is still on its way would overtake the caller's clean-up, and leave a copy that blocks the next backup.
  await Promise.allSettled(answers);
  return Promise.all(answers);
}

/** Makes the members remove their copies for a backup. Copies that cannot be removed expire. */
export async function discardCopies(endpoint: Endpoint, members: readonly Member[], path: string): Promise<void> {
  await Promise.allSettled(members.map(({ address }) => askMember(endpoint, address, { method: 'DELETE', path })));
}

/** Tells the members the latest moment that the backup can restore, for their metric. The backup is good also if they miss it. */
export async function reportStored(
  endpoint: Endpoint,
  members: readonly Member[],
  path: string,
  moment: Date,
): Promise<void> {
  const request = { method: 'POST', path: `${path}/stored?momentMs=${moment.getTime()}` };
  await Promise.allSettled(members.map(({ address }) => askMember(endpoint, address, request)));
}
