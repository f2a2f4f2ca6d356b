/** The state of one member of a test cluster, which survives its restarts. */
import { CrashableFileSystem } from '@kv/lsm-storage/contract';
import type { TopologyState } from '@kv/wire';
import { ClusterNode } from '../node/cluster-node.ts';
import { MemoryManifest } from './memory-manifest.ts';

/** One member: its disk survives its lives. */
export interface TestMember {
  readonly id: string;
  /** Frames reach it only here. It tells a new one at its next start. */
  address: string;
  disk: CrashableFileSystem;
  manifest: MemoryManifest;
  node: ClusterNode | undefined;
  /** Milliseconds by which its wall clock is ahead of the time. */
  clockAheadMs: number;
  /** Gets the member's frames instead of it, and who sent them. */
  intercept: ((frame: Uint8Array, from: string) => void) | undefined;
  /** Bytes that seem to wait to be sent to a member. */
  readonly queuedBytes: Map<string, number>;
  /** The events of its log. */
  readonly logged: string[];
  /** Those of them that were warnings or errors. */
  readonly warned: string[];
  /** Why the member stopped by itself. */
  fatal: Error | undefined;
  /** Of a member that joined later: what was agreed on with it. */
  joined: TopologyState | undefined;
}

export function newMember(n: number): TestMember {
  return {
    id: `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`,
    address: `memory:${n}`,
    disk: new CrashableFileSystem(),
    manifest: new MemoryManifest(),
    node: undefined,
    clockAheadMs: 0,
    intercept: undefined,
    queuedBytes: new Map(),
    logged: [],
    warned: [],
    fatal: undefined,
    joined: undefined,
  };
}
