/** A restore writes to a temporary keyspace, which takes the real name when it is complete. */

/** @param random 8 hexadecimal digits: two commands may restore the same keyspace at once */
export function restoringName(keyspaceId: number, random: string): string {
  return `restoring.${keyspaceId}.${random}`;
}

/** True for the temporary keyspace of a restore that is running or was interrupted. */
export function isRestoring({ name }: { readonly name: string }): boolean {
  return /^restoring\.\d+\.[0-9a-f]{8}$/.test(name);
}
