/** No command replaces a file of another kind, or writes other files before it refuses. */
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { certificate, init, invite, join as kvJoin } from '../testing/commands.ts';

const top = mkdtempSync(join(tmpdir(), 'kv-foreign-'));
const [ours, theirs] = [join(top, 'ours'), join(top, 'theirs')];
beforeAll(async () => {
  for (const out of [theirs, ours]) await init(['10.0.0.1', '--out', out]);
  writeFileSync(join(theirs, 'age.key'), 'AGE-SECRET-KEY-1EXAMPLE\n');
  writeFileSync(join(theirs, 'node.yaml'), 'data: /var/lib/kv\n');
  writeFileSync(join(theirs, 'topology.json'), '{"clusterId":"another"}');
});
afterAll(() => rmSync(top, { recursive: true }));

const commands = {
  init: (folder: string) => init(['10.0.0.1', '--out', folder]),
  join: (folder: string) => kvJoin([join(ours, 'node-1.invitation'), '--only-write', '--data', folder]),
  certificate: (folder: string) => certificate(['backup', '--ca', folder]),
  invite: (folder: string) => invite(['--new', 'new.example', '--ca', folder]),
};

function contentOf(folder: string): string[][] {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.map(({ parentPath, name }) => [name, readFileSync(join(parentPath, name), 'utf8')]);
}

it.each<[keyof typeof commands, string, string]>([
  ['init', 'ca.pem', 'ca.pem'],
  ['init', 'admin.key', 'ca.key'],
  ['init', 'node-1.invitation', 'age.key'],
  ['join', 'node.yaml', 'node.yaml'],
  ['join', 'topology.json', 'topology.json'],
  ['join', 'security/.gitignore', 'node.yaml'],
  ['join', 'security/ca.pem', 'ca.key'],
  ['join', 'security/certificate.key', 'ca.key'],
  ['join', 'security/certificate.pem', 'ca.pem'],
  ['join', 'security/certificate.pem', 'age.key'],
  ['certificate', 'backup.key', 'age.key'],
  ['certificate', 'backup.key', 'ca.key'],
  ['certificate', 'backup.pem', 'ca.pem'],
  ['certificate', 'backup.pem', 'admin.pem'],
  ['invite', 'new.invitation', 'age.key'],
])("kv %s leaves %s alone if it is somebody else's %s", async (command, file, foreign) => {
  const folder = mkdtempSync(join(top, 'case-'));
  const makesFolder = command === 'init' || command === 'join';
  if (!makesFolder) cpSync(ours, folder, { recursive: true });
  mkdirSync(dirname(join(folder, file)), { recursive: true });
  cpSync(join(theirs, foreign), join(folder, file));
  const before = contentOf(folder);
  await expect(commands[command](folder)).rejects.toMatchObject({
    code: makesFolder ? 'FOLDER_IN_USE' : 'FILE_IN_USE',
    message: expect.stringContaining(`${join(folder, file)} is not`) as string,
  });
  expect(contentOf(folder)).toEqual(before);
});

it('kv certificate renews its own files, also after an interruption', async () => {
  const key = join(ours, 'ada.key');
  const renew = async (): Promise<string> => {
    await certificate(['ada', '--ca', ours]);
    return readFileSync(key, 'utf8');
  };
  const keys = [await renew(), await renew()];
  rmSync(key);
  expect(new Set([...keys, await renew()]).size).toBe(3);
});

it('kv join writes its own topology again if that is corrupted', async () => {
  const folder = mkdtempSync(join(top, 'case-'));
  const file = join(folder, 'topology.json');
  await commands.join(folder);
  const whole = readFileSync(file, 'utf8');
  for (const corrupted of [whole.slice(0, -10), whole.slice(0, 10), '\0'.repeat(whole.length)]) {
    writeFileSync(file, corrupted);
    await commands.join(folder);
    expect(readFileSync(file, 'utf8')).toBe(whole);
  }
});
