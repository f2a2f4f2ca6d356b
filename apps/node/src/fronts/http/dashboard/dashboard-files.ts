/** The built files of `apps/dashboard`. They are read at the first request, so they do not delay the start of a node. */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

export interface DashboardFile {
  readonly contentType: string;
  readonly bytes: Buffer;
  readonly gzipped: Buffer;
}

/** By file name. A request can only choose among these, so no path leads out of the folder. */
export type DashboardFiles = ReadonlyMap<string, DashboardFile>;

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
  '.txt': 'text/plain; charset=utf-8',
};

/** The location of the files in the installed package, and in a clone. */
const builtFolders = ['../ui', '../../../../../dashboard/dist'].map((path) =>
  fileURLToPath(new URL(path, import.meta.url)),
);

export function findDashboard(): string | undefined {
  return builtFolders.find((folder) => existsSync(join(folder, 'index.html')));
}

export async function readDashboard(folder: string): Promise<DashboardFiles> {
  const files = new Map<string, DashboardFile>();
  for (const name of await readdir(folder)) {
    const contentType = contentTypes[extname(name)];
    if (contentType === undefined) continue;
    const bytes = await readFile(join(folder, name));
    files.set(name, { contentType, bytes, gzipped: await promisify(gzip)(bytes) });
  }
  return files;
}
