import { describe, expect, it } from 'vitest';
import type { LossCause } from '../transport/session.ts';
import { KvError, type KvErrorCode } from '../values/errors.ts';
import type { Request } from './request.ts';
import { type Ending, type NextStep, RequestOutcome } from './request-outcome.ts';

const answer = (code: KvErrorCode, harmless = true): Ending => ({
  type: 'try-again',
  error: new KvError(code, code),
  harmless,
});
const lost = (cause?: LossCause): Ending => ({ type: 'lost', error: new KvError('UNREACHABLE', 'lost'), cause });
const refused: Ending = { type: 'refused', error: new KvError('FORBIDDEN', 'forbidden') };
const timeout = new KvError('TIMEOUT', 'timeout');

/** Each way in which a sent attempt can end, and whether its node may have applied the write. */
const endings: Record<string, [Ending, boolean]> = {
  busy: [answer('BUSY'), false],
  'too few acknowledgements': [answer('TOO_FEW_REPLICAS', false), true],
  ahead: [answer('STAMP_TOO_FAR_AHEAD'), false],
  forgotten: [answer('OPERATION_FORGOTTEN'), false],
  'too old': [answer('WRITE_TOO_OLD'), false],
  refused: [refused, false],
  lost: [lost(), true],
  replaced: [lost('replaced'), true],
  unauthenticated: [lost('unauthenticated'), false],
  'other cluster': [lost('other-cluster'), false],
};

type Kind = Pick<Request<unknown>, 'kind' | 'rules'>;
const put: Kind = { kind: 'write' };
const strong: Kind = { kind: 'write', rules: { isStrong: true } };
const sibling: Kind = { kind: 'write', rules: { isPinned: true } };
const get: Kind = { kind: 'read' };

type Event = readonly [node: string, what: string];

/** A model of a request that knows what its attempts really did. `violation` names a guarantee that the state machine has broken. */
class World {
  readonly outcome: RequestOutcome;
  readonly open = new Map<string, 'unsent' | 'sent'>();
  /** The nodes that may have applied an attempt that has ended. */
  readonly mayHaveApplied = new Set<string>();
  begun = 0;
  step: NextStep = 'retry';
  readonly #kind: Kind;

  constructor(kind: Kind, events: readonly Event[]) {
    this.#kind = kind;
    this.outcome = new RequestOutcome(kind);
    for (const event of events) this.#happen(event);
  }

  /** The nodes that may have applied the write, or may still do so. */
  get holders(): string[] {
    return [...this.mayHaveApplied, ...[...this.open.keys()].filter((node) => this.open.get(node) === 'sent')];
  }

  possibleEvents(nodes: readonly string[], maxAttempts: number): Event[] {
    if (this.step === 'fail') return [];
    const mayBegin = this.step !== 'wait' && this.begun < maxAttempts && ![...this.open.values()].includes('unsent');
    return nodes.flatMap((node) => {
      const state = this.open.get(node);
      const begins = mayBegin && (this.outcome.pinnedTo ?? node) === node ? ['began'] : [];
      const unsent = ['sent', 'withdrawn', 'lost', 'unauthenticated'];
      const names = state === undefined ? begins : state === 'unsent' ? unsent : Object.keys(endings);
      return names.map((name): Event => [node, name]);
    });
  }

