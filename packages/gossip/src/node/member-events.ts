import type { GossipError } from '../api/errors.ts';
import type { RefusalReason } from '../messages/message-validation.ts';

/** A member that is up: a snapshot that later events do not change. */
export interface MemberInfo<Metadata = unknown> {
  readonly id: string;
  /** Where it gossips, such as `10.0.0.5:7946` or `[fd00::5]:7946`. */
  readonly address: string;
  /** Undefined if it has none. Its type is not checked. */
  readonly metadata: Metadata;
}

/** Something that an operator should know. The member keeps running, except after `id-conflict`. */
export interface MemberWarning {
  /** A {@link RefusalReason}, `unauthenticated` and `replayed` mean that a datagram was refused. */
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
  /** It has joined, or is back. */
  up: [member: MemberInfo<Metadata>];
  /** `restarted`: a new process has its id before the failure of the old one was noticed, and `up` follows. */
  down: [member: MemberInfo<Metadata>, reason: 'failed' | 'left' | 'restarted'];
  /** Its metadata has changed. */
  update: [member: MemberInfo<Metadata>];
  /** Without a listener, the first warning of each code becomes a warning of the process. */
  warning: [warning: MemberWarning];
  /** This member has stopped. It has an error, `ID_CONFLICT`, only if the program did not ask for that. */
  close: [error: GossipError | undefined];
}
