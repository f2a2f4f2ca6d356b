/** An npm registry on loopback. It has no uplink, so it knows only what a test has published to it. */
import { once } from 'node:events';
import type { Server } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';

/** Tests install it: in the lock file, its 300 packages would delay every first start. */
export const verdaccio = 'verdaccio@6.10.4';

export interface LocalRegistry extends AsyncDisposable {
  readonly url: string;
  /** Every request so far, such as `GET /@kv/wire`. */
  readonly log: readonly string[];
}

/** @param project has {@link verdaccio} installed, and gets the registry's files */
export async function startRegistry(project: string): Promise<LocalRegistry> {
  const { runServer } = createRequire(join(project, 'package.json'))('verdaccio') as {
    runServer: (config: object) => Promise<Server>;
  };
  const server = await runServer({
    configPath: join(project, 'config.yaml'),
    storage: join(project, 'storage'),
    uplinks: {},
    packages: { '**': { access: '$all', publish: '$all' } },
    max_body_size: '50mb',
    web: { enable: false },
    log: { type: 'stdout', level: 'fatal' },
  });
  const log: string[] = [];
  server.prependListener('request', (request, response) => {
    log.push(`${request.method} ${decodeURIComponent(request.url ?? '')}`);
    // npm's cache would hide requests from the log, and give these packages to a later test that gets the same port.
    response.setHeader('cache-control', 'no-store');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    log,
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await once(server, 'close');
    },
  };
}
