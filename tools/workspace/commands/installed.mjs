/**
 * What the installed command `kv` does. Its files are bundled into one folder, in which the program of a node lies beside
 * this one; nothing is installed or built first, as the npm scripts of a checkout do.
 */
import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseOptions, readAutoscale, readNumber } from '../options.mjs';
import { readJson } from '../places.mjs';
import { createProgress } from '../progress.mjs';
import { Refusal } from '../refusal.mjs';
import { createTerminal } from '../terminal.mjs';
import { leave, recover, remove, status } from './members.mjs';

const usage = `usage:
  kv start [--nodes 3] [--port 7400] [--data .data]   start a cluster on this machine
  kv start --autoscale 3..6                           start a cluster that adds and removes nodes by its load
  kv node NUMBER [--data .data]                       start one node of that cluster again; the next number is a new node
  kv node --topology FILE --node NAME --data DIR …    start a node by its configuration: kv node --help
  kv status [HOST:PORT]                               show the members, as one node sees them
  kv status --check                                   also end with 1 if the cluster refuses reads or writes
  kv status --json                                    print the whole status, with the fields healthy and problems
  kv leave NAME                                       have a member give its data to the others, and stop
  kv remove NAME [--accept-data-loss]                 remove a member that is down for good
  kv recover NAME NAME [--accept-data-loss]           continue without these members, if most of the cluster is lost

  kv init HOST HOST HOST [--out kv-cluster]           make a cluster of several machines, and print a command for each
  kv init HOST HOST HOST --also-named NAME            also make the certificates valid for this name
  kv init --topology FILE [--out kv-cluster]          make certificates for a cluster that has none
  kv join FILE|- [--data .data]                       on such a machine: start the node that the invitation is for
  kv invite MEMBER [--ca kv-cluster]                  print its command again, with a new certificate
  kv invite --new HOST [--ca kv-cluster]              print the command for a new server, which joins the cluster
  kv invite --move MEMBER HOST                        the command for a member that gets another address
  kv invite --replace MEMBER [HOST]                   the same if it takes the place of a member that is gone
  kv certificate NAME [--ca kv-cluster]               make a certificate for somebody who may do everything
  kv token create NAME --allow 'get,put KEYSPACE'     make a token for a client: kv token --help
  kv token list, revoke ID, rotate ID                 show, revoke and replace tokens
  kv scale statefulset/NAME                           in Kubernetes: run as many nodes as the cluster wants

  kv backup --to DIR [--name NAME] [--keep 7]         copy the running cluster, also to s3://BUCKET/FOLDER
  kv backup --to DIR --follow [--keep DAYS]           also copy what is written from then on, until you stop it
  kv backup --to DIR --verify [--name NAME]           read the backups, and say which of them are good
  kv restore --from DIR [--name NAME]                 write the newest backup, or this one, to a new cluster
  kv restore --from DIR --keyspace NAME               replace a keyspace by what the backup has of it
  kv restore --from DIR --at 2026-12-31T23:59:00Z     restore what there was at this time; needs kv backup --follow

  kv --version

To read and write keys, use curl or the client: curl http://127.0.0.1:7400 shows how.

Commands that ask a running cluster find it by the first of these:
  --ca DIR             the folder that kv init made; kv status also takes HOST:PORT
  KV_URL               the environment variable
  kv-cluster, .data    these folders, where you type the command
  127.0.0.1:7400       the first node of kv start`;

const program = fileURLToPath(new URL('./node.js', import.meta.url));
const setup = new URL('./setup.js', import.meta.url);
const way = new URL('./way.js', import.meta.url);
const data = resolve('.data');
const typed = process.argv[1] ?? '';
/**
 * The name of this command in hints. A shell does not find the `kv` of a project, but npx does. If only the cache of npx has this package,
 * `npx kv` would fetch another one of the same name.
 */
const kv = typed.includes('/node_modules/.bin/') && !typed.includes('/_npx/') ? 'npx kv' : 'kv';
/** @type {import('@kv/local-cluster').Launcher} */
const launcher = { start: `${kv} start`, node: `${kv} node`, separator: '', data };

/** @type {Record<string, (argv: string[]) => Promise<number | undefined>>} */
const commands = {
  start,
  node,
  status: (argv) => ask(status, argv),
  leave: (argv) => ask(leave, argv),
  remove: (argv) => ask(remove, argv),
  recover: (argv) => ask(recover, argv),
  init: (argv) => setUp('init', argv),
  join: (argv) => setUp('join', argv),
  invite: (argv) => setUp('invite', argv),
  certificate: (argv) => setUp('certificate', argv),
  token: (argv) => setUp('token', argv),
  scale: (argv) => setUp('scale', argv),
  backup: (argv) => setUp('backup', argv),
  restore: (argv) => setUp('restore', argv),
};

/** @param {string[]} argv */
export async function main([name = '--help', ...argv]) {
  if (name === '--help' || name === '-h' || name === 'help') return print(usage);
  if (name === '--version')
    return print(readJson(fileURLToPath(new URL('../../package.json', import.meta.url))).version);
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command === undefined) throw new Refusal(`there is no command ${JSON.stringify(name)}\n${usage}`);
  if (!['node', 'token'].includes(name) && argv.some((argument) => argument === '--help' || argument === '-h'))
    return print(usage);
  return command(argv);
}

/** @param {string[]} argv */
async function start(argv) {
  const { startCommand } = await import('@kv/local-cluster');
  const names = ['nodes', 'port', 'data', 'autoscale'];
  const { options } = parseOptions(argv, process.env, {
    command: `${kv} start`,
    names,
    usage: `${kv} start --nodes 5`,
  });
  const cluster = {
    ...readNumber(options, 'nodes'),
    ...readNumber(options, 'port'),
    ...readAutoscale(options),
    data: options.get('data') ?? data,
  };
  return startCommand({ ...cluster, program, launcher }, createTerminal(createProgress({ stream: process.stdout })));
}

/** @param {string[]} argv */
async function node(argv) {
  if (!/^[1-9]\d*$/.test(argv[0] ?? '')) {
    process.argv = [process.execPath, program, ...argv];
    await import(pathToFileURL(program).href);
    return undefined;
  }
  const { nodeCommand } = await import('@kv/local-cluster');
  const line = { command: `${kv} node`, names: ['data'], usage: `${kv} node 2 --data DIR`, positionals: 1 };
  const { options, positionals } = parseOptions(argv, process.env, line);
  const asked = { number: Number(positionals[0]), data: options.get('data') ?? data, program, launcher };
  return nodeCommand(asked, createTerminal(createProgress({ stream: process.stdout })));
}

/**
 * @param {string} name
 * @param {string[]} argv
 */
async function setUp(name, argv) {
  // Invitations are secret, and anybody on this machine may list the arguments of processes.
  process.title = `kv ${name}`;
  const { main } = await import(setup.href);
  return main(name, argv, kv);
}

/**
 * @param {(argv: string[], caller: import('./members.mjs').Caller) => Promise<string>} command
 * @param {string[]} argv
 */
async function ask(command, argv) {
  const { findEndpoint: findWay } = await import(way.href);
  return print(await command(argv, { kv, findWay, print }));
}

/** @param {string} text */
function print(text) {
  console.log(text);
  return 0;
}
