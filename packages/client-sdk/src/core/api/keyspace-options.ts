/** The options of a keyspace, and of its `update`. */
import type { ValueOptions } from '../values/keyspace-values.ts';
import type { ReadOptions, SetOptions } from '../values/options.ts';
import type { Resolve } from '../values/siblings.ts';

/** The options of `update`. `level`, `r` and `w` apply only to keyspaces with siblings. */
export interface UpdateOptions extends ReadOptions, Omit<SetOptions, 'context'> {
  /** The content type to store with the value. Default: the present type, if it suits the new value. */
  readonly contentType?: string | undefined;
}

export interface KeyspaceOptions<Value> extends ValueOptions<Value> {
  /**
   * In a keyspace with siblings: merges several values into one. Without it, a read that finds several values throws `SIBLINGS`.
   */
  readonly resolve?: Resolve<Value> | undefined;
}
