import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { listFiles, root } from './repository.ts';

const read = (path: string) => readFileSync(join(root, path), 'utf8');

const levelOfHeading: Record<string, string> = { Errors: 'error', Warnings: 'warn', Information: 'info' };

/** The events of the calls that compute the name of their event, by the text of this argument. */
const computedEvents: Record<string, string[]> = {
  'effect.type': [
    'warn member-down',
    ...['joined', 'alive', 'restarted', 'suspected'].map((is) => `info member-${is}`),
  ],
  '`${kind}-expires`': ['warn token-expires', 'warn client-certificate-expires'],
  // These calls only pass on the event of another call.
  '`${event}-ended`': [],
  event: [],
  more: [],
};

/** Returns `level name` for each event. Pino takes the fields before the name, and `RecurringFaults` reports warnings. */
function eventsIn(source: string): string[] {
  const calls = source.matchAll(
    /(?:log(?:ger)?\??(?:\.(info|warn|error)|\[.*\])|faults\.report)\(\s*(?:\{.*\}, )?([^,)]+)/gi,
  );
  return [...calls].flatMap(([, level = 'warn', argument = '']) => {
    const names = [...argument.matchAll(/'(.+?)'/g)].map(([, name]) => `${level} ${name}`);
    return names.length > 0 ? names : (computedEvents[argument] ?? [`add ${argument} to computedEvents`]);
  });
}

function documentedEvents(): string[] {
  const [, ...sections] = read('docs/reference/log.md').split(/^## /m);
  return sections.flatMap((section) => {
    const level = levelOfHeading[section.slice(0, section.indexOf(' '))];
    const firstColumn = (section.match(/^\| `[^|]+/gm) ?? []).join();
    return [...firstColumn.matchAll(/`(.+?)`/g)].map(([, name]) => `${level} ${name}`);
  });
}

it('docs/reference/log.md lists each event that a node logs once, under its level', () => {
  const sources = listFiles()
    .filter((path) => /^(apps\/node|packages\/cluster-node)\/src\/.*\.ts$/.test(path))
    .filter((path) => !/\.test\.ts$|\/testing\//.test(path) && existsSync(join(root, path)));
  const logged = new Set(sources.flatMap((path) => eventsIn(read(path))));
  expect(logged).toContain('info ready');
  expect(documentedEvents().sort()).toEqual([...logged].sort());
});
