/**
 * Starts and stops servers with two commands of the operator. One rule keeps data safe: a server is stopped only while
 * it is no member and has no writes to hand back, and never by an address that another server has.
 * Commands run in the background, so one that hangs holds up nothing else.
 */
import { randomBytes } from 'node:crypto';
import { ClusterFolder } from '../certificates/cluster-folder.ts';
import { layOutNewcomer } from '../certificates/first-members.ts';
import { formatDuration } from '../terminal/units.ts';
import {
  awaitedAtRisk,
  type ClusterSize,
  inWantedCentre,
  type Member,
  type Provider,
  reasonOf,
  wantsFewer,
} from './follow-cluster.ts';
import { OperatorCommand } from './operator-command.ts';
import { emptiest, FailedPlaces, fullest, lacking, type Place } from './places.ts';
import type { Server, ServerList } from './server-list.ts';

export interface CommandProviderOptions {
  /** `start` and `stop` are shell commands. */
  readonly start: string;
  readonly stop: string;
  /** How long a server may take to become a member, and the stop command to end. */
  readonly timeoutMs: number;
  /** The folder of `kv init`. */
  readonly folder: string;
  readonly servers: ServerList;
  readonly say: (message: string) => void;
  /** Milliseconds since 1970. */
  readonly now: () => number;
}

type Location = Pick<Member, 'rack' | 'dataCentre'>;

interface Rack extends Place, Location {
  readonly names: readonly string[];
}

interface RunningStop {
  /** The server as it was passed to the command. */
  readonly server: Server;
  readonly command: OperatorCommand;
  readonly deadline: number;
}

/** The pause after a failed command doubles from the first value to the second. */
const [minPauseMs, maxPauseMs] = [10_000, 600_000];

export class CommandProvider implements Provider, AsyncDisposable {
  readonly #options: CommandProviderOptions;
  /** The commands that are running, by the name of their server. */
  readonly #starting = new Map<string, OperatorCommand>();
  readonly #stopping = new Map<string, RunningStop>();
  /** The servers that were due to be stopped at the last poll. */
  #due: readonly string[] = [];
  #members: readonly Member[] = [];
  readonly #startPause = new Backoff();
  readonly #stopPause = new Backoff();
  readonly #failedRacks: FailedPlaces;
  #isClosed = false;

  constructor(options: CommandProviderOptions) {
    this.#options = options;
    // Avoid a rack only after two failures, because a single failure may have nothing to do with the rack.
    this.#failedRacks = new FailedPlaces({ attempts: 2, now: options.now });
  }

  async follow(size: ClusterSize, leave: (member: string) => Promise<void>): Promise<void> {
    const { servers, now } = this.#options;
    this.#followRacks(size.members);
    this.#members = size.members;
    for (const server of servers.all) await this.#observe(server, size);
    await this.#forgetReusedAddresses();
    await this.#stopSpare(size);
    const { wanted, members } = size.scaling;
    // Start no server until the failed ones are stopped, because each of them may cost money.
    const hasLeftovers = servers.all.some((each) => each.joinedIn === undefined && each.failure !== undefined);
    if (!hasLeftovers && this.#startPause.isOver(now())) {
      for (let missing = wanted - members - this.#pending().length; missing > 0; missing -= 1) this.#start(size);
    }
    if (wantsFewer(size) && this.#pending().length === 0) await leave(this.#chooseLeaver(size));
  }

  /**
   * Ends the running commands, except start commands that have their invitation: their servers may be joining. The next
   * `kv scale` takes over.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    const { servers, say } = this.#options;
    this.#isClosed = true;
    const ending = [...this.#stopping.values()].map(({ command }) => command.kill());
    for (const { name, address } of servers.all) {
      const command = this.#starting.get(name);
      if (command === undefined) continue;
      if (address === undefined) ending.push(this.#giveUp(name, 'kv scale was stopped'));
      else command.release();
    }
    await Promise.all(ending);
    const open = servers.all.filter(({ name }) => !this.#isMember(name)).map(({ name }) => name);
    if (open.length > 0) say(`run kv scale again to finish starting or stopping ${open.join(', ')}`);
  }

  /** Gives each server the rack that it has now. A server that has yet to join follows the renaming of its rack. */
  #followRacks(members: readonly Member[]): void {
    const { servers } = this.#options;
    for (const server of servers.all) {
      const isThere = (member: Member): boolean => keyOf(member) === keyOf(server);
      const mates = members.some(isThere) ? [] : this.#members.filter(isThere);
      const [model] = [server, ...mates].flatMap(({ name }) => members.filter((each) => each.name === name));
      if (model !== undefined && model.rack !== server.rack) servers.update(server.name, { rack: model.rack });
    }
  }

  #isMember(name: string): boolean {
    return this.#members.some((member) => member.name === name);
  }

