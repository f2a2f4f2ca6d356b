/** Runs a test exhaustively, once for every possible sequence of choices. */
import type { Choose } from './replica-model.ts';

interface Wheel {
  turned: number;
  readonly options: number;
}

/** Runs `once` with every possible sequence of choices, counting through them like an odometer with one wheel per choice. */
export function explore(once: (choose: Choose) => void): void {
  const wheels: Wheel[] = [];
  do {
    let used = 0;
    once((options) => {
      const wheel = (wheels[used] ??= { turned: 0, options });
      used += 1;
      return wheel.turned;
    });
  } while (turnOn(wheels));
}

/** Advances to the next sequence of choices. Returns false if all sequences have been tried. */
function turnOn(wheels: Wheel[]): boolean {
  for (let last = wheels.at(-1); last !== undefined; last = wheels.at(-1)) {
    last.turned += 1;
    if (last.turned < last.options) return true;
    wheels.pop();
  }
  return false;
}
