/** Decides which connections share one part of the memory for requests. */
import type { Caller } from '@kv/cluster-node';
import { isLoopback } from '../config/listen-address.ts';

/**
 * Returns the owner of a connection: its token or certificate, or else its address. Returns undefined for an
 * unauthenticated loopback connection, which is then its own owner: local programs have only the address in common.
 */
export function budgetOwnerOf(caller: Caller | undefined, address = 'unknown'): string | undefined {
  if (caller !== undefined) return 'token' in caller ? `token ${caller.token}` : `certificate ${caller.certificate}`;
  return isLoopback(address) ? undefined : address;
}
