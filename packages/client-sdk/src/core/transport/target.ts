/**
 * Parses the argument of `connect`: `kv://host:port,host:port?timeout=500ms`, `kvs://` for TLS, the URL of a
 * WebSocket, or an object of options.
 */
import type { Tracer } from '../telemetry/tracing.ts';
import { KvError } from '../values/errors.ts';
import { checkOptions, optionNames, wrongType } from '../values/option-names.ts';
import { checkTimeout } from '../values/options.ts';
import { hasToken, redacted } from '../values/redact.ts';
import type { TemporalDuration } from '../values/temporal.ts';
import { readTls, type TlsOptions } from './tls-options.ts';
import { isWebSocketUrl, readWebSocketUrl } from './web-socket-url.ts';

export interface ConnectOptions {
  /**
   * The `host:port` of some nodes, from which the client learns the other nodes. The default port is 7400. With `ws://` or `wss://` URLs
   * instead, the client speaks WebSocket, and only to these URLs.
   */
  readonly nodes: readonly string[];
  /**
   * The client's own data centre. If all nodes there fail, the client uses another data centre until they have caught up. In a URL:
   * `?data-centre=berlin`. Not for WebSockets. Default: the data centre of the first of `nodes`.
   */
  readonly dataCentre?: string | undefined;
  /**
   * The client's own rack or zone. Reads, watches and last-write-wins writes then prefer a node there, within the data centre that the
   * client uses. In a URL: `?rack=a`. It is ignored over WebSocket. Default: no preference.
   */
  readonly rack?: string | undefined;
  /**
   * Whether nodes send values compressed, as they store them. It has an effect only in Node. In a URL: `?compression=false`. Default: true,
   * except for nodes on loopback.
   */
  readonly compression?: boolean | undefined;
  /**
   * The time for each call that does not name its own, in milliseconds, 1 to 2^31-1. Default 5000. It pauses while the call waits in the
   * client's queues or for busy nodes, so a call can take longer. If it is given, `connect` also waits this long for the cluster; if not,
   * it tries each address once.
   */
  readonly timeoutMs?: number | TemporalDuration | undefined;
  /**
   * Encrypts every connection. `true` trusts the CAs of this system. A function is called for every new connection, so
   * that certificates can be replaced while the client runs.
   */
  readonly tls?: boolean | TlsOptions | (() => TlsOptions) | undefined;
  /** The client's token, as `kv token create` printed it. A function is called for every new connection. */
  readonly token?: string | (() => string) | undefined;
  /** Creates a span for each call, and nodes continue its trace. Default: no tracing. */
  readonly tracer?: Tracer | undefined;
}

/** A URL, as text or as an instance of `URL`, or else options. */
export type ConnectTarget = string | { readonly href: string } | ConnectOptions;

export const defaultTimeoutMs = 5000;

export interface Target {
  readonly nodes: readonly string[];
  readonly dataCentre?: string;
  readonly rack?: string;
  readonly compression?: boolean;
  /** Undefined if the caller gave no timeout. */
  readonly timeoutMs: number | undefined;
  /** Returns the TLS options for a new connection. If undefined, only `wss://` connections are encrypted. */
  readonly tls?: (() => TlsOptions) | undefined;
  /** Undefined if a certificate identifies the client, or the cluster needs no credentials. */
  readonly token?: (() => string) | undefined;
  readonly tracer?: Tracer | undefined;
}

