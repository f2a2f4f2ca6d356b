import { expect, it } from 'vitest';
import { Autoscaler } from './autoscaler.ts';
import type { AutoscalerConfig } from './options.ts';
import type { Decision } from './situation.ts';

/** The live members of a data centre, the operations of each, and its members that are down. */
type Site = readonly [members: number, operations: number, down?: number];

/** Returns the decision after so many seconds of this load. Each data centre has three copies, and the target is 100. */
function after(seconds: number, sites: Record<string, Site>, options: Partial<AutoscalerConfig> = {}): Decision {
  const autoscaler = new Autoscaler({ minMembers: 3, maxMembers: 12, operations: 100, ...options });
  const entries = Object.entries(sites);
  const loads = entries.flatMap(([dataCentre, [length, operations]]) =>
    Array.from({ length }, () => ({ dataCentre, operations, loop: 0, disk: 0, latencyMs: 0 })),
  );
  const dataCentres = entries.map(([name, [, , down = 0]]) => ({ name, copies: 3, down }));
  const down = dataCentres.reduce((sum, each) => sum + each.down, 0);
  const decide = (second: number): Decision => autoscaler.decide({ nowMs: second * 1000, loads, dataCentres, down });
  for (let second = 0; second < seconds; second += 1) decide(second);
  return decide(seconds);
}

it('adds members to a busy data centre, although the average of all is within the target', () => {
  expect(after(70, { berlin: [3, 0], paris: [3, 120] })).toEqual({
    members: 7,
    rule: 'operations',
    because: 'in paris: 120 operations a second for each node, above the target of 100 for 60 s',
    dataCentres: ['paris'],
  });
  expect(after(70, { berlin: [3, 120], paris: [3, 200] })).toMatchObject({ members: 9, dataCentres: ['paris'] });
});

it('removes a member only from idle data centres with more members than copies, the idlest first', () => {
  const sites = { berlin: [4, 20], paris: [5, 90], rome: [3, 0], oslo: [4, 10] } as const;
  expect(after(320, sites, { maxMembers: 20 })).toMatchObject({
    members: 15,
    rule: 'spare',
    dataCentres: ['oslo', 'berlin'],
  });
  expect(after(320, { berlin: [3, 0], paris: [5, 90] })).toMatchObject({ members: 8, rule: 'steady' });
});

it('at the maximum, makes room for a busy data centre in an idle one', () => {
  const sites = { berlin: [4, 0], paris: [3, 150] } as const;
  expect(after(70, sites, { maxMembers: 7 })).toMatchObject({ members: 7, rule: 'bounds' });
  expect(after(320, sites, { maxMembers: 7 })).toMatchObject({ members: 6, dataCentres: ['berlin'] });
});

it('keeps the sum within the bounds', () => {
  const sites = { berlin: [4, 10], paris: [4, 50] } as const;
  expect(after(0, sites, { minMembers: 10 })).toMatchObject({ members: 10, rule: 'bounds', dataCentres: ['paris'] });
  expect(after(0, sites, { maxMembers: 6 })).toMatchObject({ members: 7, dataCentres: ['berlin', 'paris'] });
  expect(after(320, sites, { minMembers: 8 })).toMatchObject({ members: 8, rule: 'steady' });
});

it('replaces a member that is down in its own data centre, and removes none meanwhile', () => {
  expect(after(30, { berlin: [5, 0], paris: [2, 0, 1] }).members).toBe(8);
  expect(after(70, { berlin: [5, 0], paris: [2, 0, 1] })).toMatchObject({ members: 9, dataCentres: ['paris'] });
  expect(after(320, { berlin: [5, 0], paris: [3, 0, 1] }).members).toBe(9);
});

it('starts no server in a data centre that is down', () => {
  expect(after(70, { berlin: [3, 120], paris: [0, 0, 3] })).toMatchObject({ members: 7, dataCentres: ['berlin'] });
});
