/**
 * How a command reaches a running cluster, and as whom. The command line says which cluster that is, else the environment, else what is in
 * this folder.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { SecureContextOptions } from 'node:tls';
import { fromEnv, type TlsOptions } from '@kv/client-sdk';
import type { MemberConfig, TopologyConfig } from '@kv/cluster-node';
import { askNode, decodeSavedAscii, type NodeAnswer } from '@kv/node/system';
import { ClusterFolder, defaultFolder } from '../certificates/cluster-folder.ts';
import { CommandError } from '../terminal/command-error.ts';

export interface Endpoint {
  readonly addresses: readonly string[];
  /** Undefined: the nodes do not speak TLS. */
  readonly tls?: TlsOptions | undefined;
  readonly token?: string | undefined;
  /** Of the environment, for programs that do not know the cluster. */
  readonly variables: Readonly<Record<string, string>>;
}

/** Ends an error message: the command may have asked another cluster than the user meant. */
export const nameAnother = 'to name another cluster, write --ca DIR, or set KV_URL';

/** @param folder that `kv init` wrote, as it was typed @throws CommandError */
export function findEndpoint(folder: string | undefined): Endpoint {
  try {
    if (folder !== undefined) return administratorEndpoint(folder);
    const isHere = existsSync(resolve(defaultFolder, 'cluster.json'));
    const administrator = isHere ? administratorEndpoint(defaultFolder) : undefined;
    return process.env['KV_URL'] ? environmentEndpoint(administrator) : (administrator ?? localEndpoint());
  } catch (error) {
    throw new CommandError((error as Error).message);
  }
}

function administratorEndpoint(folder: string): Endpoint {
  const cluster = ClusterFolder.open(folder);
  return endpointAs('admin', cluster.path, cluster.members);
}

/**
 * @param administrator by the folder that is here. If it is of the same cluster, it is used in place of the token in the environment: the
 *   one that `kv init` prints allows only what applications do.
 */
function environmentEndpoint(administrator: Endpoint | undefined): Endpoint {
  const { nodes, tls, token } = fromEnv();
  if (administrator?.addresses.some((address) => nodes.includes(address))) return administrator;
  return { addresses: nodes, tls: tls?.(), token: token?.(), variables: {} };
}

/** The nodes of the folder `.data`. If they speak TLS, the command uses the certificate of the member in this folder. */
function localEndpoint(): Endpoint {
  const data = resolve('.data');
  if (!existsSync(join(data, 'topology.json'))) return { addresses: ['127.0.0.1:7400'], variables: {} };
  const { members } = JSON.parse(readFileSync(join(data, 'topology.json'), 'utf8')) as TopologyConfig;
  if (existsSync(join(data, 'security'))) return endpointAs('certificate', join(data, 'security'), members);
  return { addresses: members.map(({ address }) => address), variables: {} };
}

/** @param name of the certificate in this folder, and of its key */
function endpointAs(name: string, folder: string, members: readonly MemberConfig[]): Endpoint {
  const [ca = '', certificate = '', key = ''] = ['ca.pem', `${name}.pem`, `${name}.key`].map((file) =>
    join(folder, file),
  );
  const addresses = members.map(({ address }) => address);
  const tls = { ca: readFileSync(ca), certificate: readFileSync(certificate), key: readFileSync(key) };
  return { addresses, tls, variables: { KV_URL: `kvs://${addresses.join(',')}`, KV_CA: ca } };
}

/** What a request needs beside its target. */
export function credentialsOf({ tls, token }: Endpoint): {
  readonly tls?: SecureContextOptions;
  readonly headers: Readonly<Record<string, string>>;
} {
  // Nodes without TLS need no token, and others could read it on the way.
  if (tls === undefined) return { headers: {} };
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const [ca, cert, key] = [tls.ca, tls.certificate, tls.key].map((pem) => pem && decodeSavedAscii(Buffer.from(pem)));
  return { tls: { ca, cert, key }, headers };
}

/** @throws CommandError for an answer that refuses, or if the node does not answer */
export async function askMember(
  endpoint: Endpoint,
  address: string,
  { method, path, withinMs }: { readonly method: string; readonly path: string; readonly withinMs?: number },
): Promise<unknown> {
  const request = { method, path, withinMs, ...credentialsOf(endpoint) };
  const answer = await askNode(address, request).catch(({ message }: Error) => {
    throw new CommandError(`${address} does not answer: ${message}`);
  });
  return answerOf(address, answer);
}

/** Of the first node that answers. @throws CommandError */
export async function askAny(endpoint: Endpoint, method: string, path: string, body?: object): Promise<unknown> {
  const failures: string[] = [];
  for (const address of endpoint.addresses) {
    const answer = await askNode(address, { method, path, body, ...credentialsOf(endpoint) }).catch(
      (error: Error) => error,
    );
    if (!(answer instanceof Error)) return answerOf(address, answer);
    failures.push(`${address} (${answer.message})`);
  }
  throw new CommandError(`no node answers at ${failures.join(', ')}: ${nameAnother}`);
}

/** The body, or `behind`: the members that may not have heard of a change yet. @throws CommandError */
function answerOf(address: string, { status, headers, body }: NodeAnswer): unknown {
  if (status < 300) return body ?? { behind: JSON.parse(String(headers['kv-behind'] ?? '[]')) as unknown };
  const { detail, code } = (body ?? {}) as { readonly detail?: string; readonly code?: string };
  throw new CommandError(detail ?? `${address} answers ${status}`, code);
}
