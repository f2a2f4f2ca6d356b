import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

async function startMember(id: string, ...seeds: string[]) {
  const directory = mkdtempSync(join(tmpdir(), 'kv-gossip-'));
  const program = join(import.meta.dirname, '../dist/gossip.js');
  const child = spawn(process.execPath, [program, id, '0', ...seeds], { env: { TMPDIR: directory } });
  onTestFinished(() => {
    child.kill();
    rmSync(directory, { recursive: true });
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => (output += String(part)));
  const printed = (text: string) => expect.poll(() => output).toContain(text);
  await printed('listens on port');
  return { id, child, printed, port: /port (\d+)/.exec(output)![1]! };
}

it('three processes find each other over UDP, and detect that the seed has died', { tags: 'thorough' }, async () => {
  const seed = await startMember('a');
  const others = await Promise.all(['b', 'c'].map((id) => startMember(id, seed.port)));
  const all = [seed, ...others];
  for (const member of all) {
    for (const { id } of all) if (id !== member.id) await member.printed(`member-joined ${id}`);
  }
  seed.child.kill('SIGKILL');
  for (const member of others) await member.printed('member-down a');
});
