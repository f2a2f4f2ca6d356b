/** One page of keys at a time, so the page is as quick with a million keys as with ten. */
import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { type Keys, type Page, pageSize } from '../../api/keys.ts';
import { may, prefixesFor } from '../../api/rights.ts';
import type { Keyspace } from '../../api/types.ts';
import { bytesOf, showKey, textOf, toBase64url } from '../../base/bytes.ts';
import { formatBytes, formatCount, plural } from '../../base/format.ts';
import { pause, useFocusCount, useLoad } from '../../base/hooks.ts';
import { splitKeys } from '../../base/key-parts.ts';
import { linkTo, type Route } from '../../base/route.ts';
import type { ViewProps } from '../../cluster/view-props.ts';
import { Icon } from '../../parts/icon.tsx';
import { KeyName } from '../../parts/key-name.tsx';
import { Badge, Empty, Failure, Loading } from '../../parts/layout.tsx';
import { useLive } from './use-live.ts';

interface Props extends ViewProps {
  readonly keys: Keys;
  readonly keyspace: Keyspace;
  /** Rises when this page has written a key. */
  readonly writes: number;
}

/** A prefix is listed when the user stops typing. */
const typingMs = 150;

export function KeyList(props: Props): VNode {
  const { session, keyspace, route } = props;
  if (may(session.caller, 'scan', keyspace.name, bytesOf(route.prefix ?? ''))) return <Pages {...props} />;
  const allowed = prefixesFor(session.caller, 'scan', keyspace.name).flatMap((prefix) => textOf(prefix) ?? []);
  return (
    <Empty icon="lock" title="Your token may not list these keys">
      {allowed.length === 0 ? 'Type a whole key, and press Enter to open it.' : 'It may list '}
      <span class="links">
        {allowed.map((prefix) => (
          <a key={prefix} class="mono" href={linkTo({ ...route, prefix })}>
            {showKey(bytesOf(prefix))}
          </a>
        ))}
      </span>
    </Empty>
  );
}

function Pages({ session, cluster, route, keys, keyspace, writes }: Props): VNode {
  const { prefix = '' } = route;
  /** The beginnings of the pages after the first, up to the one that is shown. They belong to one prefix. */
  const [turned, setTurned] = useState<{ prefix: string; cursors: readonly string[] }>({ prefix, cursors: [] });
  const cursors = turned.prefix === prefix ? turned.cursors : [];
  const [loads, setLoads] = useState(0);
  const focusCount = useFocusCount();
  /** A stream of changes begins with all keys of its prefix, so only a prefix that fits on one page gets one. */
  const [smallPrefix, setSmallPrefix] = useState<string | undefined>(undefined);
  const isFollowed = smallPrefix === prefix && keyspace.changesKeptMs !== undefined;
  const live = useLive(session.connection, isFollowed ? keys.changesPath(bytesOf(prefix)) : undefined);
  const { value, error, isLoading } = useLoad(
    async (signal) => {
      if (prefix !== '' && cursors.length === 0) await pause(typingMs, signal);
      const page = await keys.list(bytesOf(prefix), cursors.at(-1), signal);
      return { page, prefix, number: cursors.length };
    },
    [prefix, cursors.length, loads, writes],
    [live.changes, focusCount, cluster.returns],
  );
  useEffect(
    () => setSmallPrefix(value?.number === 0 && value.page.next === undefined ? value.prefix : undefined),
    [value],
  );
  const isCurrent = value?.prefix === prefix && value.number === cursors.length;
  const next = isCurrent ? value.page.next : undefined;
  const turn = (to: readonly string[]): void => setTurned({ prefix, cursors: to });
  return (
    <>
      <div class="listing" aria-busy={isLoading && !isCurrent}>
        {error && (
          <div class="body">
            <Failure error={error} />
          </div>
        )}
        {value ? <Rows key={`${value.number} ${value.prefix}`} {...value} route={route} /> : !error && <Loading />}
      </div>
      <footer>
        <span class="muted" role="status">
          {value && rangeOf(value.page, value.number)}
        </span>
        {live.isLive && <Badge tone="good">Live</Badge>}
        <button
          type="button"
          class="quiet push"
          aria-label="List again"
          title="List again"
          onClick={() => setLoads(loads + 1)}
        >
          <Icon name="again" />
        </button>
        <button
          type="button"
          aria-label="Previous page"
          aria-disabled={cursors.length === 0}
          onClick={() => turn(cursors.slice(0, -1))}
        >
          <Icon name="left" />
        </button>
        <button
          type="button"
          aria-label="Next page"
          aria-disabled={next === undefined}
          onClick={() => next && turn([...cursors, next])}
        >
          <Icon name="right" />
        </button>
      </footer>
    </>
  );
}

function rangeOf({ keys, next }: Page, number: number): string {
  const first = number * pageSize;
  const isAll = number === 0 && next === undefined;
  if (keys.length === 0) return '';
  return isAll ? plural(keys.length, 'key') : `${formatCount(first + 1)}–${formatCount(first + keys.length)}`;
}

interface RowsProps {
  readonly page: Page;
  readonly prefix: string;
  readonly number: number;
  readonly route: Route;
}

function Rows({ page: { keys }, prefix, number, route }: RowsProps): VNode {
  const parts = useMemo(() => splitKeys(keys.map(({ key }) => showKey(key))), [keys]);
  if (keys.length === 0 && number > 0) return <Empty icon="keys" title="There are no more keys" />;
  if (keys.length === 0) {
    return (
      <Empty icon="keys" title={prefix === '' ? 'This keyspace is empty' : 'No key has this prefix'}>
        Type a key above and press Enter to write it, or use <code>kv put</code>.
      </Empty>
    );
  }
  const openId = route.key && toBase64url(route.key);
  const tabStop = keys.find(({ id }) => id === openId) ?? keys[0];
  return (
    <ul class="key-rows" aria-label="Keys" onKeyDown={moveFocus}>
      {keys.map((listed) => {
        const { id, key, length, siblings, expires } = listed;
        return (
          <li key={id}>
            <a
              href={linkTo({ ...route, key })}
              data-key={id}
              tabIndex={listed === tabStop ? 0 : -1}
              aria-current={id === openId ? 'true' : undefined}
            >
              <KeyName parts={parts.get(showKey(key)) ?? []} />
              {expires && (
                <span class="muted" role="img" aria-label="expires" title="It has a time to live">
                  <Icon name="clock" />
                </span>
              )}
              {siblings > 1 ? (
                <Badge tone="warning">{siblings} siblings</Badge>
              ) : (
                <span class="muted number">{formatBytes(length)}</span>
              )}
            </a>
          </li>
        );
      })}
    </ul>
  );
}

/** The list is one stop for Tab, and the arrow keys move within it. */
function moveFocus(event: KeyboardEvent): void {
  const links = [...(event.currentTarget as Element).querySelectorAll('a')];
  const at = links.indexOf(event.target as HTMLAnchorElement);
  const to = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: links.length - 1 }[event.key];
  if (to === undefined) return;
  event.preventDefault();
  links[to]?.focus();
}
