import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { formatBytes, formatCount, formatDuration, formatLatency, formatRate, orDash } from '../../base/format.ts';
import { linkTo } from '../../base/route.ts';
import type { ClusterViewProps } from '../../cluster/view-props.ts';
import { kindOf } from '../../parts/keyspace.tsx';
import { Card } from '../../parts/layout.tsx';
import { NewKeyspace } from '../../parts/new-keyspace.tsx';

/** A longer table gets a filter, and shows the other rows on request. */
const maxRows = 12;

export function KeyspaceTable(props: ClusterViewProps): VNode {
  const { keyspaces, cluster, status } = props;
  const traffic = new Map(cluster.activity?.keyspaces.map(({ name, total }) => [name, total]));
  const [filter, setFilter] = useState('');
  const [showsAll, setShowsAll] = useState(false);
  const matching = keyspaces.filter(({ name }) => name.toLowerCase().includes(filter.trim().toLowerCase()));
  const shown = showsAll ? matching : matching.slice(0, maxRows);
  const aside = (
    <>
      {(keyspaces.length > maxRows || filter !== '') && (
        <label>
          <input
            type="search"
            aria-label="Filter the keyspaces"
            placeholder="Filter by name"
            spellcheck={false}
            autocapitalize="off"
            value={filter}
            onInput={({ currentTarget }) => setFilter(currentTarget.value)}
          />
        </label>
      )}
      <NewKeyspace {...props} />
    </>
  );
  return (
    <Card title="Keyspaces" aside={aside}>
      <table>
        <thead>
          <tr>
            <th>Name</th>
            <th>Kind</th>
            <th class="number optional">Replicas</th>
            <th class="number">Keys</th>
            <th class="number">Size</th>
            <th class="number optional">Time to live</th>
            <th class="number">Ops/s</th>
            <th class="number optional">p99</th>
          </tr>
        </thead>
        <tbody>
          {shown.map((keyspace) => {
            const { name, replicas, ttlMs } = keyspace;
            const { perSecond, p99Ms } = traffic.get(name) ?? {};
            const size = status.estimatedSizes?.find((each) => each.keyspace === name);
            return (
              <tr key={name}>
                <th scope="row">
                  <a href={linkTo({ view: 'keys', keyspace: name })}>{name}</a>
                </th>
                <td>{kindOf(keyspace)}</td>
                <td class="number optional">{replicas}</td>
                <td class="number">{orDash(size?.keys, formatCount)}</td>
                <td class="number">{orDash(size?.bytes, formatBytes)}</td>
                <td class="number optional">{orDash(ttlMs, formatDuration)}</td>
                <td class="number">{orDash(perSecond, formatRate)}</td>
                <td class="number optional">{orDash(p99Ms, formatLatency)}</td>
              </tr>
            );
          })}
        </tbody>
      </table>
      {(shown.length < keyspaces.length || showsAll) && (
        <div class="footnote row">
          <span role="status">
            {formatCount(shown.length)} of {formatCount(keyspaces.length)} keyspaces
          </span>
          {matching.length > maxRows && (
            <button type="button" class="quiet" onClick={() => setShowsAll(!showsAll)}>
              {showsAll ? 'Show fewer' : `Show all ${formatCount(matching.length)}`}
            </button>
          )}
        </div>
      )}
      <p class="footnote">
        Each keyspace has {formatCount(status.partitions)} partitions. Keys and sizes are estimates. The size is what
        one replica takes in storage.
      </p>
    </Card>
  );
}
