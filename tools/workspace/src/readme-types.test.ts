import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { sourcesOfKv } from './readme-tests.ts';
import { listFiles, root } from './repository.ts';
import { typeErrors } from './type-errors.ts';

const options = {
  strict: true,
  module: 'nodenext',
  moduleDetection: 'force',
  target: 'es2023',
  lib: ['es2023', 'esnext.disposable'],
  types: ['node'],
  skipLibCheck: true,
};

function importSources(code: string): string {
  return code.replace(/(?<=from ')[^']+/g, (name) => sourcesOfKv.get(name) ?? name);
}

/** The blocks of the documents that are labelled `ts`, each as a file that is named after its document. */
function examples(): Map<string, string> {
  const documents = listFiles().filter((path) => path.endsWith('.md'));
  return new Map(
    documents.flatMap((document) => {
      const blocks = [...readFileSync(join(root, document), 'utf8').matchAll(/^```ts\n([\s\S]*?)^```$/gm)];
      return blocks.map(
        ([, code = ''], index) => [`${document}-example-${index + 1}.ts`, importSources(code)] as const,
      );
    }),
  );
}

it('the examples of the documents that are labelled ts compile under strict', () => {
  const files = examples();
  expect(files.size).toBeGreaterThan(10);
  files.set('wrong.ts', 'export const twice = (value) => value * 2;\n');
  expect(typeErrors(files, options)).toEqual([expect.stringMatching(/^wrong.ts\(1,.* 'value' implicitly has/)]);
});
