/** Reads the address and the credentials of a cluster from the environment variables that `kv init` prints. */
import { readFileSync } from 'node:fs';
import { type ConnectOptions, KvError, type TlsOptions } from '../core/index.ts';
import { parseTarget } from '../core/transport/target.ts';
import { asciiText } from '../core/transport/tls-options.ts';
import { atCaller } from '../core/values/errors.ts';
import { hasToken } from '../core/values/redact.ts';

/** The environment variables that name PEM files, by TLS option. */
const files = { ca: 'KV_CA', certificate: 'KV_CLIENT_CERTIFICATE', key: 'KV_CLIENT_KEY' } as const;

/**
 * `KV_URL` names the cluster. For `kvs://`, `KV_CA`, `KV_CLIENT_CERTIFICATE` and `KV_CLIENT_KEY` name PEM files.
 * `KV_TOKEN` holds the client's token, or `KV_TOKEN_FILE` names a file with it. All files are read again for every new
 * connection.
 * @throws KvError INVALID_TARGET, naming the variable that is missing or names no readable file
 */
export function fromEnv(
  environment: Readonly<Record<string, string | undefined>> = process.env,
): ConnectOptions & { readonly tls?: (() => TlsOptions) | undefined; readonly token?: (() => string) | undefined } {
  const url = environment?.['KV_URL'];
  if (!url) throw invalid('KV_URL is not set: it names the cluster, as in KV_URL=kv://127.0.0.1:7400');
  const tls = (): TlsOptions =>
    Object.fromEntries(Object.entries(files).map(([name, variable]) => [name, readNamed(variable, environment)]));
  const { KV_TOKEN: text, KV_TOKEN_FILE: file } = environment;
  const token = text || (file ? () => readText('KV_TOKEN_FILE', file) : undefined);
  try {
    return parseTarget(url, { tls, token });
  } catch (error) {
    throw atCaller(error);
  }
}

function readNamed(variable: string, environment: Readonly<Record<string, string | undefined>>): string | undefined {
  const path = environment[variable];
  if (!path) return undefined;
  const text = readText(variable, path);
  if (text.includes('-----BEGIN ')) return text;
  throw invalid(
    `${variable} names the file ${path}, which is not a PEM file: it has no line that begins with -----BEGIN`,
  );
}

function readText(variable: string, path: string): string {
  return asciiText(readBytes(variable, path), `the file ${path}, which ${variable} names,`);
}

function readBytes(variable: string, path: string): Uint8Array {
  if (hasToken(path) || path.includes('-----BEGIN ')) {
    throw invalid(`${variable} must name a file, but it holds the content of one`);
  }
  try {
    return readFileSync(path);
  } catch (cause) {
    const reason =
      (cause as NodeJS.ErrnoException).code === 'ENOENT' ? 'which does not exist' : (cause as Error).message;
    throw invalid(`${variable} names the file ${path}, ${reason}`, cause);
  }
}

function invalid(message: string, cause?: unknown): KvError {
  return new KvError('INVALID_TARGET', message, cause === undefined ? {} : { cause });
}
