/** `npm run e2e -- sample`. */
import { parseArgs } from 'node:util';
import { writeBackupSample } from './write-backup-sample.ts';
import { writeSample } from './write-sample.ts';

export async function sampleCommand(args: readonly string[]): Promise<number> {
  const options = { program: { type: 'string' }, backup: { type: 'string' }, to: { type: 'string' } } as const;
  const { program, backup, to } = parseArgs({ args: [...args], options }).values;
  if (program === undefined || to === undefined) {
    console.error(
      'usage: npm run e2e -- sample --program <apps/node/dist/main.js of a release> [--backup <its dist/cli/kv.js>] --to <new folder>',
    );
    return 2;
  }
  if (backup !== undefined) {
    const names = Object.keys(await writeBackupSample(program, backup, to));
    console.log(`${to} holds the backups ${names.join(' and ')}, and the answers that each must restore`);
    return 0;
  }
  const answers = await writeSample(program, to);
  console.log(`${to} holds what three members stored, and their ${answers.length} answers`);
  return 0;
}
