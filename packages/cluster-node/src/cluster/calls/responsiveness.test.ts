import { expect, it } from 'vitest';
import { BusyProcess } from '../../testing/busy-process.ts';
import { Responsiveness } from './responsiveness.ts';

it('extends a timeout by the lag of the peer or of this node, whichever is higher', () => {
  const process = new BusyProcess();
  const responsiveness = new Responsiveness(process.lag);
  responsiveness.replied('busy', 20);
  responsiveness.replied('calm', 0);
  expect(responsiveness.timeoutFor('calm', 100, 2)).toBe(100);
  expect(responsiveness.timeoutFor('busy', 100, 2)).toBe(260);
  process.run(3000, 40);
  expect(responsiveness.timeoutFor('busy', 100, 2)).toBeCloseTo(420, 0);
});

it('extends a timeout for any peer by the highest lag, and forgets that of one which no longer answers', () => {
  const process = new BusyProcess();
  const responsiveness = new Responsiveness(process.lag);
  responsiveness.replied('dead', 200);
  responsiveness.replied('busy', 20);
  expect(responsiveness.timeoutFor(undefined, 0, 1)).toBe(800);
  process.run(2000);
  responsiveness.replied('busy', 20);
  expect(responsiveness.timeoutFor(undefined, 0, 1)).toBe(80);
});
