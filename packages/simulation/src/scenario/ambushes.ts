/** Faults that wait for a message by which copies move, so that each step of that meets some. */
import type { Message } from '@kv/wire';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import {
  type AmbushEpisode,
  type CrashEpisode,
  type CutEpisode,
  type Direction,
  drawAmbush,
  type FaultPlanRequest,
  type PauseEpisode,
} from './fault-plan.ts';

/** Ambushes that wait from the beginning, and keep their victims down for longer than a key may be unavailable. */
export function drawKills(random: SeededRandom, { without }: FaultPlanRequest): AmbushEpisode[] {
  if (without?.has('ambush') === true) return [];
  return Array.from({ length: 6 }, () => {
    const forMs = random.between(6000, 15_000);
    const passing = Math.floor(random.logBetween(1, 12)) - 1;
    return { ...drawAmbush(random, { at: 0, until: 0 }), hit: 'crash', passing, forMs, until: forMs };
  });
}

export class Ambushes {
  /** Each with the messages that are yet to pass. */
  readonly #waiting = new Map<AmbushEpisode, number>();

  lay(episode: AmbushEpisode): void {
    this.#waiting.set(episode, episode.passing);
  }

  /** Those that waited for this message. @param inTurn only the first one waits: else those for the earliest messages would always win */
  sprung(message: Message, inTurn = false): AmbushEpisode[] {
    // Before servers ever came or went the members agree on other things.
    if ('topology' in message && message.topology.elastic === undefined) return [];
    const sprung: AmbushEpisode[] = [];
    for (const [episode, passing] of inTurn ? [...this.#waiting].slice(0, 1) : this.#waiting) {
      if (episode.message !== message.type) continue;
      this.#waiting.set(episode, passing - 1);
      if (passing > 0) continue;
      this.#waiting.delete(episode);
      sprung.push(episode);
    }
    return sprung;
  }
}

const taking = { sender: 'taker', receiver: 'giver' } as const;
const giving = { sender: 'giver', receiver: 'taker' } as const;
/** Who sends each of the messages, and who gets it. Any member may propose a topology: also one that changes a keyspace. */
const parts: Readonly<Record<AmbushEpisode['message'], Readonly<Record<AmbushEpisode['victim'], string>>>> = {
  'copy-range': taking,
  'copied-range': giving,
  'hand-over': taking,
  'handed-over': giving,
  'moves-told': { sender: 'member', receiver: 'driver' },
  'topology-accept': { sender: 'proposer', receiver: 'voter' },
  'topology-adopt': { sender: 'proposer', receiver: 'member' },
};

/** What the node that it hits does just then: its part in a move or an agreement, and the message. */
export function partOf({ message, victim }: Pick<AmbushEpisode, 'message' | 'victim'>): string {
  return `${parts[message][victim]} at ${message}`;
}

/** What happens to the node that it hits. @param nodes all names */
export function hitOf(
  { hit, forMs, outcome }: Pick<AmbushEpisode, 'hit' | 'forMs' | 'outcome'>,
  victim: string,
  nodes: readonly string[],
): CrashEpisode | PauseEpisode | CutEpisode {
  const strike = { at: 0, until: forMs, strikeAfterMs: 0 };
  if (hit === 'pause') return { kind: hit, ...strike, machine: victim };
  if (hit === 'crash') {
    return { kind: hit, at: 0, until: forMs, during: 'write', count: 1, others: [victim], downMs: forMs, outcome };
  }
  const others = nodes.filter((name) => name !== victim);
  const pairs = others.flatMap((name): Direction[] => [
    [victim, name],
    [name, victim],
  ]);
  return { kind: hit, ...strike, pairs };
}
