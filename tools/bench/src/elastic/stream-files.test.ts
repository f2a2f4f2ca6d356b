import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { streamFiles } from './stream-files.ts';

it('the bare program copies every byte of every file', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'bench-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const contents = { small: 'abc', large: '0123456'.repeat(400_000), last: 'z' };
  const paths = Object.entries({ ...contents, empty: '' }).map(([name, text]) => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  });
  const streamed = await streamFiles(paths, join(folder, 'to'), new AbortController().signal);
  expect(streamed.bytes).toBe(2_800_004);
  expect(streamed.processorSeconds).toBeGreaterThan(0);
  for (const [name, text] of Object.entries(contents))
    expect(readFileSync(join(folder, 'to', name), 'utf8')).toBe(text);
});
