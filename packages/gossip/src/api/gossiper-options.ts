import { isBoundedText } from '../messages/bounded-text.ts';
import { gossipLimits } from '../messages/gossip-limits.ts';
import { isMemberStatus, type MemberStatus } from '../messages/member-state.ts';
import { GossipError } from './errors.ts';

/** A member that must not come back with this generation or a lower one. */
export interface ForgottenMember {
  readonly id: string;
  readonly generation: number;
}

/** A gossiper's identity and timeouts. The README describes the effect of raising and lowering each option. */
export interface GossiperOptions {
  /** This member's id, 1 to 64 bytes. It must never be given to another member. */
  readonly id: string;
  /** Messages of any other cluster are refused; 1 to 64 bytes. */
  readonly clusterId: string;
  /** Where the others reach this member, 1 to 255 bytes. */
  readonly address: string;
  /** A restart counter, at least 1. The caller must increment and persist it before each start. */
  readonly generation: number;
  /** The member's initial status. Default `joining`. */
  readonly status?: Exclude<MemberStatus, 'left'> | undefined;
  /** Addresses to contact at the start, and whenever no member is reachable. Default none. */
  readonly seeds?: readonly string[] | undefined;
  /** Milliseconds between two rounds. Default 1000. */
  readonly heartbeatIntervalMs?: number | undefined;
  /** The number of members to contact in each round. Default 3. */
  readonly fanout?: number | undefined;
  /** A silent member becomes suspect when its phi reaches this value. Default 8. */
  readonly phiThreshold?: number | undefined;
  /** The minimum standard deviation of the intervals between heartbeats, in milliseconds. Default half a heartbeat interval. */
  readonly minDeviationMs?: number | undefined;
  /** The number of intervals between heartbeats that the failure detector keeps for each member. Default 128. */
  readonly arrivalWindow?: number | undefined;
  /** The number of peers whose confirmations shorten a suspicion to `suspicionMinMs`. Default 3. */
  readonly confirmations?: number | undefined;
  /**
   * The minimum time from suspect to down, in milliseconds. It is multiplied by max(1, log10(members)). Default 2 heartbeat
   * intervals.
   */
  readonly suspicionMinMs?: number | undefined;
  /** The maximum time from suspect to down, scaled in the same way. Default 6 times `suspicionMinMs`. */
  readonly suspicionMaxMs?: number | undefined;
  /** A longer gap between two ticks counts as a pause of this process. Default 2 heartbeat intervals. */
  readonly maxLocalPauseMs?: number | undefined;
  /** The maximum local health score. Failure detection timeouts are multiplied by 1 + score. Default 4; 0 disables this scaling. */
  readonly maxLocalHealth?: number | undefined;
  /** How long a member that left stays in the table and is gossiped, in milliseconds. Default 60 heartbeat intervals. */
  readonly leftRetentionMs?: number | undefined;
  /**
   * Milliseconds after which a member that is down is dropped from the table. It returns with its next heartbeat. If this is
   * set, only members that are alive are passed on to peers. Give all members the same value. Default Infinity.
   */
  readonly downRetentionMs?: number | undefined;
  /** The maximum number of other members in the table. A full table drops the member that has been down longest. Default 1024. */
  readonly maxMembers?: number | undefined;
  /**
   * The size of the largest message that the transport carries, as the dependency `sizeOf` measures it. A larger message
   * is split into several. The transport must carry the field `summary`. Default Infinity.
   */
  readonly maxMessageBytes?: number | undefined;
  /** The largest accepted increase of a member's generation in one step. An unknown member counts as generation 0. Default 1,000,000. */
  readonly maxGenerationJump?: number | undefined;
  /** The members that an earlier run had forgotten ({@link Gossiper.forgotten}). Default none. */
  readonly forgotten?: readonly ForgottenMember[] | undefined;
}

/** {@link GossiperOptions} with all defaults filled in. */
export type ResolvedOptions = { readonly [Name in keyof GossiperOptions]-?: Exclude<GossiperOptions[Name], undefined> };