  /** Returns the servers that may still join. A server that got no invitation before `kv scale` was interrupted cannot join. */
  #pending(): Server[] {
    return this.#options.servers.all.filter(
      ({ name, address, joinedIn, failure }) =>
        joinedIn === undefined && failure === undefined && (address !== undefined || this.#starting.has(name)),
    );
  }

  async #observe({ name, address, startedAt, joinedIn, failure }: Server, { epoch }: ClusterSize): Promise<void> {
    const { servers, say, now, timeoutMs } = this.#options;
    const member = this.#members.find((each) => each.name === name);
    if (member !== undefined && member.address !== address) servers.update(name, { address: member.address });
    if (joinedIn !== undefined) return;
    if (member !== undefined) {
      servers.update(name, { joinedIn: epoch, failure: undefined });
      this.#startPause.reset();
      say(`${name} has joined`);
    } else if (failure === undefined && now() - startedAt >= timeoutMs) {
      await this.#giveUp(name, `it has not joined after ${formatDuration(timeoutMs)}`);
    }
  }

  #start(size: ClusterSize): void {
    const { start, servers, say, now } = this.#options;
    const racks = inWantedCentre(this.#racks(), size);
    const { rack, dataCentre } = emptiest(lacking(racks, size.scaling.decision?.racks)) ?? emptiest(racks) ?? {};
    const server = { name: `kv-${randomBytes(4).toString('hex')}`, rack, dataCentre, startedAt: now() };
    const { name } = server;
    servers.add(server);
    say(`starting ${name}: ${reasonOf(size)}`);
    const command = new OperatorCommand(start, variablesOf(server));
    this.#starting.set(name, command);
    const failed = (why: string): Promise<void> => this.#giveUp(name, why);
    this.#inBackground(this.#invite(server, command).catch(({ message }: Error) => failed(message)));
    this.#inBackground(
      command.ended.then(async (failure) => {
        if (failure !== undefined) await failed(`the start command ${failure}`);
        else if (this.#find(name)?.address === undefined)
          await failed('the start command ended before it read the invitation');
        this.#starting.delete(name);
      }),
    );
  }

  /** The invitation goes through a pipe, because other users can see the arguments and variables of a process. */
  async #invite({ name, rack, dataCentre }: Server, command: OperatorCommand): Promise<void> {
    const typed = await command.firstLine;
    if (typed === undefined) return command.give();
    if (!/^(\[[\da-f:.]+\]|[\w.-]+)(:\d+)?(@\S+)?$/i.test(typed)) {
      throw new Error(`the start command must first print HOST[:PORT], but printed ${JSON.stringify(typed)}`);
    }
    const newcomer = layOutNewcomer(`${name}=${typed}`, []);
    const member = { rack, dataCentre, ...newcomer };
    const other = this.#members.find(({ address }) => address === member.address);
    if (other !== undefined) throw new Error(`${other.name} has the address ${member.address} already`);
    const invitation = await ClusterFolder.open(this.#options.folder).inviteNew(member);
    if (this.#find(name)?.failure !== undefined || !this.#starting.has(name)) return;
    this.#options.servers.update(name, { address: member.address });
    // A server without its invitation holds no data, so an earlier stop command can at worst make this start fail.
    await this.#forgetReusedAddresses();
    command.give(`${invitation}\n`);
  }

  /**
   * Forgets the addresses that other servers now use, because a cloud reuses them. Resolves when no stop command has such
   * an address.
   */
  async #forgetReusedAddresses(): Promise<void> {
    const { servers, say } = this.#options;
    const inUse = [...this.#members, ...this.#pending()];
    for (const { name, address } of servers.all) {
      if (address === undefined || inUse.some((each) => each.name === name)) continue;
      const heir = inUse.find((each) => each.address === address);
      if (heir === undefined) continue;
      servers.update(name, { address: undefined });
      say(`${heir.name} has the address ${address} now, so the stop command for ${name} gets an empty SERVER_ADDRESS`);
    }
    for (const { server, command } of this.#stopping.values()) if (this.#isOutdated(server)) await command.kill();
  }

  #isOutdated({ name, address }: Server): boolean {
    return this.#find(name)?.address !== address;
  }

  /**
   * Marks the start of a server as failed. Does nothing if the server has joined: the cluster needs it, even if its
   * command has failed.
   */
  async #giveUp(name: string, failure: string): Promise<void> {
    const { servers, say, now } = this.#options;
    const server = this.#find(name);
    if (server === undefined || server.failure !== undefined || server.joinedIn !== undefined) return;
    servers.update(name, { failure });
    this.#startPause.extend(now());
    this.#failedRacks.add(keyOf(server));
    say(`${name} has failed: ${failure}`);
    await this.#starting.get(name)?.kill();
  }

  async #stopSpare(size: ClusterSize): Promise<void> {
    const { epoch, isMoving = false } = size;
    const awaited = awaitedAtRisk(size).map(({ name }) => name);
    const { servers, now } = this.#options;
    for (const { command, deadline } of this.#stopping.values()) if (now() >= deadline) await command.kill();
    const due = servers.all.filter(({ name, joinedIn, failure }) => {
      // A member that healing has removed keeps its disk until the others have restored its replicas.
      const isOver = joinedIn === undefined ? failure !== undefined : epoch > joinedIn && !isMoving;
      return isOver && !this.#isMember(name) && !awaited.includes(name) && !this.#stopping.has(name);
    });
    // Act only if two polls in a row agree: the node that answered may not have known of a new node yet.
    const confirmed = due.filter(({ name }) => this.#due.includes(name));
    this.#due = due.map(({ name }) => name);
    if (this.#stopPause.isOver(now())) for (const server of confirmed) this.#inBackground(this.#stop(server));
  }

  async #stop(server: Server): Promise<void> {
    const { stop, folder, servers, say, now, timeoutMs } = this.#options;
    const { name } = server;
    const command = new OperatorCommand(stop, variablesOf(server));
    command.give();
    this.#stopping.set(name, { server, command, deadline: now() + timeoutMs });
    const failure = await command.ended;
    this.#stopping.delete(name);
    if (failure !== undefined) {
      if (this.#isOutdated(server)) return;
      this.#stopPause.extend(now());
      if (!this.#isClosed) say(`the stop command for ${name} ${failure}, and will run again`);
      return;
    }
    this.#stopPause.reset();
    await this.#starting.get(name)?.kill();
    ClusterFolder.open(folder).forget(name);
    servers.remove(name);
    say(`${name} is stopped`);
  }

  /**
   * Chooses the server to remove. Only servers that `kv scale` has started are candidates. The choice is the newest candidate in the
   * largest rack that has a candidate.
   * @throws if there is no candidate
   */
  #chooseLeaver(size: ClusterSize): string {
    const own = this.#options.servers.all.map(({ name }) => name);
    const racks = this.#racks().flatMap((rack) => {
      const newest = own.findLast((name) => rack.names.includes(name));
      return newest === undefined ? [] : [{ ...rack, newest }];
    });
    const leaver = fullest(inWantedCentre(racks, size))?.newest;
    if (leaver !== undefined) return leaver;
    const where = size.scaling.decision?.dataCentres?.join(' or ');
    throw new Error(
      `the cluster wants fewer nodes${where ? ` in ${where}` : ''}, but kv scale removes only servers that it has started`,
    );
  }

  /** Only the racks of members count, because a server that has yet to join may have a former name. */
  #racks(): Rack[] {
    const staying = this.#members.filter(({ change }) => change !== 'leaving');
    const all = [...staying, ...this.#pending().map((server) => ({ ...server, state: 'alive' }))];
    return [...new Map(this.#members.map((each) => [keyOf(each), each])).values()].map((location) => {
      const there = all.filter((each) => keyOf(each) === keyOf(location));
      const live = there.filter(({ state }) => state === 'alive').length;
      const alive = this.#members.filter((each) => there.includes(each) && each.state === 'alive').length;
      const failedAt = this.#failedRacks.observe(keyOf(location), alive);
      const { rack, dataCentre } = location;
      return { rack, dataCentre, names: there.map(({ name }) => name), live, down: there.length - live, failedAt };
    });
  }

  #find(name: string): Server | undefined {
    return this.#options.servers.all.find((server) => server.name === name);
  }

  #inBackground(work: Promise<void>): void {
    work.catch(({ message }: Error) => this.#options.say(message));
  }
}

function keyOf({ dataCentre, rack }: Location): string {
  return JSON.stringify([dataCentre, rack]);
}

/** The names do not begin with `KV_`, because a node that inherits them would read them as its options. */
function variablesOf({ name, rack = '', dataCentre = '', address = '' }: Server): Record<string, string> {
  return { SERVER_NAME: name, SERVER_RACK: rack, SERVER_DATA_CENTRE: dataCentre, SERVER_ADDRESS: address };
}

class Backoff {
  #pauseMs = 0;
  #until = 0;

  isOver(now: number): boolean {
    return now >= this.#until;
  }

  extend(now: number): void {
    // Do not extend a running pause, because commands that ran at the same time fail for the same reason.
    if (!this.isOver(now)) return;
    this.#pauseMs = Math.min(maxPauseMs, Math.max(minPauseMs, 2 * this.#pauseMs));
    this.#until = now + this.#pauseMs;
  }

  reset(): void {
    this.#pauseMs = 0;
  }
}
