/** Remembers the sizes that would have survived the peaks of the last three days. That is long enough to span a weekend. */
import type { FloorStep } from './situation.ts';

const hourMs = 3_600_000;
const memoryMs = 72 * hourMs;
/** A step ends at a multiple of this, so the floor has few steps and is rarely stored. */
const grainMs = 6 * hourMs;

export class Floor {
  /** No step is covered by another. The array is replaced only when it changes. */
  steps: readonly FloorStep[] = [];
  #wallMs = 0;
  #version = 0;

  /** Drops the steps that have ended or belong to another version, and adds those of other instances. */
  advance(wallMs: number, stored: readonly FloorStep[] = [], version = 0): void {
    if (version !== this.#version) this.steps = [];
    [this.#wallMs, this.#version] = [wallMs, version];
    const steps = this.steps;
    // A step can end later than a new one only if a clock was wrong.
    if (steps.some(({ untilMs }) => untilMs <= wallMs || untilMs > this.#newUntilMs + grainMs)) {
      this.steps = [];
      for (const step of steps) this.#add(step);
    }
    for (const step of stored) this.#add(step);
  }

  raise(dataCentre: string | undefined, members: number): void {
    this.#add({ ...(dataCentre !== undefined && { dataCentre }), members, untilMs: this.#newUntilMs });
  }

  /** Returns the highest size above this one, and for how long the floor stays above this one. */
  above(dataCentre: string | undefined, members: number): { members: number; forMs: number } | undefined {
    const higher = this.steps.filter((step) => step.dataCentre === dataCentre && step.members > members);
    if (higher.length === 0) return undefined;
    const untilMs = Math.max(...higher.map((step) => step.untilMs));
    return { members: Math.max(...higher.map((step) => step.members)), forMs: untilMs - this.#wallMs };
  }

  get #newUntilMs(): number {
    return Math.ceil((this.#wallMs + memoryMs) / grainMs) * grainMs;
  }

  #add(given: FloorStep): void {
    const step = given.untilMs > this.#newUntilMs + grainMs ? { ...given, untilMs: this.#newUntilMs } : given;
    if (!(step.untilMs > this.#wallMs && step.members > 0) || this.steps.some((each) => covers(each, step))) return;
    this.steps = [...this.steps.filter((each) => !covers(step, each)), { ...step }];
  }
}

function covers(step: FloorStep, other: FloorStep): boolean {
  return step.dataCentre === other.dataCentre && step.members >= other.members && step.untilMs >= other.untilMs;
}
