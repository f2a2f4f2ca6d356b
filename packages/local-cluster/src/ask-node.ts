/** Requests to the HTTP API of a node whose answers are JSON. */
import { type IncomingMessage, request as requestPlain } from 'node:http';
import { request as requestTls } from 'node:https';
import { text } from 'node:stream/consumers';
import { urlToHttpOptions } from 'node:url';

/** Who asks a node that speaks TLS, and whom it trusts: PEM, as the client SDK takes it. */
export interface Credentials {
  readonly ca?: string | Uint8Array | undefined;
  readonly certificate?: string | Uint8Array | undefined;
  readonly key?: string | Uint8Array | undefined;
  readonly token?: string | undefined;
}

export interface Asking {
  /** Default `GET`. */
  readonly method?: 'DELETE' | 'POST';
  /** Milliseconds. Default 2000. */
  readonly patienceMs?: number | undefined;
  /** Of a node that speaks TLS. */
  readonly credentials?: Credentials | undefined;
}

export interface NodeAnswer {
  readonly isOk: boolean;
  /** Undefined where there is none. */
  readonly body: unknown;
}

/** Undefined when the node does not answer in time, refuses, or does not answer in JSON. */
export async function askNode<Answer>(address: string, path: string, asking?: Asking): Promise<Answer | undefined> {
  const answer = await requestNode(address, path, asking);
  return answer?.isOk === true ? (answer.body as Answer) : undefined;
}

/** As {@link askNode}, but a refusal is an answer too: its body says why. */
export async function requestNode(
  address: string,
  path: string,
  { method, patienceMs = 2000, credentials }: Asking = {},
): Promise<NodeAnswer | undefined> {
  const isEncrypted = credentials !== undefined;
  const { ca, certificate, key, token } = credentials ?? {};
  const [trusted, cert, secret] = [ca, certificate, key].map((pem) => pem && Buffer.from(pem));
  try {
    const options = {
      ...urlToHttpOptions(new URL(`${isEncrypted ? 'https' : 'http'}://${address}${path}`)),
      method: method ?? 'GET',
      agent: false,
      signal: AbortSignal.timeout(patienceMs),
      ca: trusted,
      cert,
      key: secret,
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
    };
    // Not `fetch`: it takes no certificates, and refuses some ports, such as 6000.
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (isEncrypted ? requestTls : requestPlain)(options, resolve).on('error', reject).end();
    });
    const body = await text(response);
    return { isOk: (response.statusCode ?? 0) < 300, body: body === '' ? undefined : (JSON.parse(body) as unknown) };
  } catch {
    return undefined;
  }
}
