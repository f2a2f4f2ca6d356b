/** A member has the same colour and the same words for its state in every view. */
import type { VNode } from 'preact';
import type { Owner } from '../api/types.ts';
import { linkTo } from '../base/route.ts';
import type { Member } from '../cluster/members.ts';
import { Badge } from './layout.tsx';

const firstColours = ['#5b6ee8', '#1fa79b', '#e3a13b', '#d6609a', '#58aee8', '#7fb241', '#9b6fe0', '#e2764b'];
const colours = new Map<string, string>();

/** Members get their colours in the order in which they first appear, and keep them while the page is open. */
export function colourOf(name: Owner): string {
  if (name === null) return 'var(--line-strong)';
  const { size } = colours;
  // Steps of the golden angle keep neighbours apart, however many there are.
  const colour =
    colours.get(name) ?? firstColours[size] ?? `oklch(${62 + (size % 3) * 7}% 0.13 ${(size * 137.5) % 360})`;
  colours.set(name, colour);
  return colour;
}

export function MemberName({ name }: { readonly name: Owner }): VNode {
  return (
    <span class="member-name">
      <i class="swatch" style={{ background: colourOf(name) }} />
      {name ?? 'a lost node'}
    </span>
  );
}

export function MemberLink({ name }: { readonly name: string }): VNode {
  return (
    <a href={linkTo({ view: 'member', member: name })}>
      <MemberName name={name} />
    </a>
  );
}

const states = {
  up: ['good', 'Up'],
  silent: ['warning', 'No answer'],
  suspect: ['warning', 'Suspect'],
  'stepped-back': ['bad', 'Stepped back'],
  down: ['bad', 'Down'],
} as const;

export function MemberBadge({ member }: { readonly member: Member }): VNode {
  const { state, change, health, figures } = member;
  if (state === 'up' && change) return <Badge tone="accent">{change === 'joining' ? 'Joining' : 'Leaving'}</Badge>;
  if (state === 'up' && health?.reason) return <Badge tone="warning">Impaired</Badge>;
  if (state === 'up' && health?.overloaded) return <Badge tone="warning">Overloaded</Badge>;
  if (state === 'up' && health?.slow) return <Badge tone="warning">Slow disk</Badge>;
  if (state === 'up' && figures?.catchingUp) return <Badge tone="accent">Catching up</Badge>;
  const [tone, text] = states[state];
  return <Badge tone={tone}>{text}</Badge>;
}
