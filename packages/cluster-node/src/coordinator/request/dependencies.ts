/** The parts of a member that the coordinator and its request drivers use. */
import type { ReadOperation, ReadResult, ReplicaPlan, WriteOperation } from '@kv/quorum';
import type { Factory, Uses } from '../../base/basics.ts';
import type { RecordKey } from '../../base/range.ts';
import type { StoredRecord } from '../../base/record.ts';
import type { CentreLinks } from '../../cluster/calls/centre-links.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { Reach } from '../../cluster/calls/reach.ts';
import type { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import type { StampSource } from '../../cluster/clocks/stamp-source.ts';
import type { TopologyFollower } from '../../cluster/consensus/topology-follower.ts';
import type { Health } from '../../cluster/health/health.ts';
import type { BrokenLinks } from '../../cluster/links/broken-links.ts';
import type { AddressBook } from '../../cluster/membership/address-book.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import type { Replica } from '../../replica/replica.ts';
import type { RequestCheckParts } from '../../replica/request-checks.ts';
import type { SiblingStrategies } from '../../replica/sibling-decisions.ts';
import type { MakeSharedGets } from './shared-gets.ts';

export interface CoordinatorDependencies
  extends ReadDriverDependencies,
    RequestCheckParts,
    Uses<'codec' | 'deadlineClock' | 'dotActor' | 'durations' | 'log' | 'timers' | 'tracer' | 'traffic'> {
  readonly addresses: AddressBook;
  readonly brokenLinks: Pick<BrokenLinks, 'isBroken'>;
  readonly clocks: MemberClocks;
  readonly contextTrimmer: { readonly trimNow: (recordKey: RecordKey) => Promise<void> };
  readonly handshake: Handshake;
  readonly health: Health;
  readonly reach: Reach;
  readonly replica: Replica;
  readonly responsiveness: Responsiveness;
  readonly stamps: StampSource;
  readonly strategies: {
    readonly failureBesideBrokenLink: (
      result: ReadResult<StoredRecord>,
      plan: ReplicaPlan,
      nowMs: number,
      links: Pick<BrokenLinks, 'isBroken'>,
    ) => ReadResult<StoredRecord> | undefined;
    readonly needsOwner: (result: ReadResult<StoredRecord>, nowMs: number) => boolean;
    readonly readOperation: <Value>(plan: ReplicaPlan, startedAt: number) => ReadOperation<Value>;
    readonly sharedGets: MakeSharedGets;
    readonly siblings: SiblingStrategies;
    readonly writeOperation: Factory<typeof WriteOperation>;
  };
}

export interface RequestDriverDependencies extends Uses<'alarm' | 'clock'> {
  readonly follower: TopologyFollower;
  readonly peers: PeerRequests;
}

export interface ReadDriverDependencies
  extends RequestDriverDependencies,
    Uses<'counters' | 'hedges' | 'latencies' | 'options' | 'self'> {
  readonly links: CentreLinks;
  readonly membership: Membership;
}
