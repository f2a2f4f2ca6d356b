// @module-tag thorough
import { expect, it } from 'vitest';
import { Simulation } from './simulation.ts';

it('racks get new names while servers join and leave, and no renaming moves a replica', async () => {
  const simulation = new Simulation({ scenario: 'membership', seed: 131_019 });
  await simulation.run();
  expect(simulation.violations).toEqual([]);
  expect(simulation.rackNamings?.renamed).toBeGreaterThan(0);
});
