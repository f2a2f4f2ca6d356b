/** `npm run e2e -- unattended`. */
import { parseArgs } from 'node:util';
import { findFreePorts } from '@kv/local-cluster';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { runUnattended } from './run-unattended.ts';

/** Three founders, two more servers, and spares for starts that fail. */
const portCount = 8;

export async function unattendedCommand(args: readonly string[]): Promise<number> {
  const { port } = parseArgs({ args: [...args], options: { port: { type: 'string' } } }).values;
  const ports =
    port === undefined
      ? await findFreePorts(portCount)
      : Array.from({ length: portCount }, (_, index) => Number(port) + index);
  // The servers are no children of this process, so it must stop them itself.
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort());
  await using folder = await makeTemporaryFolder();
  const say = (what: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${what}`);
  const found = await runUnattended({ folder: folder.path, ports, say, signal: interrupted.signal });
  console.log(JSON.stringify(found, undefined, 1));
  const failures = Object.values(found.phases).flatMap(({ failed }) => Object.keys(failed));
  return found.lost + found.staleReads + failures.length === 0 ? 0 : 1;
}
