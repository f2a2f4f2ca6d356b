/**
 * Makes a Markdown page a test file: each fenced `ts` or `js` block runs as a module of its own, and what it logs must be what its
 * `// →` comments say, in order. A vite plugin, so that packages need no code for it and import nothing.
 */
import { readFileSync } from 'node:fs';
import type { Plugin } from 'vite';

const fencedBlock = /^```(?:ts|js)\n([\s\S]*?)^```$/gm;
const expectation = /\/\/ → (.*)$/gm;
/** The cluster of `npm start`; where `KV_URL` names another one, the blocks use that. */
const clusterOfStart = /'kv:\/\/127\.0\.0\.1:7400[^']*'/g;
/** The entry points of the package `kv` are bundles, which may not be built. Examples get the packages that they come from. */
export const sourcesOfKv: ReadonlyMap<string, string> = new Map([
  ['kv', '@kv/client-sdk'],
  ['kv/collections', '@kv/collections'],
  ['kv/embedded', '@kv/embedded'],
  ['kv/keyv', '@kv/client-sdk/keyv'],
  ['kv/testing', '@kv/cli/testing'],
  ['kv/unstorage', '@kv/client-sdk/unstorage'],
]);

export function readmeTests(): Plugin {
  return {
    name: 'kv-readme-tests',
    enforce: 'pre',
    resolveId(id, importer) {
      const source = sourcesOfKv.get(id);
      return source === undefined ? undefined : this.resolve(source, importer);
    },
    load(id) {
      const [path = '', query] = id.split('?', 2);
      if (!path.endsWith('.md')) return undefined;
      const blocks = [...readFileSync(path, 'utf8').matchAll(fencedBlock)].map(([, code = '']) => code);
      const number = /^block=(\d+)/.exec(query ?? '')?.[1];
      if (number === undefined) return testModule(path, blocks);
      return blocks[Number(number)]?.replace(clusterOfStart, (literal) => `(process.env['KV_URL'] ?? ${literal})`);
    },
  };
}

/** A module that registers one test per block. The query ends in `.ts`, so that vite takes the block for TypeScript. */
function testModule(path: string, blocks: readonly string[]): string {
  const tests = blocks.map((code, number) => {
    const expected = [...code.matchAll(expectation)].map(([, text = '']) => text.trim());
    const url = JSON.stringify(`${path}?block=${number}&lang.ts`);
    return `test('example ${number + 1}', async () => {
      const logged = [];
      const log = vi.spyOn(console, 'log').mockImplementation((...values) => void logged.push(format(...values)));
      try { await import(${url}); } finally { log.mockRestore(); }
      expect(logged).toEqual(${JSON.stringify(expected)});
    });`;
  });
  return ["import { format } from 'node:util';", "import { expect, test, vi } from 'vitest';", ...tests].join('\n');
}
