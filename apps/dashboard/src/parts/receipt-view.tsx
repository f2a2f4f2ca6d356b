/** A receipt as a timeline: one bar for each replica, up to its answer. */
import type { VNode } from 'preact';
import type { Receipt } from '../api/types.ts';
import { formatLatency, plural } from '../base/format.ts';
import { Badge } from './layout.tsx';
import { colourOf, MemberName } from './member.tsx';

type Replica = Receipt['replicas'][number];

const answers: Readonly<Record<string, string>> = {
  applied: 'stored it',
  superseded: 'has a newer version',
  held: 'has a record',
  absent: 'has no record',
  refused: 'refused',
  unreachable: 'unreachable',
  pending: 'not waited for',
  down: 'down, not asked',
};

const counted = ['applied', 'superseded', 'held', 'absent'];

interface Props {
  readonly title: string;
  readonly receipt: Receipt;
  /** True if enough replicas answered, and the condition of the write did not hold. */
  readonly isRefused?: boolean;
}

export function ReceiptView({ title, receipt, isRefused }: Props): VNode {
  const { mode, needed, got, replicas, repairs } = receipt;
  const failure = isRefused ? 'refused' : got < needed ? 'failed' : undefined;
  const lastMs = Math.max(0.01, ...replicas.map(({ latencyMs = 0 }) => latencyMs));
  const times = replicas.flatMap(({ answer, latencyMs }) => (counted.includes(answer) ? (latencyMs ?? []) : []));
  const enoughMs = got < needed ? undefined : times.sort((a, b) => a - b)[needed - 1];
  const along = (ms: number): string => `${(ms / lastMs) * 88}%`;
  const versions = new Set(replicas.flatMap(({ answer, version }) => (answer === 'held' ? [version] : [])));
  return (
    <section class="receipt" aria-label={`Receipt of the ${title.toLowerCase()}`}>
      <p class="row">
        <strong>{title}</strong>
        <Badge tone={failure ? 'bad' : mode === 'strict' ? 'good' : 'warning'}>{failure ?? mode}</Badge>
        <span class="muted">
          needed {plural(needed, 'answer')}, got {got}
          {enoughMs !== undefined && `; enough after ${formatLatency(enoughMs)}`}
          {versions.size > 1 && '; the replicas differed'}
          {repairs.sent > 0 && `; repair sent to ${plural(repairs.sent, 'replica')}`}
        </span>
      </p>
      <ol>
        {replicas.map((replica, at) => {
          const { name, latencyMs, version } = replica;
          return (
            <li key={at}>
              <MemberName name={name} />
              <span class="track" aria-hidden="true">
                {latencyMs !== undefined && (
                  <i class="bar" style={{ width: along(latencyMs), background: colourOf(name) }} />
                )}
                {replica.answer === 'pending' && <i class="bar open" />}
                {enoughMs !== undefined && <i class="enough" style={{ left: along(enoughMs) }} />}
              </span>
              <span class="number">{latencyMs === undefined ? '' : formatLatency(latencyMs)}</span>
              <span class="muted answer" title={version}>
                {answerOf(replica)}
              </span>
            </li>
          );
        })}
      </ol>
    </section>
  );
}

function answerOf({ answer, role, hintFor, reason }: Replica): string {
  const standIn = role === 'primary' ? '' : hintFor === undefined ? ', as a fallback' : `, as a hint for ${hintFor}`;
  return `${answers[answer] ?? answer}${standIn}${reason === undefined ? '' : ` (${reason})`}`;
}
