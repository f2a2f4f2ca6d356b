import type { GossipError } from '../api/errors.ts';
import type { RefusalReason } from '../messages/message-validation.ts';

/** A member that is up: a snapshot that later events do not change. */
export interface MemberInfo<Metadata = unknown> {
  readonly id: string;
  /** The member's gossip address, such as `10.0.0.5:7946` or `[fd00::5]:7946`. */
  readonly address: string;
  /** Undefined if the member has no metadata. The type of the metadata is not checked. */
  readonly metadata: Metadata;
}

/** Something that an operator should know. The member keeps running, except after `id-conflict`. */
export interface MemberWarning {
  /** The kind of warning. Each {@link RefusalReason}, and also `unauthenticated` and `replayed`, reports a refused datagram. */
  readonly code:
    | RefusalReason
    | 'unauthenticated'
    | 'replayed'
    | 'loopback-address'
    | 'seed-unusable'
    | 'seeds-silent'
    | 'network-error'
    | 'id-conflict';
  readonly message: string;
}

/** For each other member, `up` and `down` alternate, beginning with `up`. */
export interface UdpMemberEvents<Metadata = unknown> {
  /** A member has joined, or is back. */
  up: [member: MemberInfo<Metadata>];
  /** A member is gone. `restarted` means that a new process took its id before the failure of the old one was noticed; `up` follows. */
  down: [member: MemberInfo<Metadata>, reason: 'failed' | 'left' | 'restarted'];
  /** A member's metadata has changed. */
  update: [member: MemberInfo<Metadata>];
  /** Without a listener, the first warning of each code goes to `process.emitWarning`. */
  warning: [warning: MemberWarning];
  /** This member has stopped. The error is `ID_CONFLICT` if the member stopped by itself, and undefined after `leave` or `close`. */
  close: [error: GossipError | undefined];
}
