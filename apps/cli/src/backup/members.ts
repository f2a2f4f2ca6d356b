/** Finds the members that a backup can copy, and sends them its requests. */
import type { PlanView, RingView, StatusView } from '@kv/node/formats';
import { majority } from '@kv/quorum';
import { defaultFounding } from '@kv/wire';
import { askAny, askMember } from '../admin/ask.ts';
import type { Endpoint } from '../admin/endpoint.ts';
import { CommandError } from '../terminal/command-error.ts';

export type Member = Pick<StatusView['members'][number], 'id' | 'name' | 'address'>;

export interface Members extends Pick<StatusView, 'clusterId' | 'founding' | 'epoch' | 'keyspaces'> {
  readonly present: readonly Member[];
  /** Names of the members that are down. */
  readonly absent: readonly string[];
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

/** @throws CommandError if the members that are up may lack acknowledged writes; with the code {@link unsettled} if waiting helps */
export async function readMembers(endpoint: Endpoint): Promise<Members> {
  const status = await readStatus(endpoint);
  const { clusterId, founding = defaultFounding, epoch, keyspaces, members, canLose } = status;
  const absent = namesIn(status, 'down');
  if ((canLose.reads ?? canLose.availability) < 0) throw await explainShortage(endpoint, status);
  return { clusterId, founding, epoch, keyspaces, present: members.filter(({ state }) => state !== 'down'), absent };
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
export async function checkHandovers(endpoint: Endpoint, { keyspaces, absent }: Members): Promise<void> {
  if (absent.length === 0) return;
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

/** True if damage may have taken the last copy of a write that a majority acknowledged. */
export function areTooFewLeft(replicas: number, { damaged, absent }: Record<'damaged' | 'absent', number>): boolean {
  return damaged > 0 && damaged + absent >= majority(replicas);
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
