/**
 * Makes a plain HTTP request after a WebSocket did not open, for two reasons. A browser does not say why a WebSocket failed, and this
 * request shows at least whether a server answers. Also, Chromium cancels WebSockets to a server that asks for a client certificate, as
 * nodes do, until a plain request has settled which certificate to show.
 */

export interface Probed {
  /** True if a server has answered, so that another WebSocket may open. */
  readonly isUp: boolean;
  /** The probable reason of the failure, with advice. */
  readonly reason: string;
}

/** Never rejects. */
export async function probe(url: string, signal: AbortSignal): Promise<Probed> {
  const isEncrypted = url.startsWith('wss:');
  try {
    // This path needs no token. With `no-cors`, the fetch succeeds for any answer, even one that a page of another origin may not read.
    const options = { mode: 'no-cors', credentials: 'include', cache: 'no-store', signal } as const;
    const { status, body } = await fetch(`${url.replace(/^ws/, 'http')}/livez`, options);
    await body?.cancel();
    if (status >= 500) return { isUp: false, reason: `it answered ${status}: is the node behind the proxy up?` };
    const needs = isEncrypted ? '' : 'a node with a certificate needs wss://; ';
    return {
      isUp: true,
      reason: `it answers HTTP, but opens no WebSocket: ${needs}a proxy must pass WebSockets to a running node`,
    };
  } catch {
    return {
      isUp: false,
      reason: `no connection: is it running${isEncrypted ? ', and is its certificate trusted here' : ''}?`,
    };
  }
}
