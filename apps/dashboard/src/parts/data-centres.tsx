import type { VNode } from 'preact';
import type { Status } from '../api/types.ts';
import { formatClock, formatCount, formatDuration, orDash } from '../base/format.ts';
import { Badge, Card } from './layout.tsx';

const dayMs = 86_400_000;

/** Shows nothing in a cluster with one data centre. */
export function DataCentres({ status: { dataCentres } }: { readonly status: Status }): VNode | null {
  if (dataCentres === undefined) return null;
  return (
    <Card title="Data centres">
      <table>
        <thead>
          <tr>
            <th>Name</th>
            <th>State</th>
            <th class="number">Waiting writes</th>
            <th class="number optional">Oldest</th>
            <th class="number">Complete up to</th>
          </tr>
        </thead>
        <tbody>
          {dataCentres.map(({ name, reachable, behind, waitingWrites, oldestWaitingMs, completeUntil }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>
                <Badge tone={!reachable ? 'bad' : behind ? 'warning' : 'good'}>
                  {!reachable ? 'Unreachable' : behind ? 'Behind' : 'Up to date'}
                </Badge>
              </td>
              <td class="number">{formatCount(waitingWrites)}</td>
              <td class="number optional">{orDash(oldestWaitingMs, formatDuration)}</td>
              <td class="number">{completeUntil === undefined ? 'not known' : formatMoment(completeUntil)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p class="footnote">
        A data centre has all writes that were acknowledged before that time. It may lack later ones.
      </p>
    </Card>
  );
}

function formatMoment(atMs: number): string {
  const date = Date.now() - atMs < dayMs / 2 ? '' : `${new Date(atMs).toLocaleDateString()} `;
  return date + formatClock(atMs);
}
