/** The examples of the documents that need a cluster, run against one. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe } from 'vitest';
import { workspace } from '../bundled-command.ts';
import { type RunningCluster, startCluster } from '../running-cluster.ts';
import { testShellExamples } from './shell-examples.ts';

let running: RunningCluster;

beforeAll(async () => {
  running = await startCluster();
  process.env['KV_URL'] = running.connection;
});
afterAll(() => running[Symbol.asyncDispose]());

const hasPrograms = (path: string) => /^```(ts|js)$/m.test(readFileSync(join(workspace, path), 'utf8'));
const guides = readdirSync(join(workspace, 'docs/guides'))
  .map((name) => `docs/guides/${name}`)
  .filter(hasPrograms);

for (const document of ['README.md', 'packages/client-sdk/README.md', ...guides]) {
  describe(document, document === 'README.md' ? {} : { tags: 'thorough' }, async () => {
    await import(join(workspace, document));
    testShellExamples(document);
  });
}

// This guide has no programs.
describe('docs/guides/command-line.md', { tags: 'thorough' }, () => testShellExamples('docs/guides/command-line.md'));
