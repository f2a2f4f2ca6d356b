/** Every kind of fault there is. */
import type { Fault } from './fault.ts';
import { fullDisk, killAll, killOne, pause, wrongClock } from './machine-faults.ts';
import { forgotten, halves, isolated, oneWay, pairs, slow } from './network-faults.ts';

export const allFaults: readonly Fault[] = [
  halves,
  isolated,
  oneWay,
  pairs,
  forgotten,
  slow,
  pause,
  wrongClock,
  killOne,
  killAll,
  fullDisk,
];