  violation(): string | undefined {
    const { outcome, holders, step } = this;
    const isInFlight = [...this.open.values()].includes('sent');
    if (this.#kind.kind === 'read') return step === 'wait' ? 'a read waits after a final error' : undefined;
    if (outcome.isInDoubt !== holders.length > 0) return `isInDoubt is ${outcome.isInDoubt}`;
    if ((step === 'restamp' || outcome.needsLaterStamp) && holders.length > 0)
      return 'a write in doubt gets a new stamp';
    if (this.#kind === sibling && new Set(holders).size > 1) return 'a pinned write reaches two nodes';
    if (step === 'wait' && !isInFlight) return 'a write waits for nothing';
    if (step === 'fail' && isInFlight) return 'a write fails before its last answer';
    return undefined;
  }

  #happen([node, what]: Event): void {
    const { outcome, open } = this;
    if (this.step === 'restamp') this.step = 'retry';
    if (what === 'began') {
      this.begun += 1;
      open.set(node, 'unsent');
      return outcome.began(node);
    }
    if (what === 'sent') {
      if (outcome.needsLaterStamp) outcome.restamped();
      open.set(node, 'sent');
      return outcome.sent(node);
    }
    const wasSent = open.get(node) === 'sent';
    open.delete(node);
    if (what === 'withdrawn') return outcome.withdrawn(node);
    const [ending, mayApply] = endings[what]!;
    if (wasSent && mayApply) this.mayHaveApplied.add(node);
    this.step = outcome.ended(node, ending, true);
    if (this.step === 'restamp') outcome.restamped();
    if (this.step !== 'wait') return;
    for (const [other, state] of open) if (state === 'unsent') this.#happen([other, 'withdrawn']);
  }
}

/** Explores every order of events, and returns the next steps that were reached. */
function tryEveryOrder(kind: Kind, maxAttempts: number, events: Event[] = [], steps = new Set<NextStep>()) {
  const world = new World(kind, events);
  const violation = world.violation();
  if (violation !== undefined)
    throw new Error(`${violation} after ${events.map((event) => event.join(' ')).join(', ')}`);
  steps.add(world.step);
  // The nodes are interchangeable, so the first attempt is explored at only one node.
  const nodes = events.length === 0 ? ['a'] : ['a', 'b'];
  for (const event of world.possibleEvents(nodes, maxAttempts))
    tryEveryOrder(kind, maxAttempts, [...events, event], steps);
  return steps;
}

describe.each([
  ['a put', put, ['fail', 'restamp', 'retry', 'wait']],
  ['a strong write', strong, ['fail', 'restamp', 'retry', 'wait']],
  ['a pinned write', sibling, ['fail', 'restamp', 'retry']],
  ['a get', get, ['fail', 'restamp', 'retry']],
])('%s', (_, kind, steps) => {
  it('keeps its guarantees in every order of the events of two attempts', () => {
    expect([...tryEveryOrder(kind, 2)].sort()).toEqual(steps);
  });

  it('keeps its guarantees in every order of the events of three attempts', { tags: 'thorough' }, () => {
    expect([...tryEveryOrder(kind, 3)].sort()).toEqual(steps);
  });
});

/** Returns the state after consecutive attempts, each at a different node, have ended in these ways. */
function after(kind: Kind, ...names: string[]): World {
  return new World(
    kind,
    names.flatMap((name, at) => ['began', 'sent', name].map((what): Event => [`${at}`, what])),
  );
}

it.each<[string[], NextStep, string]>([
  [['busy'], 'retry', 'rejected'],
  [['lost', 'busy'], 'retry', 'unknown'],
  [['ahead'], 'restamp', 'rejected'],
  [['lost', 'ahead'], 'retry', 'unknown'],
  [['too old'], 'restamp', 'rejected'],
  [['lost', 'too old'], 'fail', 'unknown'],
  [['refused'], 'fail', 'rejected'],
  [['lost', 'refused'], 'fail', 'unknown'],
  [['unauthenticated'], 'retry', 'rejected'],
  [['unauthenticated', 'unauthenticated'], 'fail', 'rejected'],
])('after %j, the next step of a put is %s, and a failure is %s', (names, step, outcome) => {
  const world = after(put, ...names);
  expect([world.step, world.outcome.report(timeout).outcome]).toEqual([step, outcome]);
});

it('a strong write answered with `forgotten` is retried with a later timestamp, but fails if an earlier reply was lost', () => {
  expect(after(strong, 'forgotten')).toMatchObject({ step: 'retry', outcome: { needsLaterStamp: true } });
  expect(after(strong, 'lost', 'forgotten').step).toBe('fail');
});

it('a pinned write that may have been applied fails instead of retrying, if its node may not recognise the retry', () => {
  const outcome = new RequestOutcome(sibling);
  outcome.began('a');
  outcome.sent('a');
  expect(outcome.ended('a', lost(), false)).toBe('fail');
});

it.each<[string, Kind, (outcome: RequestOutcome) => void]>([
  ['a write in doubt keeps its timestamp', put, (outcome) => outcome.restamped()],
  ['an attempt ends once', put, (outcome) => outcome.withdrawn('0')],
  ['a node has one attempt at a time', put, (outcome) => ['1', '1'].forEach((node) => outcome.began(node))],
  ['a pinned write in doubt goes to no other node', sibling, (outcome) => (outcome.began('1'), outcome.sent('1'))],
])('an assertion checks that %s', (invariant, kind, misuse) => {
  expect(() => misuse(after(kind, 'lost').outcome)).toThrow(invariant);
});
