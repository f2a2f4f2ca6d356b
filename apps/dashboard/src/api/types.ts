/** The answers of the HTTP API. Their types come from the node's schemas, which also produce `GET /openapi.json`. */
import type { CallerView, RingView, StatusView } from '@kv/node/formats';

export type { ClusterActivity, MemberFigures, ShownKey, ShownReceipt as Receipt, SlowRequest } from '@kv/admin-client';
export type { TryItNode, TryItState } from '@kv/local-cluster';
export type {
  CallerView as Caller,
  HistoryView as History,
  PlanView as Plan,
  RingView as Ring,
  StatusView as Status,
} from '@kv/node/formats';

export type Keyspace = StatusView['keyspaces'][number];
export type StatusMember = StatusView['members'][number];
export type Partition = RingView['partitions'][number];
/** `null` stands for a member that was lost. */
export type Owner = Partition['owners'][number];
export type Grant = CallerView['allow'][number];
export type Verb = Grant['verbs'][number];
