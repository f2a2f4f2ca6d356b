/** The parts of the HTTP API's answers that the dashboard shows. `GET /openapi.json` describes each field. */
import type { ShownReceipt } from '@kv/admin-client';

export type { ClusterActivity, MemberFigures } from '@kv/admin-client';
export type { TryItNode, TryItState } from '@kv/local-cluster';

export type Receipt = ShownReceipt;

export interface Keyspace {
  readonly name: string;
  readonly replicas: number;
  readonly mode: 'eventual' | 'strong';
  readonly conflict: 'last-write-wins' | 'siblings';
  readonly readLevel: string;
  readonly writeLevel: string;
  readonly ttlMs?: number;
  readonly changesKeptMs?: number;
}

export interface StatusMember {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly state: 'alive' | 'suspect' | 'down';
  readonly health?: { readonly problems?: readonly string[]; readonly reason?: string; readonly slow?: true };
  readonly change?: 'joining' | 'leaving';
  readonly share: number;
  readonly voter: boolean;
  readonly rack?: string;
  readonly dataCentre?: string;
  readonly generation?: number;
}

/** The availability after the loss of any one rack or data centre. */
export interface LostDomain {
  readonly data: boolean;
  readonly availability: boolean;
}

export interface Status {
  readonly name: string;
  readonly epoch: number;
  readonly ready: boolean;
  readonly insecure?: true;
  readonly certificateExpires?: string;
  readonly expiring?: readonly { readonly kind: string; readonly name: string; readonly expires: string }[];
  readonly members: readonly StatusMember[];
  readonly keyspaces: readonly Keyspace[];
  readonly canLose: {
    readonly data: number;
    readonly availability: number;
    readonly reads?: number;
    readonly rack?: LostDomain;
    readonly dataCentre?: LostDomain;
  };
  readonly healing?: {
    readonly members: readonly { readonly name: string; readonly downForMs: number; readonly because: string }[];
  };
  readonly scaling: {
    readonly members: number;
    readonly wanted: number;
    readonly decidedBy?: string;
    readonly decision?: { readonly acts: boolean; readonly members: number; readonly because: string };
  };
}

export interface Plan {
  readonly epoch: number;
  readonly state: 'still' | 'moving' | 'paused';
  readonly copies: { readonly left: number; readonly moved: number };
  readonly bytesLeft?: number;
  readonly secondsLeft?: number;
  readonly waitingFor: readonly string[];
  readonly waitingForRoom?: { readonly because: string };
  readonly stalled?: { readonly seconds: number; readonly because: string };
}

/** `null` stands for a member that was lost. */
export type Owner = string | null;

export interface Partition {
  readonly owners: readonly Owner[];
  readonly goal?: readonly Owner[];
  readonly step?: { readonly phase: 'copying' | 'handing-over'; readonly from?: string; readonly to?: string };
}

export interface Ring {
  readonly keyspace: string;
  readonly partitions: readonly Partition[];
}

export type Verb = 'get' | 'put' | 'delete' | 'scan';

export interface Grant {
  readonly verbs: readonly Verb[];
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly encoding?: 'base64url';
}

export interface Caller {
  readonly kind: 'token' | 'certificate' | 'anyone';
  readonly name?: string;
  readonly admin: boolean;
  readonly metrics: boolean;
  readonly allow: readonly Grant[];
}
