/** `kv watch`: prints a key, or the keys with a prefix, and then their changes. */
import type { Change, Key, Keyspace } from '@kv/client-sdk';
import type { Invocation } from '../../command-line/command.ts';
import { describedLine, type LineValue } from '../../data/entry-line.ts';
import { type KeyOptions, readKey, readSegment, type SegmentOptions, showKey } from '../../data/keys.ts';
import { type KeyspaceOptions, withKeyspace } from '../../data/open-keyspace.ts';
import { safeOnTerminal } from '../../data/scan-lines.ts';
import { showInOneLine } from '../../data/values.ts';
import { usageError } from '../../terminal/command-error.ts';
import { writeOut } from '../../terminal/say.ts';
import { readWholeNumber } from '../../terminal/units.ts';
import { untilStopped } from '../../terminal/until-stopped.ts';

interface Options extends KeyspaceOptions, KeyOptions, SegmentOptions {
  readonly prefix?: string;
  readonly start?: 'now';
  readonly 'no-values': boolean;
  readonly cursor?: string;
  readonly limit?: string;
}

interface WatchEvent {
  readonly type: Change<never>['type'];
  readonly key?: Key | undefined;
  readonly values: readonly LineValue[];
  readonly cursor?: string;
}

export async function run({ options, args: [key], json }: Invocation<Options>): Promise<number> {
  const { prefix, cursor, start } = options;
  if ((key === undefined) === (prefix === undefined))
    throw usageError("name a key, or a prefix with --prefix ('' for all keys)");
  const ofPrefix = (['cursor', 'segment', 'start', 'no-values'] as const).find(
    (name) => (options[name] ?? false) !== false,
  );
  if (ofPrefix !== undefined && prefix === undefined) throw usageError(`--${ofPrefix} needs --prefix`);
  const feed = { segment: readSegment(options), start, values: !options['no-values'] };
  const watched = readKey(key ?? prefix ?? '', options);
  let left = options.limit === undefined ? Number.POSITIVE_INFINITY : readWholeNumber('limit', options.limit, 1);
  let isListing = !cursor;
  // Print newer cursors. While only other keys change, the cursor of the last change would become too old and cause a reset.
  const onCursor = async (newer: string): Promise<void> => {
    if (json && !isListing) await writeOut(`${JSON.stringify({ type: 'cursor', cursor: newer })}\n`);
  };
  return withKeyspace(options, ({ keyspace }) =>
    untilStopped(async (signal) => {
      const events =
        key === undefined
          ? changesOf(keyspace.changes({ prefix: watched, ...feed, cursor, onCursor, signal }))
          : statesOf(keyspace, watched, signal);
      try {
        for await (const event of events) {
          await writeOut(`${json ? jsonLine(event) : textLine(event, options)}\n`);
          if (event.key === undefined) isListing = event.type === 'reset';
          if (--left === 0) break;
        }
      } catch (error) {
        // Ctrl-C is the usual end of a watch.
        if (!signal.aborted) throw error;
      }
      return 0;
    }),
  );
}

async function* statesOf(keyspace: Keyspace<Uint8Array>, key: Key, signal: AbortSignal): AsyncGenerator<WatchEvent> {
  for await (const entry of keyspace.watch(key, { signal })) {
    if (!entry.found) yield { type: 'delete', key, values: [] };
    else yield { type: 'set', key, values: entry.siblings ?? [entry] };
  }
}

async function* changesOf(changes: AsyncIterable<Change<Uint8Array>>): AsyncGenerator<WatchEvent> {
  for await (const change of changes) {
    const { type, key, cursor } = change;
    yield { type, key, cursor, values: change.type === 'set' ? (change.siblings ?? [change]) : [] };
  }
}

function jsonLine({ type, key, values, cursor }: WatchEvent): string {
  if (key === undefined) return JSON.stringify({ type, cursor });
  return safeOnTerminal(`{"type":"${type}",${describedLine(key, values, { cursor }).slice(1)}`);
}

/** Tabs separate the fields, and no field contains one. */
function textLine({ type, key, values }: WatchEvent, options: Options): string {
  const shown = values.flatMap(({ value, contentType }) =>
    value === undefined ? [] : showInOneLine(value, contentType),
  );
  return [type, ...(key === undefined ? [] : [showKey(key, options)]), ...shown].join('\t');
}
