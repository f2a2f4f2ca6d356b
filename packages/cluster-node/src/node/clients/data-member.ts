import type {
  ChangeRequest,
  ChangeResult,
  DeleteRequest,
  GetRequest,
  GetResult,
  PutRequest,
  PutResult,
} from '../../base/requests.ts';
import type { TopologyChangeResult } from '../../cluster/consensus/topology-changer.ts';
import type { Refreshed } from '../../cluster/consensus/topology-follower.ts';
import type { KeyspaceChangeRequest } from '../../cluster/consensus/topology-service.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type {
  AtomicChangeRequest,
  AtomicReadRequest,
  AtomicReadResult,
  GetBatchResult,
} from '../../coordinator/atomic/atomic-request.ts';
import type { AtomicChangeResult } from '../../coordinator/atomic/protocol.ts';
import type { Refused } from '../../coordinator/request/request-driver.ts';
import type { ScanRequest, ScanResult } from '../../coordinator/scan/scan-request.ts';
import type { Admission } from './admission.ts';

/** The part of a member that works on keys and keyspaces. `ClusterNode` documents the methods. */
export interface DataMember {
  readonly topology: PlacedTopology;
  readonly admission: Admission;
  readonly refusal?: string | undefined;
  refreshTopology(done: Refreshed): void;
  get(request: GetRequest, done: (result: GetResult) => void, refused?: Refused): void;
  put(request: PutRequest, done: (result: PutResult) => void, refused: Refused): void;
  delete(request: DeleteRequest, done: (result: PutResult) => void, refused: Refused): void;
  change(request: ChangeRequest, done: (result: ChangeResult) => void, refused: Refused): void;
  atomicChange(request: AtomicChangeRequest, done: (result: AtomicChangeResult) => void, refused: Refused): void;
  atomicRead(request: AtomicReadRequest, done: (result: AtomicReadResult) => void, refused: Refused): void;
  getBatch(request: AtomicReadRequest, done: (results: GetBatchResult) => void, refused: Refused): void;
  scan(request: ScanRequest, done: (result: ScanResult) => void): void;
  changeKeyspace(request: KeyspaceChangeRequest, done: (result: TopologyChangeResult) => void): void;
}
