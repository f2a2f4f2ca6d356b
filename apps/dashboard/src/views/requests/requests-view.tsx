/** The hot keys and the slow requests, as `kv top` lists them. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { ClusterActivity, ShownKey, SlowRequest } from '../../api/types.ts';
import { type Bytes, bytesOf, fromBase64, showKey } from '../../base/bytes.ts';
import {
  formatBytes,
  formatClock,
  formatCount,
  formatLatency,
  formatRate,
  formatShare,
  orDash,
} from '../../base/format.ts';
import { splitKeys } from '../../base/key-parts.ts';
import { linkTo } from '../../base/route.ts';
import type { ClusterViewProps } from '../../cluster/view-props.ts';
import { Icon } from '../../parts/icon.tsx';
import { KeyName } from '../../parts/key-name.tsx';
import { Card, Empty, Facts, Loading } from '../../parts/layout.tsx';
import { MemberLink } from '../../parts/member.tsx';
import { ReceiptView } from '../../parts/receipt-view.tsx';

/** A quiet cluster reports every key that it was asked for, also once. */
const minHotPerSecond = 1;

export function RequestsView({ cluster }: ClusterViewProps): VNode {
  /** The lists change each second. They stand still while the user reads them. */
  const [paused, setPaused] = useState<ClusterActivity | undefined>(undefined);
  const [opened, setOpened] = useState<SlowRequest | undefined>(undefined);
  const activity = paused ?? cluster.activity;
  if (activity?.hotKeys === undefined) return <Loading />;
  const open = (request: SlowRequest): void => {
    setPaused(activity);
    setOpened(request === opened ? undefined : request);
  };
  const toggle = (): void => {
    setPaused(paused ? undefined : activity);
    setOpened(undefined);
  };
  return (
    <>
      <div class="row">
        <button type="button" onClick={toggle}>
          <Icon name={paused ? 'play' : 'pause'} />
          {paused ? 'Resume' : 'Pause'}
        </button>
        <p class="muted" role="status">
          {paused && `The lists are as they were at ${formatClock(paused.atMs)}.`}
        </p>
      </div>
      <div class="columns requests">
        <HotKeys activity={activity} />
        <SlowRequests activity={activity} opened={opened} onOpen={open} />
      </div>
    </>
  );
}

