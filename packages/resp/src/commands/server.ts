/** What the server says about itself: the facts that clients read before they work, and no invented statistics. */
import { asReply, type Reply, verbatim } from '../protocol/reply.ts';
import type { Host } from '../store/host.ts';
import type { Store } from '../store/store.ts';
import { Glob } from '../values/glob.ts';
import { type Arguments, type Client, type Commands, unsupportedSubcommand, wrongArity } from './command.ts';

/** Clients choose their commands by this. It is the first release of Redis that has all of ours. */
export const redisVersion = '8.4.0';

const sections = {
  Server: [`redis_version:${redisVersion}`, 'redis_mode:standalone', 'server_name:kv', 'arch_bits:64'],
  Memory: ['maxmemory:0', 'maxmemory_policy:noeviction'],
  Persistence: ['loading:0'],
  Replication: ['role:master'],
  Cluster: ['cluster_enabled:0'],
};

/** How a replica of Redis says that it is cut off. Load balancers look for `role:master`. */
const cutOff = { ...sections, Replication: ['role:slave', 'master_link_status:down'] };

function info(args: Arguments, { host }: Client): Reply {
  const wanted = new Set(args.map((section) => section.toLowerCase()));
  const wantsAll = wanted.size === 0 || ['all', 'default', 'everything'].some((word) => wanted.has(word));
  const isWanted = (title: string): boolean => wantsAll || wanted.has(title.toLowerCase());
  const facts = host.whyDown?.() === undefined ? sections : cutOff;
  const all = isWanted('Keyspace') || isWanted('Estimates') ? { ...facts, ...sizeSections(host) } : facts;
  const shown = Object.entries(all).filter(([title]) => isWanted(title));
  return verbatim(shown.map(([title, lines]) => `${[`# ${title}`, ...lines].join('\r\n')}\r\n`).join('\r\n'));
}

function sizeSections(host: Host): Record<'Estimates' | 'Keyspace', string[]> {
  const sizes = [...host.databases].flatMap(([number, store]) => {
    const size = store.estimate?.();
    return size !== undefined && size.keys > 0 && mayCount(host, store) ? { name: `db${number}`, ...size } : [];
  });
  return {
    Estimates: ['keyspace_is_estimated:1', ...sizes.map(({ name, bytes }) => `estimated_bytes_${name}:${bytes}`)],
    // Parsers expect all three fields.
    Keyspace: sizes.map(({ name, keys }) => `${name}:keys=${keys},expires=0,avg_ttl=0`),
  };
}

/** True if the client has the right that `DBSIZE` needs. */
function mayCount({ guard }: Host, store: Store): boolean {
  try {
    guard?.check(store, 'scan', new Uint8Array(0));
    return true;
  } catch (error) {
    asReply(error);
    return false;
  }
}

function config([word = '', ...patterns]: Arguments, { host }: Client): Reply {
  if (word.toLowerCase() !== 'get') throw unsupportedSubcommand('CONFIG', word);
  if (patterns.length === 0) throw wrongArity('config|get');
  const settings = Object.entries({
    save: '',
    appendonly: 'yes',
    appendfsync: 'always',
    databases: String(Math.max(...host.databases.keys()) + 1),
    maxmemory: '0',
    'maxmemory-policy': 'noeviction',
  });
  const found = new Map<string, Reply>();
  for (const pattern of patterns) {
    const glob = new Glob(pattern.toLowerCase());
    for (const [name, value] of settings) if (glob.matches(name)) found.set(name, value);
  }
  return found;
}

export const serverCommands: Commands = {
  info: { arity: -1, inTransaction: 'queued', answer: info },
  config: { arity: -2, answer: config },
  time: {
    arity: 1,
    inTransaction: 'queued',
    answer: (_, { store }) => {
      const now = store.now();
      return [String(Math.floor(now / 1000)), String((now % 1000) * 1000)];
    },
  },
};
