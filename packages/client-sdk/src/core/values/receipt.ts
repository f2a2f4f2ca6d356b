/** Reports what each replica did with a request, with the names of members and with versions as text. */
import {
  formatVersion,
  type Receipt as CoordinatorReceipt,
  type ReplicaAnswer,
  type ReplicaAnswerKind,
} from '@kv/quorum';

export interface ReplicaReceipt {
  readonly name: string;
  readonly id: string;
  /** `primary` is an owner of the key. `fallback` is another server that takes a hint for an owner. */
  readonly role: ReplicaAnswer['role'];
  /** Name of the owner for whom a fallback keeps the write as a hint. */
  readonly hintFor?: string;
  readonly answer: ReplicaAnswerKind;
  /** The version that the replica said it holds. */
  readonly version?: string;
  /** The time from the coordinator's first request to this answer. */
  readonly latencyMs?: number;
  /** Stable code of a refusal or of a broken link. */
  readonly reason?: string;
}

export interface Receipt extends Omit<CoordinatorReceipt, 'replicas'> {
  /** Every replica that was contacted, in the order of contact. */
  readonly replicas: readonly ReplicaReceipt[];
}

/** Returns the name of a member, or its id if it is unknown. */
export type NameOf = (id: string) => string;

export function clientReceipt(receipt: CoordinatorReceipt, nameOf: NameOf): Receipt {
  const { mode, epoch, needed, got, repairs } = receipt;
  const replicas = receipt.replicas.map((answer) => clientAnswer(answer, nameOf));
  return { mode, epoch, needed, got, replicas, repairs };
}

/** Avoids spread syntax for speed, because every reply has several replica answers. */
function clientAnswer(reported: ReplicaAnswer, nameOf: NameOf): ReplicaReceipt {
  const { replica: id, role, answer, latencyMs, reason, hintFor, version } = reported;
  const receipt: { -readonly [Name in keyof ReplicaReceipt]: ReplicaReceipt[Name] } = {
    name: nameOf(id),
    id,
    role,
    answer,
  };
  if (latencyMs !== undefined) receipt.latencyMs = latencyMs;
  if (reason !== undefined) receipt.reason = reason;
  if (hintFor !== undefined) receipt.hintFor = nameOf(hintFor);
  if (version !== undefined) receipt.version = formatVersion(version);
  return receipt;
}

/** The result of a write that succeeded. */
export interface WriteResult {
  /**
   * - `applied`: W distinct servers have stored the write durably, and no server that answered holds a newer version.
   * - `superseded`: W distinct servers have stored the write durably, but a newer version won.
   */
  readonly outcome: 'applied' | 'superseded';
  /** The version of this write. */
  readonly version: string;
  /** The newer version that won over a superseded write. */
  readonly winner: string | undefined;
  /** For a superseded write: false if the winner may itself have lost to another version. */
  readonly certain: boolean;
  readonly receipt: Receipt;
}
