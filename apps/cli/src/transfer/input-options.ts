/** Checks the options of `kv import` that say how to read the input. */
import { usageError } from '../terminal/command-error.ts';
import { readDuration } from '../terminal/units.ts';
import { type Dump, dumps } from './json/dumps.ts';
import { type Format, type InputOptions, isTableFormat } from './read-entries.ts';

export interface TypedInputOptions {
  readonly key: readonly string[];
  readonly 'key-separator': string;
  readonly expires?: string;
  readonly columns?: string;
  readonly format?: Format;
  readonly charset?: string;
  readonly 'lease-ttl'?: string;
  readonly 'empty-values': boolean;
  readonly 'trust-quotes': boolean;
  readonly 'drop-metadata': boolean;
}

/** Refuses an option that would have no effect. @throws CommandError */
export function readInputOptions(typed: TypedInputOptions): InputOptions {
  const { 'key-separator': separator, expires, format, charset } = typed;
  const keys = [...new Set(typed.key)];
  const columns = typed.columns?.split(',').map((name) => name.trim());
  const dump = (dumps as Readonly<Record<string, Dump>>)[format ?? ''];
  if (keys.includes('')) throw usageError('--key needs the name of a column or member');
  if (expires === '') throw usageError('--expires needs the name of a column or member');
  if (separator === '')
    throw usageError('--key-separator must not be empty, or different records could get the same key');
  if (columns !== undefined && format !== undefined && !isTableFormat(format)) {
    throw usageError(`--columns is for tables, and not for --format ${format}`);
  }
  if (dump !== undefined && !dump.needsKey && (keys.length > 0 || expires !== undefined)) {
    throw usageError(`a dump of ${dump.title} has its own keys and deadlines: leave out --key and --expires`);
  }
  if (keys.length === 0 && (dump?.needsKey || columns !== undefined || expires !== undefined)) {
    throw usageError('name the field of the key with --key FIELD, and repeat it for a key of several fields');
  }
  const { 'lease-ttl': leaseTtl, 'empty-values': allowsEmptyValues, 'trust-quotes': trustsQuotes } = typed;
  if (format !== 'etcd' && (leaseTtl !== undefined || allowsEmptyValues)) {
    throw usageError('--lease-ttl and --empty-values are for --format etcd');
  }
  const { 'drop-metadata': dropsMetadata } = typed;
  if (dropsMetadata && format !== 'consul' && format !== 'workers-kv')
    throw usageError('--drop-metadata is for --format workers-kv and --format consul');
  const leaseTtlMs = leaseTtl === undefined ? undefined : readDuration('lease-ttl', leaseTtl);
  return {
    keys,
    separator,
    expires,
    columns,
    format,
    charset,
    leaseTtlMs,
    allowsEmptyValues,
    trustsQuotes,
    dropsMetadata,
  };
}
