/** Makes time pass more slowly in some processes, through the preload library `programs/slow-clock.c`. */
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { compilePreload } from './preload.ts';

/** A change of pace is announced ahead. Otherwise a process that has just read the time could see it run backwards. */
export const noticeMs = 200;

/** Returns the variables that a process needs for the slow clock. */
export function slowClockIn(folder: string): Record<'LD_PRELOAD' | 'SLOW_CLOCK_STATE', string> {
  const stateFile = resolve(folder, 'clock.state');
  writeFileSync(stateFile, new BigInt64Array(2));
  return { LD_PRELOAD: compilePreload('slow-clock', folder), SLOW_CLOCK_STATE: stateFile };
}

/** @param changes the nanoseconds of the slow clock at which it slows down, ends that, and so on; only the last one is new */
export function announceChange(stateFile: string, factor: number, changes: readonly bigint[]): void {
  // The new time must be whole before the count includes it.
  for (const count of [changes.length - 1, changes.length]) {
    writeFileSync(stateFile, BigInt64Array.of(BigInt(factor), BigInt(count), ...changes), { flag: 'r+' });
  }
}
