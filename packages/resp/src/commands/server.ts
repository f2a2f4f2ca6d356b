/** What the server says about itself: the facts that clients read before they work, and no invented statistics. */
import { type Reply, verbatim } from '../protocol/reply.ts';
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
  const shown = Object.entries(host.whyDown?.() === undefined ? sections : cutOff).filter(
    ([title]) => wantsAll || wanted.has(title.toLowerCase()),
  );
  return verbatim(shown.map(([title, lines]) => `# ${title}\r\n${lines.join('\r\n')}\r\n`).join('\r\n'));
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
