import { rolldown } from 'rolldown';
import { expect, it } from 'vitest';
import { withArrowFunctions } from '../commands/with-arrow-functions.mjs';

it('the build for the web keeps the declarations that are hoisted, or that no arrow function can replace', async () => {
  const source = `
    class Early { constructor() { this.value = inner(); } }
    export const early = [direct(), new Early().value];
    function direct() { return 1; }
    function inner() { return 2; }
    export async function late(a, b = 1) { return a + b; }
    export function* items() { yield 1; }
    export function count() { return arguments.length; }`;
  const entry = { name: 'entry', resolveId: (id: string) => id, load: () => source };
  const build = await rolldown({ input: 'entry.js', plugins: [entry, withArrowFunctions] });
  const [{ code }] = (await build.generate()).output;
  expect(code.match(/(?<=^function\*? )\w+/gm)).toEqual(['direct', 'inner', 'items', 'count']);
  const { early, late } = (await import(`data:text/javascript,${encodeURIComponent(code)}`)) as {
    early: number[];
    late: (a: number) => Promise<number>;
  };
  expect([early, await late(2)]).toEqual([[1, 2], 3]);
});
