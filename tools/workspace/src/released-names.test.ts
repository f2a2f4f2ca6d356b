// @module-tag thorough
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type Names, PublishedPackages } from './published-names.ts';
import { listFiles, root } from './repository.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');

const releases = ['0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'];

/** Programs get objects of these types from the packages, and build none. So these types may gain required members. */
const madeByPackages = ['Counters', 'Queue', 'QueueInTransaction'];

/** Where the options of a command are told to whoever types it. */
const usages: Readonly<Record<string, string | string[]>> = {
  'npm start': 'tools/workspace/commands/start-cluster.mjs',
  'npm run node': 'tools/workspace/commands/run-node.mjs',
  'npm run simulate': 'packages/simulation/src/cli/arguments.ts',
  'npm run bench': ['tools/bench/src/command-line.ts', 'tools/bench/src/storage/storage-arguments.ts'],
  'npm run e2e': 'test-e2e/src/cli.ts',
  'node apps/node/dist/main.js': 'docs/reference/options.md',
};

function commands(): Names {
  const { scripts } = JSON.parse(read('package.json')) as { readonly scripts: object };
  const found: Record<string, string> = { 'npm run': Object.keys(scripts).join(' ') };
  for (const [command, paths] of Object.entries(usages)) {
    const text = [paths].flat().map(read).join('\n');
    found[command] = (text.match(/--[a-z][a-z-]*|\bKV_[A-Z_]+/g) ?? []).join(' ');
  }
  return found;
}

function routes(): Names {
  const found: Record<string, string> = {};
  for (const path of listFiles().filter((name) => /^apps\/node\/src\/fronts\/http\/.*-routes?\.ts$/.test(name))) {
    const text = read(path);
    for (const [, method = '', literal, name] of text.matchAll(/app\.([a-z]+)\(\s*(?:'([^']+)'|(\w+))/g)) {
      const route = literal ?? new RegExp(`const ${name} = '([^']+)'`).exec(text)?.[1];
      found[method.toUpperCase()] = `${found[method.toUpperCase()] ?? ''} ${route}`;
    }
  }
  return found;
}

/** The sections of the list, by what stands in their brackets. */
function released(release: string): Map<string, Names> {
  const sections = new Map<string, Record<string, string>>();
  let names: Record<string, string> = {};
  for (const line of read(`tools/workspace/released/names-${release}.txt`).split('\n')) {
    const title = /^\[(.+)\]$/.exec(line)?.[1];
    const [, name, words] = /^(\w[^:]*): (.+)$/.exec(line) ?? [];
    if (title !== undefined) sections.set(title, (names = {}));
    else if (name !== undefined && words !== undefined) names[name] = words;
  }
  return sections;
}

function missing(before: Names, now: Names | undefined): string[] {
  return Object.entries(before).flatMap(([name, words]) => {
    const known = new Set(now?.[name]?.split(' '));
    const gone = words.split(' ').filter((word) => !known.has(word));
    return gone.length === 0 ? [] : [`${name}: ${gone.join(' ')}`];
  });
}

describe('a program written for an earlier release', () => {
  const packages = new PublishedPackages(root, read('tools/workspace/released/program-0.1.0.txt'));
  const now = new Map(Object.entries({ commands: commands(), HTTP: routes(), ...packages.exportedNames() }));

  describe.each(releases)('%s', (release) => {
    // apps/cli checks the section `kv` against its table of commands.
    it.each([...released(release)].filter(([title]) => title !== 'kv'))(
      'finds all that it knows of %s',
      (title, names) => {
        expect(missing(names, now.get(title))).toEqual([]);
      },
    );
  });

  it('need not add a member to the objects that it builds', () => {
    const lists = releases.map(released);
    const gained = Object.entries(packages.requiredMembers()).flatMap(([entry, types]) => {
      // A later list has a line only for what has changed.
      const last: Names = Object.fromEntries(lists.flatMap((list) => Object.entries(list.get(entry) ?? {})));
      const built = Object.entries(types).filter(
        ([name, words]) => words !== '' && name in last && !madeByPackages.includes(name),
      );
      return missing(Object.fromEntries(built), last);
    });
    expect(gained).toEqual([]);
  });

  it('compiles', () => {
    expect(packages.complaints()).toEqual([]);
  });

  it('would be told what is missing', () => {
    expect(missing({ Exchange: 'value start stop', Tree: 'type' }, { Exchange: 'value start' })).toEqual([
      'Exchange: stop',
      'Tree: type',
    ]);
  });
});