/** Fills in the defaults. @throws GossipError `INVALID_OPTION`, with the option's name, its rule and the given value. */
export function resolveOptions(options: GossiperOptions): ResolvedOptions {
  const heartbeatIntervalMs = options.heartbeatIntervalMs ?? 1000;
  const suspicionMinMs = options.suspicionMinMs ?? 2 * heartbeatIntervalMs;
  const resolved: ResolvedOptions = {
    id: options.id,
    clusterId: options.clusterId,
    address: options.address,
    generation: options.generation,
    status: options.status ?? 'joining',
    seeds: [...(options.seeds ?? [])],
    heartbeatIntervalMs,
    fanout: options.fanout ?? 3,
    phiThreshold: options.phiThreshold ?? 8,
    minDeviationMs: options.minDeviationMs ?? heartbeatIntervalMs / 2,
    arrivalWindow: options.arrivalWindow ?? 128,
    confirmations: options.confirmations ?? 3,
    suspicionMinMs,
    suspicionMaxMs: options.suspicionMaxMs ?? 6 * suspicionMinMs,
    maxLocalPauseMs: options.maxLocalPauseMs ?? 2 * heartbeatIntervalMs,
    maxLocalHealth: options.maxLocalHealth ?? 4,
    leftRetentionMs: options.leftRetentionMs ?? 60 * heartbeatIntervalMs,
    downRetentionMs: options.downRetentionMs ?? Number.POSITIVE_INFINITY,
    maxMembers: options.maxMembers ?? 1024,
    maxMessageBytes: options.maxMessageBytes ?? Number.POSITIVE_INFINITY,
    maxGenerationJump: options.maxGenerationJump ?? 1_000_000,
    forgotten: [...(options.forgotten ?? [])],
  };
  checkIdentity(resolved);
  checkNumbers(resolved);
  return resolved;
}

function checkIdentity(options: ResolvedOptions): void {
  requireText('id', options.id, gossipLimits.idBytes);
  requireText('clusterId', options.clusterId, gossipLimits.idBytes);
  requireText('address', options.address, gossipLimits.addressBytes);
  for (const seed of options.seeds) requireText('seeds', seed, gossipLimits.addressBytes);
  if (!isMemberStatus(options.status) || (options.status as MemberStatus) === 'left') {
    throw invalid('status', 'joining, normal or leaving', options.status);
  }
  for (const member of options.forgotten) {
    requireText('forgotten', member.id, gossipLimits.idBytes);
    requireNumber('forgotten', member.generation, { min: 0, integer: true });
    if (member.id === options.id && member.generation >= options.generation) {
      throw invalid(
        'generation',
        `more than ${member.generation}, the forgotten generation of this member`,
        options.generation,
      );
    }
  }
}

function checkNumbers(options: ResolvedOptions): void {
  const count = { min: 1, integer: true };
  const duration = { min: 0, integer: false };
  requireNumber('heartbeatIntervalMs', options.heartbeatIntervalMs, { min: 1, integer: false });
  requireNumber('fanout', options.fanout, count);
  requireNumber('phiThreshold', options.phiThreshold, { min: 1, integer: false });
  requireNumber('minDeviationMs', options.minDeviationMs, { min: Number.MIN_VALUE, integer: false });
  requireNumber('arrivalWindow', options.arrivalWindow, { min: 2, integer: true });
  requireNumber('confirmations', options.confirmations, { min: 0, integer: true });
  requireNumber('suspicionMinMs', options.suspicionMinMs, duration);
  requireNumber('suspicionMaxMs', options.suspicionMaxMs, { min: options.suspicionMinMs, integer: false });
  requireNumber('maxLocalPauseMs', options.maxLocalPauseMs, { min: options.heartbeatIntervalMs, integer: false });
  requireNumber('maxLocalHealth', options.maxLocalHealth, { min: 0, integer: true });
  requireNumber('leftRetentionMs', options.leftRetentionMs, duration);
  requireLimit('downRetentionMs', options.downRetentionMs, duration);
  requireNumber('maxMembers', options.maxMembers, count);
  requireLimit('maxMessageBytes', options.maxMessageBytes, count);
  requireNumber('maxGenerationJump', options.maxGenerationJump, count);
  // Peers count an unknown member as generation 0, so they would refuse a generation above maxGenerationJump.
  requireNumber('generation', options.generation, { min: 1, max: options.maxGenerationJump, integer: true });
}

export function requireText(name: string, value: unknown, limit: number): void {
  if (!isBoundedText(value, limit)) throw invalid(name, `well-formed text of 1 to ${limit} bytes`, value);
}

interface NumberRange {
  readonly min: number;
  readonly max?: number;
  readonly integer: boolean;
}

/** Validates an option that is a limit. Infinity is allowed, and means no limit. */
function requireLimit(name: string, value: number, range: NumberRange): void {
  if (value !== Number.POSITIVE_INFINITY) requireNumber(name, value, range);
}

function requireNumber(name: string, value: number, range: NumberRange): void {
  const max = range.max ?? Number.MAX_SAFE_INTEGER;
  const isNumber = range.integer ? Number.isSafeInteger(value) : Number.isFinite(value);
  const fits = isNumber && value >= range.min && value <= max;
  if (!fits) throw invalid(name, `${range.integer ? 'an integer' : 'a number'} from ${range.min} to ${max}`, value);
}

export function invalid(name: string, needed: string, got: unknown): GossipError {
  const shown = typeof got === 'string' ? JSON.stringify(got.slice(0, 80)) : String(got);
  return new GossipError('INVALID_OPTION', `option ${name} must be ${needed}, got ${shown}`);
}
