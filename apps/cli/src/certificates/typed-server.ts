/** Reads a server as users type it: `[NAME=]HOST[:PORT][@[DATA-CENTRE/]RACK]`. */
import type { MemberConfig } from '@kv/cluster-node';
import { usageError } from '../terminal/command-error.ts';

const form = /^(?:([a-z0-9][a-z0-9._-]{0,63})=)?(\[[^\]]+\]|[^:@=[\]]+)(?::(\d{1,5}))?(?:@(?:([^/]+)\/)?([^/]+))?$/;
const defaultPort = 7400;

export interface TypedServer {
  readonly name: string | undefined;
  readonly host: string;
  readonly port: number;
  /** False if `port` is the default. */
  readonly hasPort: boolean;
  readonly place: Pick<MemberConfig, 'rack' | 'dataCentre'>;
}

/** @throws CommandError */
export function readServer(text: string, usualPort: number = defaultPort): TypedServer {
  const [, name, host, typedPort, dataCentre, rack] = form.exec(text) ?? [];
  const [port, hasPort] = [Number(typedPort ?? usualPort), typedPort !== undefined];
  const place = { ...(rack !== undefined && { rack }), ...(dataCentre !== undefined && { dataCentre }) };
  if (host !== undefined && port > 0 && port < 65_536) return { name, host, port, hasPort, place };
  const details = `with the name in lowercase and an IPv6 address in brackets, got ${JSON.stringify(text)}`;
  throw usageError(`a server must be written [NAME=]HOST[:PORT][@[DATA-CENTRE/]RACK], ${details}`);
}

/** True if the address stands for all servers of a domain, as `*.kv.default.svc` does. */
export function isShared(address: string): boolean {
  return address.startsWith('*.');
}

/** The host of `host:port`, without brackets. */
export function hostOf(address: string): string {
  return unbracketed(address.slice(0, address.lastIndexOf(':')));
}

export function unbracketed(host: string): string {
  return host.replace(/^\[(.+)\]$/, '$1');
}

/** Returns `kv-0` for `kv-0.kv.default.svc`. */
export function labelOf(host: string): string | undefined {
  return host.split('.')[0]?.toLowerCase();
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}
