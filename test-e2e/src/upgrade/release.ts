/** The node, the client and the command of an earlier release. `make-release.ts` makes the archives. */
import { execFile } from 'node:child_process';
import { mkdir, rename, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { connect, connectWith } from '@kv/client-sdk';
import type * as collections from '@kv/collections';
import { workspace } from '../bundled-command.ts';

const run = promisify(execFile);

/** The main script of today's node. */
export const presentProgram: string = process.env['KV_NODE_PROGRAM'] ?? join(workspace, 'apps/node/dist/main.js');

export interface Release {
  /** The main script of its node. */
  readonly program: string;
  readonly connect: typeof connect;
  /** Takes the clock and the network from its caller. */
  readonly connectWith: typeof connectWith;
  /** The script of its command `kv`. */
  readonly command: string;
  readonly loadCollections: () => Promise<typeof collections>;
}

/** The release from which the tests upgrade, and to which they roll back. */
export const lastRelease = { version: '0.12.0', commit: 'bd60b80' } as const;

/** The newest release whose nodes are refused. */
export const refusedVersion = '0.11.0';

const commandScript = `#!/usr/bin/env node
import { main } from './setup.js';
process.exitCode = await main(process.argv.slice(2), 'kv');
`;

/** The archive is in `src`, also if this module runs from `dist`. */
function archiveOf(version: string): string {
  return join(import.meta.dirname, `../../src/upgrade/release-${version}.tar.gz`);
}

/** Points the link with which a cluster starts its nodes at another program. Running nodes keep theirs. */
export async function install(program: string, link: string): Promise<void> {
  await symlink(program, `${link}.new`);
  await rename(`${link}.new`, link);
}

export async function unpackRelease(version: string, folder: string): Promise<Release> {
  const programs = join(folder, `release-${version}`);
  await mkdir(programs);
  await run('tar', ['-xzf', archiveOf(version), '-C', programs]);
  // Packages of others are looked for in each folder above.
  await symlink(join(import.meta.dirname, '../../../node_modules'), join(folder, 'node_modules'));
  const load = <T>(file: string): Promise<T> => import(pathToFileURL(join(programs, file)).href) as Promise<T>;
  const client = await load<Pick<Release, 'connect' | 'connectWith'>>('client.js');
  const command = join(programs, 'kv.mjs');
  await writeFile(command, commandScript);
  return {
    program: join(programs, 'node.js'),
    connect: client.connect,
    connectWith: client.connectWith,
    command,
    loadCollections: () => load('collections.js'),
  };
}
