import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';
import { sourcesOfKv } from './readme-tests.ts';
import { listFiles, root } from './repository.ts';

const options: ts.CompilerOptions = {
  strict: true,
  noEmit: true,
  module: ts.ModuleKind.NodeNext,
  moduleDetection: ts.ModuleDetectionKind.Force,
  target: ts.ScriptTarget.ES2023,
  lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
  types: ['node'],
  skipLibCheck: true,
};

function importSources(code: string): string {
  return code.replace(/(?<=from ')[^']+/g, (name) => sourcesOfKv.get(name) ?? name);
}

/** The blocks of the documents that are labelled `ts`, each as a file beside its document. */
function examples(): Map<string, string> {
  const documents = listFiles().filter((path) => path.endsWith('.md'));
  return new Map(
    documents.flatMap((document) => {
      const blocks = [...readFileSync(join(root, document), 'utf8').matchAll(/^```ts\n([\s\S]*?)^```$/gm)];
      return blocks.map(
        ([, code = ''], index) => [join(root, `${document}-example-${index + 1}.ts`), importSources(code)] as const,
      );
    }),
  );
}

function complaintsAbout(files: ReadonlyMap<string, string>): string[] {
  const host = ts.createCompilerHost(options);
  const disk = { ...host };
  host.fileExists = (path) => files.has(path) || disk.fileExists(path);
  host.readFile = (path) => files.get(path) ?? disk.readFile(path);
  host.getSourceFile = (path, languageVersion) => {
    const text = files.get(path);
    return text === undefined
      ? disk.getSourceFile(path, languageVersion)
      : ts.createSourceFile(path, text, languageVersion);
  };
  const program = ts.createProgram([...files.keys()], options, host);
  return ts.getPreEmitDiagnostics(program).map(({ file, start = 0, messageText }) => {
    const line = file === undefined ? 0 : file.getLineAndCharacterOfPosition(start).line + 1;
    return `${file?.fileName.replace(root, '')}:${line} ${ts.flattenDiagnosticMessageText(messageText, ' ')}`;
  });
}

it('the examples of the documents that are labelled ts compile under strict', { timeout: 120_000 }, () => {
  const files = examples();
  expect(files.size).toBeGreaterThan(10);
  files.set(join(root, 'wrong.ts'), 'export const twice = (value) => value * 2;\n');
  expect(complaintsAbout(files)).toEqual([expect.stringContaining("wrong.ts:1 Parameter 'value' implicitly has")]);
});
