/** Reads the address and the token of a cluster from the variables of a worker. */
import { type ConnectOptions, KvError } from '../core/index.ts';
import { parseWebTarget } from '../core/transport/target.ts';

/** The environment variables that name files. */
const ofFiles = ['KV_CA', 'KV_CLIENT_CERTIFICATE', 'KV_CLIENT_KEY', 'KV_TOKEN_FILE'];

/**
 * `KV_URL` names the cluster, and `KV_TOKEN` holds the client's token.
 * @throws KvError INVALID_TARGET
 */
export function fromEnv(environment: Readonly<Record<string, string | undefined>> = {}): ConnectOptions {
  const { KV_URL: url, KV_TOKEN: token } = environment ?? {};
  if (!url)
    throw new KvError('INVALID_TARGET', 'KV_URL is not set: pass the variables of the worker, as in fromEnv(env)');
  const file = ofFiles.find((variable) => environment[variable]);
  if (file !== undefined) throw new KvError('INVALID_TARGET', `${file} names a file, and this runtime has no files`);
  return parseWebTarget(url, { token: token || undefined });
}
