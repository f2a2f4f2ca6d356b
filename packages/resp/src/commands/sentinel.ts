/**
 * The discovery of Redis Sentinel. Any server can serve any key, so each one names itself as the master while it is
 * healthy. Otherwise it names none, and the client asks the next server of its list.
 */
import { encodeReply, Fixed, nullArray, quoted, type Reply, ReplyError } from '../protocol/reply.ts';
import type { Address, Host } from '../store/host.ts';
import {
  type Arguments,
  type Client,
  type Command,
  type Commands,
  unsupportedSubcommand,
  wrongArity,
} from './command.ts';

/** Some clients look for their name in the list of masters. Those that ask for a name may use any. */
const listedName = 'mymaster';

/** The events of Sentinel to which its clients subscribe, also as patterns. None of them is ever sent. */
const eventChannel =
  /^(?:[-+]|\[-\+\])?(?:switch-master|sdown|odown|slave|sentinel|(?:slave|replica)-reconf-done|reboot|failover-end)$/;

function healthyAddress(host: Host): Address | undefined {
  return host.whyDown?.() === undefined ? host.announce?.() : undefined;
}

function describeMaster(name: string, { host, port }: Address): Reply {
  const others = { 'num-slaves': '0', 'num-other-sentinels': '0', quorum: '1', 'config-epoch': '0' };
  return new Map(Object.entries({ name, ip: host, port: String(port), flags: 'master', ...others }));
}

const subcommands = new Map<string, (host: Host, name: string) => Reply>(
  Object.entries({
    'get-master-addr-by-name': (host: Host) => {
      const address = healthyAddress(host);
      return address === undefined ? nullArray : [address.host, String(address.port)];
    },
    masters: (host: Host) => {
      const address = healthyAddress(host);
      return address === undefined ? [] : [describeMaster(listedName, address)];
    },
    master: (host: Host, name: string) => {
      const address = healthyAddress(host);
      if (address === undefined) throw new ReplyError(host.whyDown?.() ?? 'ask another server', 'MASTERDOWN');
      return describeMaster(name, address);
    },
    replicas: () => [],
    slaves: () => [],
    sentinels: () => [],
  }),
);

function sentinel([word = '', ...names]: Arguments, { host }: Client): Reply {
  const subcommand = word.toLowerCase();
  const answer = subcommands.get(subcommand);
  if (answer === undefined || host.announce === undefined) throw unsupportedSubcommand('SENTINEL', word);
  if (names.length !== (subcommand === 'masters' ? 0 : 1)) throw wrongArity(`sentinel|${subcommand}`);
  return answer(host, names[0] ?? '');
}

function subscribe(name: 'subscribe' | 'psubscribe'): Command {
  const answer = (channels: Arguments, { subscriptions }: Client): Reply => {
    const other = channels.find((channel) => !eventChannel.test(channel));
    if (other !== undefined) {
      throw new ReplyError(`publish/subscribe is unsupported here, and ${quoted(other)} is no event of Sentinel`);
    }
    const replies = channels.map((channel) =>
      encodeReply([name, channel, subscriptions.add(`${name} ${channel}`).size], 2),
    );
    // Each channel has its own reply, which RESP3 marks as pushed.
    return new Fixed(replies.join(''), replies.map((reply) => `>${reply.slice(1)}`).join(''));
  };
  return { arity: -2, answer };
}

export const sentinelCommands: Commands = {
  sentinel: { arity: -2, answer: sentinel },
  subscribe: subscribe('subscribe'),
  psubscribe: subscribe('psubscribe'),
  role: {
    arity: 1,
    answer: (_, { host }) => (host.whyDown?.() === undefined ? ['master', 0, []] : ['slave', '', 0, 'connect', -1]),
  },
};
