/** The names `kv` and `@kv/…` in the npm registry are not ours. So no page and no message may have a command that fetches them. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { listFiles, root } from './repository.ts';

const runner = String.raw`(?:npx|bunx|pnpx|npm (?:exec|x)|(?:pnpm|yarn) dlx)(?! --no-install )`;
const installer = String.raw`(?:npm|pnpm|yarn|bun|deno) (?:i|install|add|update)`;
const ourName = String.raw`(?:kv|@kv/[\w-]+)(?![\w.:/-]|@npm:)`;
const fetchesOurName = new RegExp(
  [
    String.raw`\b${runner}(?:\s+-[\w=-]*)*\s+${ourName}`,
    String.raw`\b${installer}(?: [\w@/.=,-]+)*? ${ourName}`,
    String.raw`(?:\bnpm:|esm\.sh/|unpkg\.com/|jsdelivr\.net/npm/)${ourName}`,
  ].join('|'),
  'g',
);

it('no file has a command that fetches our names from the registry', () => {
  const found = listFiles()
    .filter((path) => !/\/testdata\/|\.(png|gz)$|\/package-name\.test\.ts$/.test(path) && existsSync(join(root, path)))
    .flatMap((path) =>
      (readFileSync(join(root, path), 'utf8').match(fetchesOurName) ?? []).map((text) => `${path}: ${text}`),
    );
  expect(found).toEqual([]);
});

it.each([
  ['echo key | npx kv join -', true],
  ['`npx\n  kv status`', true],
  ['npx --yes kv@latest', true],
  ['npm exec -- kv', true],
  ['npm install --global zod kv', true],
  ['pnpm add @kv/gossip', true],
  ["import 'npm:kv'", true],
  ['npx --no-install kv join -', false],
  ['npm install --global kv-0.4.0.tgz', false],
  ['npm install kv@npm:@acme/kv', false],
  ['npm run -s kv -- status', false],
])('%j fetches one of our names: %s', (command, fetches) => {
  expect(command.match(fetchesOurName) !== null).toBe(fetches);
});
