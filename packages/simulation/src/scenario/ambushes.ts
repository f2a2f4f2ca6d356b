/** Ambushes: faults that a message triggers, so that every step of a move, a round or an atomic change gets hit. */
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

/** Draws ambushes that are armed from the start. Each keeps its victim down for longer than the limit on a key's unavailability. */
export function drawKills(random: SeededRandom, { without, copiesMove }: FaultPlanRequest): AmbushEpisode[] {
  if (without?.has('ambush') === true) return [];
  return Array.from({ length: 6 }, () => {
    const forMs = random.between(6000, 15_000);
    const passing = Math.floor(random.logBetween(1, 12)) - 1;
    const ambush = drawAmbush(random, { at: 0, until: 0 });
    const message = copiesMove === true ? ambush.message : 'atomic-step';
    return { ...ambush, message, hit: 'crash', passing, forMs, until: forMs };
  });
}

export class Ambushes {
  /** The number of messages that each ambush still lets pass. */
  readonly #waiting = new Map<AmbushEpisode, number>();

  lay(episode: AmbushEpisode): void {
    this.#waiting.set(episode, episode.passing);
  }

  /**
   * Returns the ambushes that this message triggers.
   * @param inTurn if true, only the first ambush is armed. Otherwise the ambushes for the earliest messages would always fire first.
   */
  sprung(message: Message, inTurn = false): AmbushEpisode[] {
    // Ignore topologies from before the first membership change or split, because they belong to no rebalance.
    if ('topology' in message && (message.topology.elastic ?? message.topology.splits) === undefined) return [];
    const name = message.type === 'accept' && message.base !== undefined ? 'conditional-accept' : message.type;
    const sprung: AmbushEpisode[] = [];
    for (const [episode, passing] of inTurn ? [...this.#waiting].slice(0, 1) : this.#waiting) {
      if (episode.message !== name) continue;
      this.#waiting.set(episode, passing - 1);
      if (passing > 0) continue;
      this.#waiting.delete(episode);
      sprung.push(episode);
    }
    return sprung;
  }
}

const fromReceiver = { sender: 'taker', receiver: 'giver' } as const;
const fromSender = { sender: 'giver', receiver: 'taker' } as const;
/** The roles of each message's sender and receiver. Any member may propose a topology, also to change a keyspace. */
const parts: Readonly<Record<AmbushEpisode['message'], Readonly<Record<AmbushEpisode['victim'], string>>>> = {
  'copy-range': fromReceiver,
  'copied-range': fromSender,
  'hand-over': fromReceiver,
  'handed-over': fromSender,
  'atomic-step': { sender: 'coordinator', receiver: 'first owner' },
  'conditional-accept': { sender: 'proposer', receiver: 'owner' },
  'accept-reply': { sender: 'owner', receiver: 'proposer' },
  'moves-told': { sender: 'member', receiver: 'driver' },
  'topology-accept': { sender: 'proposer', receiver: 'voter' },
  'topology-adopt': { sender: 'proposer', receiver: 'member' },
};

/** Names the victim's role in the move or agreement, and the message. */
export function partOf({ message, victim }: Pick<AmbushEpisode, 'message' | 'victim'>): string {
  return `${parts[message][victim]} at ${message}`;
}

/**
 * Returns the fault that hits the victim.
 * @param nodes the names of all nodes
 */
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
