/**
 * In the mode `built`, which `npm test` chooses after its build, tests import the files in `dist` instead of their sources. Node loads
 * those itself. Through Vitest, each project would compile all sources again, every use of an import would call a getter, and worker
 * threads would need a TypeScript loader.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import type { Plugin } from 'vitest/config';

/** Vitest can replace or reload only the modules that it has loaded itself. */
const replacesModules = /\bvi\.(mock|doMock|resetModules)\(/;

export function builtCode(): Plugin {
  return {
    name: 'kv-built-code',
    enforce: 'pre',
    apply: (_config, { mode }) => mode === 'built',
    config({ ssr }) {
      // Vitest starts Node with these conditions, and Node cannot load sources.
      if (ssr?.resolve?.conditions)
        ssr.resolve.conditions = ssr.resolve.conditions.filter((name) => name !== '@kv/source');
      return { test: { server: { deps: { external: [/\/dist\/.*\.js$/] } } } };
    },
    async resolveId(id, importer, options) {
      const resolved = await this.resolve(id, importer, options);
      if (importer === undefined || resolved === null) return resolved;
      return (needsSources(importer) ? sourceOf(resolved.id) : builtFileOf(resolved.id)) ?? resolved;
    },
  };
}

/** True for a test that replaces modules, and for the sources that such a test has loaded. */
function needsSources(importer: string): boolean {
  if (builtFileOf(importer) !== undefined) return true;
  // The importer of a reporter is the project's folder.
  const isFile = existsSync(importer) && statSync(importer).isFile();
  return isFile && replacesModules.test(readFileSync(importer, 'utf8'));
}

function builtFileOf(source: string): string | undefined {
  return counterpart(source, /^(.*)\/src\/(.*)\.ts$/, '$1/dist/$2.js');
}

function sourceOf(built: string): string | undefined {
  return counterpart(built, /^(.*)\/dist\/(.*)\.js$/, '$1/src/$2.ts');
}

function counterpart(path: string, pattern: RegExp, replacement: string): string | undefined {
  const other = path.replace(pattern, replacement);
  return other !== path && !path.includes('/node_modules/') && existsSync(other) ? other : undefined;
}
