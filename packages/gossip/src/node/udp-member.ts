/** Drives a gossiper with a UDP socket and a timer, and turns its effects into events. */
import type { Socket } from 'node:dgram';
import { EventEmitter } from 'node:events';
import { GossipError } from '../api/errors.ts';
import type { GossipEffect, MemberView } from '../api/gossip-effect.ts';
import { Gossiper } from '../gossiper.ts';
import type { GossipMessage } from '../messages/gossip-message.ts';
import type { RefusalReason } from '../messages/message-validation.ts';
import { addressesOf, type Endpoint, formatEndpoint } from './addresses.ts';
import { type Announcement, encodeMetadata, parseAnnouncement } from './announcement.ts';
import { Datagrams } from './datagrams.ts';
import { listen } from './listen.ts';
import type { MemberInfo, MemberWarning, UdpMemberEvents } from './member-events.ts';
import { type MemberSettings, resolveMemberOptions, type UdpMemberOptions } from './member-options.ts';
import { SeedAddresses } from './seed-addresses.ts';

const ticksPerRound = 5;
const roundsPerLookup = 10;
const roundsUntilExpiry = 60;
/** The generation is the wall time in milliseconds since 1970, which stays far below this limit. */
const maxGeneration = 2 ** 52;
/**
 * How often a member may raise its generation. A member that hears of a later generation under its own id switches to a higher
 * one, because its clock may have gone back since its last start. If that happens more often, another process is running with
 * its id.
 */
const maxRaises = 2;

const explanations: Partial<Record<RefusalReason, string>> = {
  'foreign-cluster': 'it has another clusterId',
  'own-id': 'its sender has the id of this member',
  'table-full': 'the table of members is full',
};

/**
 * Starts a member, and resolves as soon as it listens. It joins its seeds in the background, and keeps trying if they are
 * down. No event is missed by listeners that are added directly after the `await`.
 * @throws GossipError `INVALID_OPTION`, `LISTEN_FAILED`
 */
export async function startMember<Metadata = unknown>(
  options: UdpMemberOptions<Metadata> = {},
): Promise<UdpMember<Metadata>> {
  const settings = resolveMemberOptions(options);
  const { socket, address, loopbackWarning } = await listen(settings);
  try {
    return new UdpMember(settings, socket, address, loopbackWarning);
  } catch (error) {
    await new Promise<void>((resolve) => socket.close(resolve));
    throw error;
  }
}

/** A running member. It keeps the process alive until it has left or is closed. */
export class UdpMember<Metadata = unknown> extends EventEmitter<UdpMemberEvents<Metadata>> implements AsyncDisposable {
  readonly id: string;
  /** Where the others reach this member. They can use it as a seed. */
  readonly address: string;
  readonly #settings: MemberSettings;
  readonly #socket: Socket;
  readonly #datagrams: Datagrams;
  readonly #seeds: SeedAddresses;
  /** The other members that are currently reported as up. */
  readonly #up = new Map<string, MemberView>();
  readonly #warned = new Set<MemberWarning['code']>();
  readonly #timer: NodeJS.Timeout;
  readonly #closed: Promise<void>;
  #gossiper: Gossiper;
  #ticks = 0;
  #raises = 0;
  #hasMetOthers = false;
  #isClosed = false;

