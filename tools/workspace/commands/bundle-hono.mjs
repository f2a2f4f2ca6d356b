/** Hono has only ES modules, which Jest cannot require. So a bundle in CommonJS contains Hono, and the packages that import it. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** `@standard-community` and `quansync` are dependencies of hono-openapi only, so our bundle could not import them under pnpm. */
const family = /^(hono|hono-openapi|@hono|@standard-community|quansync)(\/|$)/;

/** @param {string} id an import */
export const isOfHono = (id) => family.test(id);

/** Writes the licenses of the installed packages in a bundle, if it has any. @param {string} folder @param {readonly string[]} modules */
export function writeLicenses(folder, modules) {
  const packages = new Set(modules.flatMap((id) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(id)?.[0] ?? []));
  const notices = [...packages].sort().map((path) => {
    const { name, license } = JSON.parse(readFileSync(join(path, 'package.json'), 'utf8'));
    const file = readdirSync(path).find((each) => /^licen[cs]e/i.test(each));
    return `# ${name}\n\n${file === undefined ? `License: ${license}\n` : readFileSync(join(path, file), 'utf8')}`;
  });
  if (notices.length > 0) writeFileSync(join(folder, 'LICENSES.md'), notices.join('\n'));
}
