/**
 * The actor in this member's dots consists of its id and the creation time of its storage. A causal context covers all
 * writes of an actor up to a counter, so the actor must live exactly as long as the data of those writes. A restart
 * keeps both. A member that returns with an empty disk gets a new actor, whose dots do not cover the lost writes.
 */
import type { BatchOperation, StorageEngine } from '@kv/lsm-storage/core';
import { systemKey } from '@kv/wire';

const actorKey = systemKey('dot-actor');
const memberDigits = 32;

/** Returns the stored actor. At the first start it creates one, and stores it durably before any use. */
export async function readDotActor(engine: StorageEngine, nodeId: string, wallMs: number): Promise<string> {
  const known = engine.getSync(actorKey);
  if (known !== undefined) return new TextDecoder().decode(known);
  const createdAt = Math.trunc(wallMs).toString(16).padStart(12, '0');
  const actor = `${nodeId.replaceAll('-', '')}${createdAt}`;
  await engine.put(actorKey, new TextEncoder().encode(actor));
  return actor;
}

/** Returns the write that stores the actor. See `Service.ownRecords`. */
export function dotActorRecord(actor: string): BatchOperation {
  return { type: 'put', key: actorKey, value: new TextEncoder().encode(actor) };
}

/** Returns the creation time of the actor's storage, in milliseconds since 1970. */
export function birthOfActor(actor: string): number {
  return Number.parseInt(actor.slice(memberDigits), 16);
}

export function memberOfActor(actor: string): string {
  return actor.slice(0, memberDigits).replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}
