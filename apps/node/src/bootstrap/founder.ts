/** Keeps a founder with an empty folder from serving until all founders agree that the cluster is new (see founding-round.ts). */
import type { ClusterNode, Log, MemberConfig } from '@kv/cluster-node';
import { foundingIn } from '@kv/cluster-node/internal';
import type { Hello, TopologyState } from '@kv/wire';
import { StartError } from '../base/start-error.ts';
import type { FoundingRecord } from './founding-file.ts';
import { type Heard, judgeRound } from './founding-round.ts';

export type FoundingMember = Pick<MemberConfig, 'id' | 'name' | 'address'>;

export interface FounderPorts {
  /** Resolves when the record is durable. */
  readonly store: (record: FoundingRecord) => Promise<void>;
  /** Rejects if the member does not answer. */
  readonly ask: (member: FoundingMember) => Promise<FoundingRecord>;
  readonly drawId: () => string;
  /** The pause between two rounds. */
  readonly pause: () => Promise<void>;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

type FoundedMember = Pick<ClusterNode, 'counters' | 'founding' | 'topology'>;

export class Founder {
  readonly #ports: FounderPorts;
  #record: FoundingRecord;
  #waiting: string | undefined;
  /** True if this process took part in the founding. */
  #hasJustFounded = false;
  /** Whether a node with another founding id may stop this founder. False with `--create`, and once this founder has begun to stop. */
  #mayStop = true;

  constructor(record: FoundingRecord, ports: FounderPorts) {
    this.#record = record;
    this.#ports = ports;
  }

  /** The record that this founder sends to the other founders. It is always on disk already. */
  get record(): FoundingRecord {
    return this.#record;
  }

  /** A sentence that names the missing founders; undefined unless this founder waits. */
  get waiting(): string | undefined {
    return this.#waiting;
  }

  /**
   * Resolves when the founding id is durable: at once if the folder has one, or has no ticket.
   * @param founders in the order of the topology
   * @param create true if the operator wants this founding, whatever nodes of another one exist
   * @throws StartError ALREADY_FOUNDED
   */
  async found(self: FoundingMember, founders: readonly FoundingMember[], create = false): Promise<void> {
    const { drawId, pause, log } = this.#ports;
    const { refusedFor, ...rest } = this.#record;
    const { ticket, founding } = rest;
    this.#mayStop = !create;
    if (refusedFor !== undefined) {
      if (!create) throw foundedTwice(self.name, refusedFor);
      await this.#store(rest);
    }
    if (ticket === undefined || founding !== undefined) return;
    const others = founders.filter(({ id }) => id !== self.id);
    const isFirst = founders[0]?.id === self.id;
    for (;;) {
      const verdict = judgeRound({ ticket, isFirst }, await Promise.all(others.map((other) => this.#hear(other))));
      if (verdict.type === 'refuse') throw alreadyFounded(self.name, verdict.member);
      if (verdict.type !== 'wait') {
        const agreed = verdict.type === 'adopt' ? verdict.founding : drawId();
        await this.#store({ ticket, founding: agreed, tickets: verdict.tickets });
        this.#waiting = undefined;
        this.#hasJustFounded = true;
        log.info('founded', { founding: agreed });
        return;
      }
      const missing = verdict.missing.map(({ name, reason }) => `${name} (${reason})`).join(', ');
      const waiting = `this node has an empty directory, and bootstraps the cluster only with all initial nodes: it waits for ${missing}`;
      if (waiting !== this.#waiting) log.warn('waiting-for-founders', { missing });
      this.#waiting = waiting;
      await pause();
    }
  }

  /** Discards the ticket. Call it once the member's identity is on disk: from then on, a missing identity means data loss. */
  async started(): Promise<void> {
    const { ticket, ...rest } = this.#record;
    if (ticket !== undefined) await this.#store(rest);
  }

  /** Stores the founding id that a joined member has learned from another member. */
  learned(founding: string): Promise<void> {
    return this.#store({ ...this.#record, founding });
  }

  /**
   * Founders do not know the servers that joined later, so they can found a cluster that still exists. Such a server shows the mistake when
   * it connects. Its cluster has grown, so the founder gives way if its own has not. A founder that has neither restarted nor taken a
   * write loses nothing, and gives way to any node of another founding.
   * @param hello of a caller that is authenticated
   * @throws StartError ALREADY_FOUNDED: the node must stop, and does not start again on this folder
   */
  async meet(self: FoundingMember, hello: Hello, member: FoundedMember): Promise<void> {
    const { topology } = member;
    if (!this.#mayStop || !isOfOtherFounding(hello, member)) return;
    const isOutgrown = hasOnlyFounders(member, this.#record) && topology.member(hello.nodeId) === undefined;
    if (!isOutgrown && !(this.#hasJustFounded && !hasWritten(member))) return;
    this.#mayStop = false;
    await this.#store({ ...this.#record, refusedFor: hello.nodeId });
    throw foundedTwice(self.name, hello.nodeId);
  }

  async #store(record: FoundingRecord): Promise<void> {
    await this.#ports.store(record);
    this.#record = record;
  }

  async #hear(member: FoundingMember): Promise<Heard> {
    try {
      return { name: member.name, record: await this.#ports.ask(member) };
    } catch (error) {
      return { name: member.name, silence: (error as Error).message };
    }
  }
}

function hasWritten({ counters }: FoundedMember): boolean {
  const { writesApplied, changesApplied, replicaWrites, acceptorAccepts, exchangeRepairsFetched } = counters;
  return writesApplied + changesApplied + replicaWrites + acceptorAccepts + exchangeRepairsFetched > 0;
}

/** True if this member agreed on its founding id with the other founders, and no server has joined or left since. */
function hasOnlyFounders({ topology }: FoundedMember, { tickets }: FoundingRecord): boolean {
  return topology.state.members.length === tickets?.length && !hasFormerMembers(topology.state);
}

function hasFormerMembers({ elastic }: TopologyState): boolean {
  return (elastic?.former.length ?? 0) > 0;
}

function isOfOtherFounding(hello: Hello, { founding, topology }: FoundedMember): boolean {
  const { clusterId, members } = topology.state;
  if (hello.role !== 'node' || hello.clusterId !== clusterId) return false;
  const theirs = foundingIn(hello);
  if (theirs !== undefined) return theirs !== founding;
  // A caller without a founding id may have left this cluster, or may just have joined it through another member.
  // Neither is possible if this member has always been the only one.
  return members.length === 1 && !hasFormerMembers(topology.state) && topology.member(hello.nodeId) === undefined;
}

function alreadyFounded(self: string, member: string): StartError {
  return new StartError(
    'ALREADY_FOUNDED',
    `the data directory is empty, but ${member} belongs to a cluster that exists already. ${toRejoin(self)}`,
  );
}

function foundedTwice(self: string, nodeId: string): StartError {
  return new StartError(
    'ALREADY_FOUNDED',
    `${self} bootstrapped a new cluster on an empty data directory, but the cluster exists already: node ${nodeId} belongs to it. ` +
      `${toRejoin(self)}. Writes that ${self} has taken since are only in this directory: nothing is deleted, and the other cluster ` +
      'does not get them. To back them up, or to keep the new cluster, start this node with --create (KV_CREATE=true)',
  );
}

function toRejoin(self: string): string {
  return `Put the original directory back. If it is lost, run kv invite --replace ${self}, and join with that invitation in a new directory`;
}
