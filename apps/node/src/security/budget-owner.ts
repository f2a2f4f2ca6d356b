/** Decides which connections share one part of the memory for requests. */
import type { Caller } from '@kv/cluster-node';
import { isLoopback } from '../config/listen-address.ts';

/**
 * Those with the same token or certificate, else those of the same address. Undefined: only this connection, for programs on this
 * machine that show neither have nothing in common but the address.
 */
export function budgetOwnerOf(caller: Caller | undefined, address = 'unknown'): string | undefined {
  if (caller !== undefined) return 'token' in caller ? `token ${caller.token}` : `certificate ${caller.certificate}`;
  return isLoopback(address) ? undefined : address;
}
