/** The limits of the access tokens that a topology can hold. */
import { type AccessEntry, bytesOfAccess, WireError } from '@kv/wire';

export const maxTokens = 256;

/** One sentence, if the format cannot hold them. */
export function accessProblems(access: readonly AccessEntry[]): string[] {
  try {
    bytesOfAccess(access.slice(0, maxTokens));
    return [];
  } catch (error) {
    if (error instanceof WireError) return [`access${error.message}`];
    throw error;
  }
}
