import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { quotedTitles, relativeLinks } from './markdown-links.ts';
import { listFiles, root } from './repository.ts';

const files = listFiles().filter((path) => existsSync(join(root, path)));

const maxLines = 600;

function read(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

describe('source files', () => {
  const sources = files.filter((path) => /\.(tsx?|mts|mjs|js)$/.test(path));

  it('are found', () => {
    expect(sources.length).toBeGreaterThan(100);
  });

  it('are short enough to be read in one go', () => {
    const tooLong = sources
      .map((path) => ({ path, lines: read(path).split('\n').length - 1 }))
      .filter(({ lines }) => lines > maxLines);
    expect(tooLong).toEqual([]);
  });

  it('are named in kebab-case', () => {
    const pattern = /^(\.?[a-z0-9-]+\/)*[a-z0-9-]+(\.[a-z0-9-]+)*\.(tsx?|mts|mjs|js)$/;
    expect(sources.filter((path) => !pattern.test(path))).toEqual([]);
  });

  // CI runs a test without the tag `thorough` only in plain `npm test`, so it would never run the other variant.
  it('select long tests by their tag, and not by reading its variable', () => {
    const readers = sources.filter((path) => /env\W+KV_THOROUGH/.test(read(path)));
    expect(readers).toEqual(['tools/workspace/commands/run-tests.mjs', 'vitest.config.base.mts']);
  });

  it('carry no unfinished business', () => {
    const marks = new RegExp(
      ['TO', 'FIX', 'XX'].map((start, index) => `\\b${start}${['DO', 'ME', 'X'][index]}\\b`).join('|'),
    );
    expect(sources.filter((path) => marks.test(read(path)))).toEqual([]);
  });
});

describe('the documentation', () => {
  const documents = files.filter((path) => path.endsWith('.md'));

  it.each(documents)('has no comments beside commands, which zsh takes for arguments: %s', (document) => {
    const blocks = [...read(document).matchAll(/^ *```sh\n([^]*?)^ *```$/gm)].map(([, block = '']) => block);
    expect(blocks.filter((block) => /(^|\s)#\s/.test(block))).toEqual([]);
  });

  // test-e2e/src/packages/packages.test.ts runs the first example of each README from the installed tarball.
  it.each(['hash-ring', 'lsm-storage', 'quorum'])('of @kv/%s begins with an example of at most ten lines', (name) => {
    const [, introduction = '', code = ''] =
      /^([^]*?)^```(?:ts|js)\n([^]*?)^```$/m.exec(read(`packages/${name}/README.md`)) ?? [];
    expect(code).toContain('// → ');
    expect(code.trimEnd().split('\n').length).toBeLessThanOrEqual(10);
    expect(introduction.split('\n').length).toBeLessThanOrEqual(12);
  });

  it.each(documents)('has links that lead somewhere: %s', (document) => {
    const broken = relativeLinks(read(document)).filter(({ path, anchor }) => {
      const target = path === '' ? document : join(dirname(document), path);
      if (!existsSync(resolve(root, target))) return true;
      return anchor !== '' && target.endsWith('.md') && !headingAnchors(read(target)).includes(anchor);
    });
    expect(broken).toEqual([]);
  });

  it('quotes only titles that the linked tests have', () => {
    const quotes = documents.flatMap((document) =>
      quotedTitles(read(document)).map((quote) => ({ document, ...quote })),
    );
    const outdated = quotes.flatMap(({ document, quoted, path }) => {
      const test = join(dirname(document), path);
      if (existsSync(join(root, test)) && testTitles(read(test)).some((title) => title.includes(quoted))) return [];
      return [`${document} quotes "${quoted}", but no title in ${test} contains that. Quote the present title.`];
    });
    expect(quotes).not.toEqual([]);
    expect(outdated).toEqual([]);
  });
});

/** The titles of tests and their groups. With `each`, the title is the argument of a second call. */
function testTitles(source: string): string[] {
  const calls = source.matchAll(/(?:\b(?:describe|it|test)(?:\.\w+)*|\))\(\s*(['"`])((?:\\.|(?!\1).)*)\1/g);
  return [...calls].map(([, , title = '']) => title);
}

/** Anchors as GitHub makes them of headings. */
function headingAnchors(markdown: string): string[] {
  return [...markdown.matchAll(/^#+ +(.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s-]/gu, '')
      .trim()
      .replace(/\s/g, '-'),
  );
}
