/** The hot keys and the slow requests, as `kv top` lists them. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { ClusterActivity, ShownKey, SlowRequest } from '../../api/types.ts';
import { bytesOf, fromBase64, showKey } from '../../base/bytes.ts';
import { formatClock, formatLatency, formatRate, formatShare } from '../../base/format.ts';
import { linkTo } from '../../base/route.ts';
import type { ClusterViewProps } from '../../cluster/view-props.ts';
import { Icon } from '../../parts/icon.tsx';
import { Card, Empty, Loading } from '../../parts/layout.tsx';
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
        <SlowRequests requests={activity.slowRequests ?? []} opened={opened} onOpen={open} />
      </div>
    </>
  );
}

function HotKeys({ activity }: { readonly activity: ClusterActivity }): VNode {
  const { total } = activity;
  const hotKeys = activity.hotKeys?.filter(({ perSecond }) => perSecond >= minHotPerSecond) ?? [];
  return (
    <Card title="Hot keys" aside="last five seconds, estimated">
      {hotKeys.length === 0 ? (
        <Empty icon="keys" title="No hot key">
          {total.perSecond === 0 ? 'There are no requests.' : 'No key gets many of the requests.'}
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
                <KeyCell of={hot} />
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
  readonly requests: readonly SlowRequest[];
  readonly opened: SlowRequest | undefined;
  readonly onOpen: (request: SlowRequest) => void;
}

function SlowRequests({ requests, opened, onOpen }: SlowProps): VNode {
  return (
    <Card title="Slowest requests" aside="last minute">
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
              <th class="number">Took</th>
            </tr>
          </thead>
          {requests.map((request, at) => {
            const { operation, outcome, coordinator, atMs, durationMs, receipt } = request;
            return (
              <tbody key={at}>
                <tr>
                  <KeyCell of={request} isPrefix={operation === 'scan'} />
                  <td>
                    {operation} <span class="muted">{outcome}</span>
                  </td>
                  <td class="spare">
                    <MemberLink name={coordinator} />
                  </td>
                  <td class="number spare muted">{formatClock(atMs)}</td>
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
                    <td colSpan={5}>
                      {receipt ? <ReceiptView title="Request" receipt={receipt} /> : 'This request has no receipt.'}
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

interface KeyProps {
  readonly of: ShownKey & { readonly keyspace: string };
  readonly isPrefix?: boolean;
}

function KeyCell({ of: { keyspace, key, encoding, truncated }, isPrefix }: KeyProps): VNode {
  const bytes = encoding === undefined ? bytesOf(key ?? '') : fromBase64(key ?? '');
  const text = showKey(bytes);
  return (
    <th scope="row" class="key" title={text}>
      <span class="muted">{keyspace} / </span>
      {key === undefined ? (
        <span class="muted" title="Your token may not list this key.">
          hidden
        </span>
      ) : truncated || isPrefix ? (
        <span class="mono">{text}…</span>
      ) : (
        <a class="mono" href={linkTo({ view: 'keys', keyspace, key: bytes })}>
          {text}
        </a>
      )}
    </th>
  );
}
