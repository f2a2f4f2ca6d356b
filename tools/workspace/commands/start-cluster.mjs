/** `npm start`: from a fresh clone to a running cluster. */
import { build } from '../build.mjs';
import { install } from '../install.mjs';
import { parseOptions, readAutoscale, readDataFolder, readNumber } from '../options.mjs';
import { createProgress } from '../progress.mjs';
import { createTerminal } from '../terminal.mjs';

const line = {
  command: 'npm start --',
  names: ['nodes', 'data-centres', 'port', 'redis', 'data', 'autoscale'],
  usage: 'npm start -- --nodes 5 --port 7500 --data DIR',
};

/** @param {string[]} argv */
export async function main(argv) {
  const { options } = parseOptions(argv, process.env, line);
  const dataCentres = options.get('data-centres');
  const cluster = {
    ...readNumber(options, 'nodes'),
    ...(dataCentres !== undefined && { dataCentres }),
    ...readNumber(options, 'port'),
    ...readNumber(options, 'redis'),
    ...readAutoscale(options),
    ...readDataFolder(options, process.env),
  };
  const progress = createProgress({ stream: process.stdout });
  await install(progress);
  await build(['node', 'local-cluster', 'dashboard'], progress);
  const { startCommand } = await import('../../../packages/local-cluster/dist/index.js');
  return startCommand(cluster, createTerminal(progress));
}
