import { expect, it } from 'vitest';
import { BusyProcess } from '../../testing/busy-process.ts';
import { Responsiveness } from './responsiveness.ts';

it('knows the highest delay of the members, and forgets that of one which no longer answers', () => {
  const process = new BusyProcess();
  const responsiveness = new Responsiveness(process.lag);
  responsiveness.replied('dead', 200);
  responsiveness.replied('busy', 20);
  expect(responsiveness.highestDelayMs()).toBe(200);
  process.run(2000);
  responsiveness.replied('busy', 20);
  expect(responsiveness.highestDelayMs()).toBe(20);
});