function HotKeys({ activity }: { readonly activity: ClusterActivity }): VNode {
  const { total } = activity;
  const hotKeys = activity.hotKeys?.filter(({ perSecond }) => perSecond >= minHotPerSecond) ?? [];
  const parts = partsOf(hotKeys);
  return (
    <Card title="Hot keys" aside="last five seconds, estimated">
      {hotKeys.length === 0 ? (
        <Empty icon="keys" title="No hot key">
          {total.perSecond === 0 ? 'There are no requests.' : 'No key gets a large share of the requests.'}
        </Empty>
      ) : (
        <table>
          <thead>
            <tr>
              <th>Key</th>
              <th class="number">Ops/s</th>
              <th class="number">Writes/s</th>
              <th class="number">Share</th>
            </tr>
          </thead>
          <tbody>
            {hotKeys.map((hot, at) => (
              <tr key={at}>
                <KeyCell of={hot} parts={parts} />
                <td class="number">{formatRate(hot.perSecond)}</td>
                <td class="number">{formatRate(hot.writesPerSecond)}</td>
                <td class="number">{formatShare(hot.perSecond / Math.max(hot.perSecond, total.perSecond))}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Card>
  );
}

interface SlowProps {
  readonly activity: ClusterActivity;
  readonly opened: SlowRequest | undefined;
  readonly onOpen: (request: SlowRequest) => void;
}

const spans = [
  ['slowRequests', '1 minute'],
  ['slowRequestsOfHour', '1 hour'],
] as const;

function SlowRequests({ activity, opened, onOpen }: SlowProps): VNode {
  const [span, setSpan] = useState<(typeof spans)[number][0]>('slowRequests');
  const requests = activity[span] ?? activity.slowRequests ?? [];
  const parts = partsOf(requests);
  const choice = (
    <div class="segments" role="group" aria-label="Time in the list">
      {spans.map(([value, label]) => (
        <button key={value} type="button" aria-pressed={value === span} onClick={() => setSpan(value)}>
          {label}
        </button>
      ))}
    </div>
  );
  return (
    <Card title="Slowest requests" aside={choice}>
      {requests.length === 0 ? (
        <Empty icon="clock" title="No requests">
          The slowest ones appear here, with what each replica answered.
        </Empty>
      ) : (
        <table>
          <thead>
            <tr>
              <th>Key</th>
              <th>Request</th>
              <th class="spare">Coordinator</th>
              <th class="number spare">Ended</th>
              <th class="number spare">Wait</th>
              <th class="number">Took</th>
            </tr>
          </thead>
          {requests.map((request, at) => {
            const { operation, outcome, coordinator, atMs, durationMs, waitMs } = request;
            return (
              <tbody key={at}>
                <tr>
                  <KeyCell of={request} parts={parts} isPrefix={operation === 'scan'} />
                  <td>
                    {operation} <span class="muted">{outcome}</span>
                  </td>
                  <td class="spare">
                    <MemberLink name={coordinator} />
                  </td>
                  <td class="number spare muted">{formatClock(atMs)}</td>
                  <td class="number spare">{orDash(waitMs, formatLatency)}</td>
                  <td class="number">
                    <button
                      type="button"
                      class="opener"
                      aria-expanded={request === opened}
                      onClick={() => onOpen(request)}
                    >
                      {formatLatency(durationMs)}
                      <Icon name="right" />
                    </button>
                  </td>
                </tr>
                {request === opened && (
                  <tr class="opened">
                    <td colSpan={6}>
                      <Causes request={request} />
                    </td>
                  </tr>
                )}
              </tbody>
            );
          })}
        </table>
      )}
    </Card>
  );
}

function Causes({ request }: { readonly request: SlowRequest }): VNode {
  const { waitMs, bytes, slowestReplica, deletedKeys, receipt } = request;
  const facts = {
    'Wait before the start': orDash(waitMs, formatLatency),
    ...(slowestReplica && { 'Waited for': `${slowestReplica.name}, ${formatLatency(slowestReplica.latencyMs)}` }),
    Size: orDash(bytes, formatBytes),
    ...(deletedKeys !== undefined && { 'Deleted keys skipped': formatCount(deletedKeys) }),
  };
  return (
    <div class="stack">
      <Facts of={facts} />
      {receipt && <ReceiptView title="Request" receipt={receipt} />}
    </div>
  );
}

interface KeyProps {
  readonly of: ShownKey & { readonly keyspace: string };
  /** Of all keys in the table. */
  readonly parts: ReadonlyMap<string, readonly string[]>;
  readonly isPrefix?: boolean;
}

function KeyCell({ of: shown, parts: all, isPrefix }: KeyProps): VNode {
  const { keyspace, key, truncated } = shown;
  const bytes = bytesIn(shown);
  const parts = all.get(showKey(bytes)) ?? [];
  return (
    <th scope="row" class="key">
      <span class="muted">{keyspace}</span>
      {key === undefined ? (
        <div class="muted" title="Your token may not list this key.">
          hidden
        </div>
      ) : truncated || isPrefix ? (
        <KeyName parts={[...parts.slice(0, -1), `${parts.at(-1) ?? ''}…`]} />
      ) : (
        <a href={linkTo({ view: 'keys', keyspace, key: bytes })}>
          <KeyName parts={parts} />
        </a>
      )}
    </th>
  );
}

function bytesIn({ key = '', encoding }: ShownKey): Bytes {
  return encoding === undefined ? bytesOf(key) : fromBase64(key);
}

function partsOf(keys: readonly ShownKey[]): Map<string, string[]> {
  return splitKeys(keys.map((key) => showKey(bytesIn(key))));
}
