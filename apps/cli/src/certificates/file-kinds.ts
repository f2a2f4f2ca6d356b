/** The kinds of files that the directories of `kv init` and `kv join` share. */
import type { FileKind } from './write-whole.ts';

/** The text of a `.gitignore` that makes git ignore the whole folder. */
export const ignoreEverything = '*\n';

export const gitIgnore: FileKind = { name: 'the .gitignore that kv writes', matches: (text) => text.trim() === '*' };

export function hasCertificate(text: string): boolean {
  return text.includes('-----BEGIN CERTIFICATE-----');
}

/** The size of each key that these commands write: P-256 in PKCS #8, as PEM. */
export const keyBytes = 241;

/** @param isOurs a key does not name its holder, so the files beside it must tell whose it is */
export function privateKey(holder: string, isOurs: boolean): FileKind {
  const matches = (text: string): boolean => isOurs && /-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text);
  return {
    name: `the key of ${holder}`,
    isSecret: true,
    matches,
    matchesSize: (bytes) => isOurs && bytes === keyBytes,
  };
}