  /** Use {@link startMember}. */
  constructor(settings: MemberSettings, socket: Socket, address: string, loopbackWarning?: string) {
    super();
    this.id = settings.id ?? address;
    this.address = address;
    this.#settings = settings;
    this.#socket = socket;
    this.#datagrams = new Datagrams(this.id, settings.secret || undefined);
    this.#seeds = new SeedAddresses(settings.seeds, {
      ownIp: socket.address().address,
      ownPort: socket.address().port,
      lookUp: addressesOf,
      onChange: () => this.#gossiper.setSeeds(this.#otherSeeds),
      onFailure: (message) => this.#warn('seed-unusable', message),
    });
    // The wall clock serves as the generation. It rises from one start to the next, so nothing has to be stored.
    this.#gossiper = this.#newGossiper(Math.max(1, Date.now()), address + settings.metadata);
    this.#closed = new Promise((resolve) => socket.once('close', resolve));
    socket.on('message', (datagram, { address: host, port }) => this.#receive(datagram, { host, port }));
    socket.on('error', ({ message }) => this.#warn('network-error', message));
    this.#timer = setInterval(() => this.#tick(), settings.heartbeatIntervalMs / ticksPerRound);
    void this.#seeds.refresh();
    // Defer the warning, because the caller has not added a listener yet.
    if (loopbackWarning !== undefined) setImmediate(() => this.#warn('loopback-address', loopbackWarning));
  }

  /** Returns the members that are up, including this one, sorted by id. The list is empty after this member has stopped. */
  members(): MemberInfo<Metadata>[] {
    if (this.#isClosed) return [];
    return [this.#self, ...this.#up.values()].sort((a, b) => (a.id < b.id ? -1 : 1)).map(infoOf<Metadata>);
  }

  /**
   * Replaces this member's metadata. The others get the event `update`. Does nothing once the member leaves.
   * @throws GossipError `INVALID_ARGUMENT` unless the metadata can be encoded as JSON of at most 200 bytes
   */
  setMetadata(metadata: Metadata): void {
    this.#gossiper.setAddress(this.address + encodeMetadata(metadata, 'INVALID_ARGUMENT'));
  }

  /** Announces the leave to the other members, and then closes this member. That takes about one or two heartbeat intervals. */
  leave(): Promise<void> {
    if (!this.#isClosed) this.#carryOut(this.#gossiper.leave(performance.now()));
    return this.#closed;
  }

  /** Stops at once and frees the port. The others will report this member as failed. */
  close(): Promise<void> {
    this.#stop(undefined);
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  get #self(): MemberView {
    return this.#gossiper.member(this.id) as MemberView;
  }

  get #otherSeeds(): string[] {
    return this.#seeds.all.filter((seed) => seed !== this.address);
  }

  #newGossiper(generation: number, address: string): Gossiper {
    const { clusterId, heartbeatIntervalMs } = this.#settings;
    return new Gossiper(
      { random: { next: Math.random }, readsSummaries: () => true },
      {
        id: this.id,
        clusterId,
        address,
        generation,
        status: 'normal',
        seeds: this.#otherSeeds,
        heartbeatIntervalMs,
        downRetentionMs: roundsUntilExpiry * heartbeatIntervalMs,
        maxMessageBytes: this.#datagrams.maxMessageBytes,
        maxGenerationJump: maxGeneration,
      },
    );
  }

  #tick(): void {
    const gossiper = this.#gossiper;
    // A leaving member does no failure detection, so it can run a round at each tick and finish sooner.
    if (gossiper.activity === 'spreading-leave') return this.#carryOut(gossiper.tick(gossiper.nextTickAt));
    this.#carryOut(gossiper.tick(performance.now()));
    this.#ticks += 1;
    const rounds = this.#ticks / ticksPerRound;
    if (rounds % roundsPerLookup === 0) void this.#seeds.refresh();
    if (rounds === roundsPerLookup && !this.#hasMetOthers && this.#otherSeeds.length > 0) {
      const seeds = this.#otherSeeds.join(', ');
      this.#warn(
        'seeds-silent',
        `no seed has answered yet (${seeds}): they are down, or have another secret or clusterId`,
      );
    }
  }

  #receive(datagram: Buffer, sender: Endpoint): void {
    const decoded = this.#datagrams.decode(datagram);
    if (decoded.outcome === 'refused') this.#warnOfRefusal(decoded.code, decoded.detail, sender);
    if (decoded.outcome !== 'message') return;
    this.#carryOut(this.#gossiper.receive(decoded.from, decoded.message, performance.now()), sender);
  }

  /** @param sender the source address of the datagram that caused the effects */
  #carryOut(effects: readonly GossipEffect[], sender?: Endpoint): void {
    for (const effect of effects) {
      // A listener may have closed the member.
      if (this.#isClosed) return;
      switch (effect.type) {
        case 'send':
          this.#send(effect.message, effect.address === null ? sender : parseAnnouncement(effect.address)?.endpoint);
          break;
        case 'refused':
          this.#warnOfRefusal(
            effect.reason,
            explanations[effect.reason] ?? `${effect.reason}: ${effect.detail}`,
            sender,
          );
          break;
        case 'generation-conflict':
          return this.#outbid(effect.seen);
        case 'leave-spread':
          return this.#stop(undefined);
        case 'member-forgotten':
          this.#report(effect.id);
          break;
        default:
          this.#report(effect.member.id);
      }
    }
  }

  #send(message: GossipMessage, to: Endpoint | undefined): void {
    if (to === undefined) return;
    const onSent = (error: Error | null): void => {
      if (error !== null) this.#warn('network-error', `cannot send to ${formatEndpoint(to)}: ${error.message}`);
    };
    try {
      this.#socket.send(this.#datagrams.encode(message), to.port, to.host, onSent);
    } catch (error) {
      // A datagram may come from port 0, to which Node refuses to send.
      onSent(error as Error);
    }
  }

  /** Compares the member's last reported state with the gossiper's current view, and emits an event for each difference. */
  #report(id: string): void {
    const [before, now] = [this.#up.get(id), this.#gossiper.member(id)];
    if (before !== undefined) {
      const reason = reasonOfDown(before, now);
      if (reason !== undefined) {
        this.#up.delete(id);
        this.emit('down', infoOf(before), reason);
      } else if (now !== undefined && now.address !== before.address) {
        this.#up.set(id, now);
        this.emit('update', infoOf(now));
      }
    }
    if (now?.liveness !== 'alive' || this.#up.has(id) || this.#isClosed) return;
    this.#hasMetOthers = true;
    this.#up.set(id, now);
    this.emit('up', infoOf(now));
  }

  /** Handles a generation conflict: continues with a generation above `seen`, or stops the member after {@link maxRaises} conflicts. */
  #outbid(seen: number): void {
    const { address, status } = this.#self;
    if (status === 'left') return this.#stop(undefined);
    if (this.#raises === maxRaises || seen >= maxGeneration) {
      const error = new GossipError('ID_CONFLICT', `another running member has the id ${this.id}, so this one stops`);
      this.#warn('id-conflict', error.message);
      return this.#stop(error);
    }
    this.#raises += 1;
    const former = this.#gossiper;
    this.#gossiper = this.#newGossiper(seen + 1, address);
    // The new gossiper must know the members that are up, or it could never report them down.
    const head = { type: 'gossip-ack2', clusterId: this.#settings.clusterId, suspects: [] } as const;
    for (const [id, view] of this.#up) {
      this.#gossiper.receive(id, { ...head, states: [former.member(id) ?? view] }, performance.now());
    }
  }

  #stop(error: GossipError | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#socket.close(() => this.emit('close', error));
  }

  #warnOfRefusal(code: MemberWarning['code'], detail: string, sender: Endpoint | undefined): void {
    this.#warn(code, `refused a datagram${sender === undefined ? '' : ` from ${formatEndpoint(sender)}`}: ${detail}`);
  }

  #warn(code: MemberWarning['code'], message: string): void {
    if (this.#isClosed || this.emit('warning', { code, message }) || this.#warned.has(code)) return;
    this.#warned.add(code);
    process.emitWarning(`member ${this.id}: ${message}`, { type: 'GossipWarning', code });
  }
}

/** Returns the reason for a `down` event, or undefined while the same process is alive or only suspected. */
function reasonOfDown(before: MemberView, now: MemberView | undefined): UdpMemberEvents['down'][1] | undefined {
  if (now?.status === 'left') return 'left';
  if (now === undefined || now.liveness === 'down') return 'failed';
  return now.generation === before.generation ? undefined : 'restarted';
}

/** Converts a view to the public form. Parsing cannot fail, because every address was checked when its datagram was decoded. */
function infoOf<Metadata>({ id, address: announced }: MemberView): MemberInfo<Metadata> {
  const { address, metadata } = parseAnnouncement(announced) as Announcement;
  return { id, address, metadata: metadata as Metadata };
}