const defaultPort = 7400;
const form = /^(?:(kvs?):\/\/([^/?#]+)\/?|(wss?:\/\/[^?#]+))(?:\?timeout=(\d+)(ms|s|m|h|d)?)?$/;
const unitMs: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/**
 * The second parameter adds credentials to a target that is text. Its `tls` applies only to `kvs://` and `wss://`.
 * @throws KvError INVALID_TARGET, INVALID_OPTION
 */
export function parseTarget(given: ConnectTarget, credentials?: Credentials): Target {
  const target = withoutUrl(given);
  const [rest, inUrl] = typeof target === 'string' ? takeParameters(target) : [target, {}];
  const options = optionsIn(rest, credentials, [...optionNames.connect, 'dataCentre', 'rack', 'compression']);
  const { tls = false, dataCentre, rack, compression } = { ...options, ...inUrl };
  const checked = checkedTarget(options);
  const usesUrls = checked.nodes.some(isWebSocketUrl);
  if (dataCentre !== undefined && (typeof dataCentre !== 'string' || dataCentre === '')) {
    throw invalid(`dataCentre must be a name such as "berlin", got ${quote(String(dataCentre))}`);
  }
  // An empty rack only causes the warning for an unknown one: a pod whose zone is not known must still start.
  if (rack !== undefined && typeof rack !== 'string') throw wrongType('rack must be text', rack, 'INVALID_TARGET');
  if (usesUrls && dataCentre !== undefined) {
    throw invalid('dataCentre must not be set with WebSockets: the client tries the URLs in order');
  }
  if (compression !== undefined && typeof compression !== 'boolean') {
    throw invalid(`compression must be true or false, got ${quote(String(compression))}`);
  }
  return {
    ...checked,
    tls: usesUrls ? undefined : readTls(tls),
    ...(dataCentre !== undefined && { dataCentre }),
    ...(rack !== undefined && !usesUrls && { rack }),
    ...(compression !== undefined && { compression }),
  };
}

/**
 * Many clients take `(url, options)`, and ignoring such options could send a token without TLS. `urls.map(connect)` passes a number.
 * @throws KvError INVALID_TARGET
 */
export function refuseSeparateOptions(second: unknown): void {
  if (typeof second !== 'object' || second === null) return;
  throw invalid("the options belong in the first argument, as in { nodes: ['host:7400'], timeoutMs: 500 }");
}

/** The options that a URL may have besides `timeout`, before they are checked. */
interface UrlParameters {
  dataCentre?: string;
  rack?: string;
  compression?: boolean | string;
}

/** Returns the URL without the parameters that the web build lacks, and their values. @throws KvError INVALID_TARGET */
function takeParameters(url: string): [rest: string, UrlParameters] {
  const parameters: UrlParameters = {};
  let rest = url;
  for (const name of ['data-centre', 'rack', 'compression']) {
    const match = new RegExp(`(?<=[?&])${name}=([^&#]*)&?`).exec(rest);
    if (match === null) continue;
    rest = rest.replace(match[0], '').replace(/[?&]$/, '');
    let text: string;
    try {
      text = decodeURIComponent(match[1] ?? '');
    } catch {
      throw invalid(`the ${name.replace('-', ' ')} in a URL must be percent-encoded, got ${quote(url)}`);
    }
    if (name === 'compression') parameters.compression = text === 'true' || (text !== 'false' && text);
    else parameters[name === 'rack' ? name : 'dataCentre'] = text;
  }
  return [rest, parameters];
}

/** Like {@link parseTarget}, for runtimes that have only WebSockets: `host:port` becomes a URL, and `rack` is ignored. */
export function parseWebTarget(given: ConnectTarget, credentials?: Credentials): Target {
  const target = withoutUrl(given);
  const rest = typeof target === 'string' ? target.replace(/(?<=[?&])rack=[^&#]*&|[?&]rack=[^&#]*$/, '') : target;
  const options = optionsIn(rest, credentials, [...optionNames.connect, 'rack']);
  const scheme = (options.tls ?? false) === false ? 'ws' : 'wss';
  const nodes = checkedTarget(options).nodes.map((node) => (isWebSocketUrl(node) ? node : `${scheme}://${node}`));
  return checkedTarget({ ...options, nodes });
}

/** Replaces an instance of `URL`, of any realm, by its text. */
function withoutUrl(target: ConnectTarget): string | ConnectOptions {
  const { href } = Object(target) as { readonly href?: unknown };
  return typeof href === 'string' ? href : (target as string | ConnectOptions);
}

type Credentials = Pick<ConnectOptions, 'tls' | 'token'>;

function optionsIn(
  target: string | ConnectOptions,
  { tls = true, token }: Credentials = {},
  names: readonly string[],
): ConnectOptions {
  if (typeof target === 'object' && target !== null && 'nodes' in target) {
    checkOptions(target, names);
    return target;
  }
  const match = typeof target === 'string' ? form.exec(target) : null;
  if (typeof target === 'string') refuseCredentials(target);
  if (match === null) {
    const got = typeof target === 'string' ? quote(target) : `${redacted(String(target))}: is a variable unset?`;
    throw invalid(`the target must look like kv://127.0.0.1:7400,127.0.0.1:7401?timeout=500ms, got ${got}`);
  }
  const [, scheme, nodes = '', urls, timeout, unit = 'ms'] = match;
  const timeoutMs = timeout === undefined ? undefined : Number(timeout) * (unitMs[unit] ?? 1);
  const isEncrypted = scheme === 'kvs' || urls?.startsWith('wss:') === true;
  return { nodes: (urls ?? nodes).split(','), timeoutMs, tls: isEncrypted && tls, token };
}

/** @throws KvError INVALID_TARGET */
export function splitAddress(address: string): { readonly host: string; readonly port: number } {
  if (typeof address !== 'string') throw wrongType("a node's address must be text", address, 'INVALID_TARGET');
  const match = /^(?:\[([^\]\s]+)\]|([^:\s[\]@/?#=]+))(?::(\d{1,5}))?$/.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3] ?? defaultPort);
  if (host === undefined || port < 1 || port > 65_535) {
    throw invalid(`a node's address must have the form host:port or [host]:port, got ${quote(address)}`);
  }
  return { host, port };
}

/** Validates and normalises the options. The result has no `tls`. */
function checkedTarget({ nodes, timeoutMs: timeout, tls = false, token, tracer }: ConnectOptions): Target {
  if (!Array.isArray(nodes))
    throw invalid(`nodes must be a list such as ['127.0.0.1:7400'], got ${quote(String(nodes))}`);
  if (nodes.length === 0) throw invalid('nodes must have at least 1 address, got 0');
  const timeoutMs = timeout === undefined ? undefined : checkTimeout(timeout, 'INVALID_TARGET');
  const addresses = nodes.map((node: unknown) => {
    if (typeof node !== 'string') throw invalid(`a node's address must be text, got ${quote(String(node))}`);
    refuseCredentials(node);
    if (isWebSocketUrl(node.trim())) return checkedUrl(node.trim());
    const { host, port } = splitAddress(node.trim());
    return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
  });
  const usesUrls = addresses.some(isWebSocketUrl);
  if (usesUrls) checkUrls(addresses, typeof tls === 'function' ? tls() : tls);
  if (token !== undefined && tls === false && !addresses.every(isPrivate)) {
    const remedy = usesUrls ? 'write wss://' : 'write kvs://, or pass tls';
    throw invalid(`a token needs an encrypted connection, or others could read it: ${remedy}`);
  }
  if (tracer !== undefined && typeof tracer?.startSpan !== 'function') {
    throw new KvError('INVALID_OPTION', "tracer must come from trace.getTracer('name') of @opentelemetry/api");
  }
  return { nodes: [...new Set(addresses)], timeoutMs, token: readToken(token), tracer };
}

function checkedUrl(text: string): string {
  const url = readWebSocketUrl(text);
  if (url !== undefined) return url;
  throw invalid(`a URL must have the form wss://host:port/path, without a query, got ${quote(text)}`);
}

/** @throws KvError INVALID_TARGET */
function checkUrls(addresses: readonly string[], tls: TlsOptions | boolean): void {
  if (!addresses.every(isWebSocketUrl)) throw invalid('nodes must not mix URLs and addresses');
  if (tls === false) return;
  if (!addresses.every((url) => url.startsWith('wss:'))) throw invalid('ws:// is not encrypted: write wss://');
  if (Object.values(tls ?? {}).every((given) => given === undefined)) return;
  throw invalid(
    'a WebSocket takes no certificates: the runtime decides which CAs it trusts, and a token identifies the client',
  );
}

/** Refuses credentials in an address, because a token would otherwise be looked up as a host name. @throws KvError INVALID_TARGET */
function refuseCredentials(text: string): void {
  if (!text.includes('@') && !hasToken(text)) return;
  throw invalid(`an address must not contain credentials: pass the option token, or set KV_TOKEN; got ${quote(text)}`);
}

/** True if others cannot read a connection to this address even without the option `tls`. @param address a URL, or with its port */
export function isPrivate(address: string): boolean {
  return address.startsWith('wss://') || isLoopback(address);
}

/** @param address a URL, or with its port */
export function isLoopback(address: string): boolean {
  return /^(wss?:\/\/)?(localhost|127\.[\d.]+|\[::1\])(:\d+)?(\/|$)/.test(address);
}

/** @throws KvError INVALID_TARGET, now or from the returned function */
function readToken(token: ConnectOptions['token']): Target['token'] {
  if (token === undefined) return undefined;
  const read = (): string => checkedToken(typeof token === 'function' ? token() : token);
  const first = read();
  return typeof token === 'function' ? read : () => first;
}

function checkedToken(token: unknown): string {
  // Trim the token, because a token from a file or a secret often ends with a newline.
  const text = typeof token === 'string' ? token.trim() : '';
  if (/^kv_\w{8}_[\w-]+$/.test(text)) return text;
  throw invalid('token must be the whole kv_ token that kv token create printed');
}

function invalid(message: string): KvError {
  return new KvError('INVALID_TARGET', message);
}

function quote(text: string): string {
  return JSON.stringify(redacted(text).slice(0, 200));
}
