/**
 * The message of `NOT_SUPPORTED` for a call that only a strong keyspace serves. Clients and nodes use the same words.
 * @param what the call or option, such as `a lock`
 */
export function needsStrongKeyspace(what: string, keyspace: string): string {
  const guide = 'docs/guides/choose-a-keyspace.md in the package kv';
  return `${what} needs a strong keyspace, and ${keyspace} is eventual (see ${guide})`;
}
