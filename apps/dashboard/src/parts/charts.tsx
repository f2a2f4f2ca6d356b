import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { formatNames } from '../base/format.ts';
import type { Sample, Span } from '../cluster/history.ts';
import { useHistory } from '../cluster/use-history.ts';
import type { ViewProps } from '../cluster/view-props.ts';
import { Chart } from './chart.tsx';
import { chartKinds } from './chart-kinds.ts';

const choices = [
  ['5m', '5 minutes'],
  ['1h', '1 hour'],
] as const;

/** The choice stays when the user goes to another view. */
let chosen: Span = '5m';

interface Props extends ViewProps {
  readonly live: readonly Sample[];
  /** Default: the whole cluster. */
  readonly member?: string;
}

/** The four main charts, and the choice of how far they go back. */
export function Charts({ live, member, ...props }: Props): VNode {
  const [span, setSpan] = useState(chosen);
  const { samples, missing, error } = useHistory(props, span, live, member);
  const { operations, latency, cache, disk } = chartKinds;
  return (
    <div class="stack">
      <div class="row">
        <div class="segments" role="group" aria-label="Time in the charts">
          {choices.map(([value, label]) => (
            <button key={value} type="button" aria-pressed={value === span} onClick={() => setSpan((chosen = value))}>
              {label}
            </button>
          ))}
        </div>
        <p class="muted push">
          {error && `Earlier figures could not be loaded: ${error.message}`}
          {missing.length > 0 && `Earlier figures of ${formatNames(missing)} are missing.`}
        </p>
      </div>
      <div class="charts">
        {[operations, latency, cache, disk].map((kind) => (
          <Chart key={kind.title} kind={kind} history={samples} />
        ))}
      </div>
    </div>
  );
}
