// @module-tag thorough
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { shell, useCluster } from '../../testing/shell.ts';

const cluster = useCluster({ nodes: 1 });

async function importAcrossOutage(outageMs: number, options: string) {
  let restarted: Promise<unknown> | undefined;
  async function* input() {
    await cluster().stopNode(0);
    restarted = pause(outageMs).then(() => cluster().startNode(0));
    yield Buffer.from('{"id":1}\n{"id":2}\n{"id":1}\n');
  }
  const ended = await shell(`import - --key id ${options}`, { input: input() });
  await restarted;
  return ended;
}

it('an import outlasts an outage that is longer than the usual timeout, and writes each sibling once', async () => {
  expect(await importAcrossOutage(6000, '-k siblings')).toMatchObject({ code: 0 });
  expect(await shell('get 1 -k siblings')).toMatchObject({ code: 0, out: '{"id":1}' });
});

it('--timeout still ends an import', async () => {
  expect(await importAcrossOutage(4000, '--timeout 1s')).toMatchObject({ code: 5 });
});
