/** `npm run e2e -- unattended`. */
import { parseArgs } from 'node:util';
import { findFreePorts } from '@kv/local-cluster';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { runCutOffMachine } from './cut-off-machine.ts';
import { runUnattended } from './run-unattended.ts';

/** Three founders, two more servers, and spares for starts that fail. */
const portCount = 8;

export async function unattendedCommand(args: readonly string[]): Promise<number> {
  const { port } = parseArgs({ args: [...args], options: { port: { type: 'string' } } }).values;
  const ports =
    port === undefined
      ? await findFreePorts(portCount)
      : Array.from({ length: portCount }, (_, index) => Number(port) + index);
  await using folder = await makeTemporaryFolder();
  const say = (what: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${what}`);
  const cutOff = await runCutOffMachine(folder.path, say);
  // These servers are no children of this process, so it must stop them itself.
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort());
  const found = await runUnattended({ folder: folder.path, ports, say, signal: interrupted.signal });
  console.log(JSON.stringify({ cutOff, ...found }, undefined, 1));
  const failures = Object.values(found.phases).flatMap(({ failed }) => Object.keys(failed));
  const isHandedBack = cutOff.acknowledged.one > 0 && cutOff.lost + cutOff.misplaced === 0;
  return isHandedBack && found.lost + found.staleReads + failures.length === 0 ? 0 : 1;
}
