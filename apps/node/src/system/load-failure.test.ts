import { createRequire } from 'node:module';
import { expect, it } from 'vitest';
import { explainLoadFailure } from './load-failure.ts';

function failureOf(module: string): unknown {
  try {
    return createRequire(import.meta.url)(module);
  } catch (error) {
    return error;
  }
}

it('names the command that installs a missing compiled package', () => {
  const text = explainLoadFailure(failureOf('./build/Release/binding.node'));
  expect(text).toMatch(/^a compiled package does not load \(Cannot find module '.*binding\.node'\): .*npm rebuild/);
  // npm 12 rebuilds only packages that package.json allows.
  expect(text).toContain('npm pkg set --json allowScripts.better-sqlite3=true allowScripts.zstd-napi=true && npm');
  expect(text).not.toContain('\n');
});

it('gives the first line of any other reason', () => {
  expect(explainLoadFailure(failureOf('./missing.js'))).toBe("Cannot find module './missing.js'");
});
