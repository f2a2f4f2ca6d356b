import { expect, it } from 'vitest';
import { diskLoadBetween } from './load-meter.ts';

const idle = { diskReadMs: 0, syncs: 0, syncMs: 0, slowdowns: 0, stops: 0 };

it.each([
  ['does nothing', {}, 0],
  ['has 8 of 32 reads in flight', { diskReadMs: 8000 }, 0.25],
  ['has all reads in flight', { diskReadMs: 33_000 }, 1],
  ['syncs all the time, but quickly', { syncs: 1000, syncMs: 1000 }, 0.02],
  ['syncs all the time, and slowly', { syncs: 10, syncMs: 1000 }, 1],
  ['syncs slowly, but seldom', { syncs: 1, syncMs: 100 }, 0.1],
  ['is behind with its compactions', { slowdowns: 1 }, 1],
])('the load of a disk that %s', (_, counts, load) => {
  expect(diskLoadBetween(idle, { ...idle, ...counts }, 1000, 32)).toBeCloseTo(load);
});
