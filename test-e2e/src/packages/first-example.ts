/** Runs the first example in the README of an installed package. */
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

/**
 * @param connection of a running cluster, which stands for that of `npm start`
 * @returns the lines that the example prints, and those that its `// →` comments announce
 */
export async function runFirstExample(
  project: string,
  name: string,
  connection: string,
): Promise<{ printed: string[]; announced: string[] }> {
  const readme = await readFile(join(project, 'node_modules', name, 'README.md'), 'utf8');
  const [, language, code] = /^```(ts|js)\n([\s\S]*?)^```$/m.exec(readme) ?? [];
  if (code === undefined) throw new Error(`the README of ${name} has no example`);
  const file = `example.m${language}`;
  const program = code.replace(/'kv:\/\/[^']*'/g, `'${connection}'`).replaceAll("'/tmp/", "'./");
  await writeFile(join(project, file), program);
  const options = { cwd: project, env: { TMPDIR: project } };
  const { stdout } = await promisify(execFile)(process.execPath, [file], options);
  return {
    printed: stdout.split('\n').slice(0, -1),
    announced: [...code.matchAll(/\/\/ → (.*)$/gm)].map(([, text = '']) => text.trim()),
  };
}
