/** `kv status`, `kv leave`, `kv remove` and `kv recover`: what any member of a running cluster is asked. */
import { parseArgs } from 'node:util';
import { Refusal } from '../refusal.mjs';

const acceptsLoss = 'accept-data-loss';

/**
 * @typedef {object} Way
 * @property {readonly string[]} addresses
 * @property {import('@kv/client-sdk').TlsOptions | undefined} [tls] undefined: the nodes do not speak TLS
 * @property {string | undefined} [token]
 */

/**
 * @typedef {object} Caller
 * @property {string} kv what the user types for this program
 * @property {(text: string) => void} print for a command that prints, and then fails
 * @property {(folder: string | undefined) => Way} findWay how to reach the cluster, and as whom; the folder is that of --ca
 */

/**
 * @param {string[]} argv
 * @param {Caller} caller
 * @returns {Promise<string>} what to print, as the others do
 */
export async function status(argv, { kv, findWay, print }) {
  const { folder, names, has } = read(argv, [0, 1], `${kv} status HOST:PORT [--check] [--json]`, ['check', 'json']);
  const way = findWay(folder);
  const { fetchOutlook, findProblems, formatMembers } = await import('@kv/local-cluster');
  // The client takes addresses without a port too.
  const addresses = names.map((name) => (/:\d+$/.test(name) ? name : `${name}:7400`));
  const node = await findNode(names.length === 0 ? way : { ...way, addresses }, kv);
  const problems = has('check') || has('json') ? await findProblems(node.status, node.credentials) : [];
  const text = has('json')
    ? JSON.stringify({ healthy: problems.length === 0, problems, ...node.status }, undefined, 2)
    : [...formatMembers(node.members), ...(await fetchOutlook(node.address, node.credentials))].join('\n');
  if (!has('check') || problems.length === 0) return text;
  print(text);
  throw new Refusal(problems.join('; '));
}

/**
 * @param {string[]} argv
 * @param {Caller} caller
 */
export async function leave(argv, { kv, findWay }) {
  const { folder, names } = read(argv, [1, 1], `${kv} leave NAME`);
  const { askToLeave } = await import('@kv/local-cluster');
  const { address, credentials } = await findNode(findWay(folder), kv);
  await askToLeave(address, names[0], credentials).catch(refuse);
  return `${names[0]} gives its data to the others, and then it stops: ${kv} status tells how far it is`;
}

/**
 * @param {string[]} argv
 * @param {Caller} caller
 */
export async function remove(argv, { kv, findWay }) {
  const form = `${kv} remove NAME, with the name of a member that is down for good`;
  const { folder, names, has } = read(argv, [1, 1], form, [acceptsLoss]);
  const { askToRemove } = await import('@kv/local-cluster');
  const { address, credentials } = await findNode(findWay(folder), kv);
  await askToRemove(address, { name: names[0], acceptDataLoss: has(acceptsLoss) }, credentials).catch(refuse);
  return `the others restore the copies that ${names[0]} had: ${kv} status tells how far it is`;
}

/**
 * @param {string[]} argv
 * @param {Caller} caller
 */
export async function recover(argv, { kv, findWay }) {
  const form = `${kv} recover NAME NAME, with the names of all members that are lost for good`;
  const { folder, names: lost, has } = read(argv, [1, Infinity], form, [acceptsLoss]);
  const { askToRecover } = await import('@kv/local-cluster');
  const { address, credentials } = await findNode(findWay(folder), kv);
  await askToRecover(address, { lost, acceptDataLoss: has(acceptsLoss) }, credentials).catch(refuse);
  return `the cluster goes on without ${lost.join(', ')}: ${kv} status tells how far it is`;
}

/**
 * @param {string[]} argv
 * @param {readonly [least: number, most: number]} count how many arguments stand for themselves
 * @param {string} form what to write if this is something else
 * @param {readonly string[]} switches the options that take no value
 */
function read(argv, [least, most], form, switches = []) {
  try {
    const { values, positionals: names } = parseArgs({
      args: argv,
      options: { ...Object.fromEntries(switches.map((name) => [name, { type: 'boolean' }])), ca: { type: 'string' } },
      allowPositionals: true,
    });
    const has = (/** @type {string} */ name) => name in values;
    if (names.length >= least && names.length <= most) return { folder: values.ca, names, has };
  } catch {
    // There is no such option, or --ca names no folder.
  }
  throw new Refusal(`write: ${form}`);
}

/**
 * The first node that answers.
 *
 * @param {Way} way
 * @param {string} kv
 */
async function findNode({ addresses, tls, token }, kv) {
  const [{ parseStatus, requestNode }, { connect }] = await Promise.all([
    import('@kv/local-cluster'),
    import('@kv/client-sdk'),
  ]);
  const credentials = tls && { ...tls, token };
  /** @type {string | undefined} */
  let refusal;
  /** @type {string | undefined} */
  let starting;
  for (const address of addresses) {
    const answer = await requestNode(address, '/v1/cluster/status', { credentials });
    const members = parseStatus(answer?.body);
    const status = /** @type {import('@kv/local-cluster').HealthStatus} */ (answer?.body);
    if (members !== undefined) return { address, credentials, members, status };
    const { code, detail } = /** @type {{ code?: string, detail?: string }} */ (answer?.body ?? {});
    refusal ??= detail;
    if (code === 'NOT_READY') starting ??= `${address} does not serve yet: ${detail}`;
  }
  if (starting !== undefined) throw new Refusal(starting);
  // The client knows more of what can be wrong, with certificates above all. If it can connect, the node refused only this request.
  const failure =
    (await connect({ nodes: addresses, tls, token }).then(
      (client) => client.close(),
      (/** @type {Error} */ { message }) => message,
    )) ?? refusal;
  if (failure?.includes('write kvs://')) {
    throw new Refusal(
      `${addresses.join(', ')} may speak TLS: paste the export command that ${kv} init printed, then try again`,
    );
  }
  // `kv start` makes no cluster that speaks TLS: it would start another one.
  if (failure !== undefined && (tls !== undefined || !failure.endsWith('is it running?'))) throw new Refusal(failure);
  throw new Refusal(`no node answers at ${addresses.join(', ')}: is it running? ${kv} start`);
}

/**
 * @param {Error} error
 * @returns {never}
 */
function refuse({ message }) {
  throw new Refusal(message);
}
