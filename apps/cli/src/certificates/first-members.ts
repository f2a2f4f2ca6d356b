/** The servers of a new cluster, and one that joins it, as they are typed: `[NAME=]HOST[:PORT][@[DATA-CENTRE/]RACK]`. */
import { randomUUID } from 'node:crypto';
import { isIP } from 'node:net';
import { checkTopologyConfig, type MemberConfig, nextName, type TopologyConfig } from '@kv/cluster-node';
import { CommandError } from '../terminal/command-error.ts';

const form = /^(?:([a-z0-9][a-z0-9._-]{0,63})=)?(\[[^\]]+\]|[^:@=[\]]+)(?::(\d{1,5}))?(?:@(?:([^/]+)\/)?([^/]+))?$/;
const defaultPort = 7400;

/**
 * Lays out a cluster of these servers, with new ids and three copies of each key.
 * @throws CommandError, ClusterNodeError
 */
export function layOutCluster(typed: readonly string[]): TopologyConfig {
  const servers = typed.map((each) => readServer(each));
  if (servers.some(({ host }) => isShared(host))) throw new CommandError('a new cluster needs the name of each server');
  const labels = servers.map(({ name, host }) => name ?? (isIP(unbracketed(host)) === 0 ? labelOf(host) : undefined));
  const areTold = labels.every((label, index) => label !== undefined && labels.indexOf(label) === index);
  const members = servers.map(({ name, host, port, place }, index): MemberConfig => {
    const label = areTold ? labels[index] : undefined;
    const address = `${host}:${port}`;
    return {
      id: randomUUID(),
      name: name ?? label ?? `node-${index + 1}`,
      address,
      ...place,
    };
  });
  const replicas = Math.min(3, members.length);
  const keyspaces = [{ id: 1, name: 'default', replicas }];
  const topology = { clusterId: randomUUID(), partitions: 256, members, keyspaces };
  checkTopologyConfig(topology);
  return topology;
}

/**
 * Describes a new server beside these members. The server gets a new id, because a member that has left cannot come back. It keeps the
 * name of the member that it replaces, or that had its address. Otherwise it gets a free name.
 * @param replace name of a member that is down for good
 * @throws CommandError
 */
export function layOutNewcomer(typed: string, members: readonly MemberConfig[], replace?: string): MemberConfig {
  const { name: given, host, port, place } = readServer(typed);
  const address = `${host}:${port}`;
  const before = isShared(host) ? undefined : (replace ?? members.find((member) => member.address === address)?.name);
  const others = members.filter(({ name }) => name !== before);
  const names = new Set(others.map(({ name }) => name));
  if (given !== undefined && names.has(given)) throw new CommandError(`there is a member ${given} already`);
  const label = isShared(host) ? 'any' : isIP(unbracketed(host)) === 0 ? labelOf(host) : undefined;
  const free = label === undefined || names.has(label) ? nextName(others) : label;
  return { id: randomUUID(), name: given ?? before ?? free, address, ...place };
}

/** Reads `HOST[:PORT]`, the new address of a member. Without a port the member keeps its own. @throws CommandError */
export function movedAddress(typed: string, { address }: MemberConfig): string {
  const { name, host, port, place } = readServer(typed, Number(address.slice(address.lastIndexOf(':') + 1)));
  if (name === undefined && place.rack === undefined && !isShared(host)) return `${host}:${port}`;
  throw new CommandError(`a member that moves keeps its name and its rack: write only HOST[:PORT], got ${typed}`);
}

/** True if the address stands for all servers of a domain, as `*.kv.default.svc` does. */
export function isShared(address: string): boolean {
  return address.startsWith('*.');
}

/** The host of `host:port`, without brackets. */
export function hostOf(address: string): string {
  return unbracketed(address.slice(0, address.lastIndexOf(':')));
}

interface TypedServer {
  readonly name: string | undefined;
  readonly host: string;
  readonly port: number;
  readonly place: Pick<MemberConfig, 'rack' | 'dataCentre'>;
}

function readServer(text: string, usualPort = defaultPort): TypedServer {
  const [, name, host, port = usualPort, dataCentre, rack] = form.exec(text) ?? [];
  const place = { ...(rack !== undefined && { rack }), ...(dataCentre !== undefined && { dataCentre }) };
  if (host !== undefined && Number(port) > 0 && Number(port) < 65_536) return { name, host, port: Number(port), place };
  const details = `with the name in lowercase and an IPv6 address in brackets, got ${JSON.stringify(text)}`;
  throw new CommandError(`a server is written [NAME=]HOST[:PORT][@[DATA-CENTRE/]RACK], ${details}`);
}

function unbracketed(host: string): string {
  return host.replace(/^\[(.+)\]$/, '$1');
}

/** Returns `kv-0` for `kv-0.kv.default.svc`. */
function labelOf(host: string): string | undefined {
  return host.split('.')[0]?.toLowerCase();
}
