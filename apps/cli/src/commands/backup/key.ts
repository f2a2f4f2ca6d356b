/** `kv backup key`: makes a pair of keys for encrypted backups. The file has the format of `age-keygen`. */
import { writeFile } from 'node:fs/promises';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import type { Invocation, Report } from '../../command-line/command.ts';
import { CommandError, usageError } from '../../terminal/command-error.ts';

export async function run({ options: { to }, usage, kv }: Invocation<{ readonly to?: string }>): Promise<Report> {
  if (!to) throw usageError(`--to must name a file for the private key: write ${usage}`);
  const privateKey = await generateX25519Identity();
  const publicKey = await identityToRecipient(privateKey);
  await writeFile(to, `# public key: ${publicKey}\n${privateKey}\n`, { flag: 'wx', mode: 0o600, flush: true }).catch(
    ({ code, message }: NodeJS.ErrnoException) => {
      throw new CommandError(code === 'EEXIST' ? `${to} exists already, and is never replaced` : message, code);
    },
  );
  const lines = [
    `${to} has the private key. Keep a copy apart from the servers and the backups: nothing can be restored without it`,
    `to encrypt a backup: ${kv} backup --to backups --encrypt-to ${publicKey}`,
  ];
  return { text: lines.join('\n'), json: { publicKey, keyFile: to } };
}
