/**
 * Encrypts the files of a backup in the format of age (https://age-encryption.org/v1). Files are encrypted as they arrive from a
 * member, and all checksums of a backup are those of the encrypted files. So a writer can verify, share and remove files
 * without a private key.
 */
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { readFile, rename } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { StorageError } from '@kv/lsm-storage';
import { Decrypter, Encrypter, identityToRecipient } from 'age-encryption';
import { CommandError, usageError } from '../terminal/command-error.ts';
import type { Backup } from './backup-document.ts';

/** X25519 and post-quantum keys. Keys in hardware are left out, because `kv restore` could not use them. */
const publicKeyForm = /^age1(?!tag)[a-z0-9]+$/;

export class Encryption {
  /** Sorted, so that the order of the options does not matter. */
  readonly publicKeys: readonly string[];
  /** Goes into the names of stored files, so that backups share only files that are encrypted for the same keys. */
  readonly tag: string;
  readonly #encrypter = new Encrypter();

  /** @throws CommandError USAGE */
  constructor(publicKeys: readonly string[]) {
    this.publicKeys = [...new Set(publicKeys)].sort();
    this.tag = `age${createHash('sha256').update(this.publicKeys.join()).digest('hex').slice(0, 16)}`;
    for (const key of this.publicKeys) {
      // The message does not repeat the argument, which may be a private key.
      if (!this.#add(key))
        throw usageError('--encrypt-to takes a whole public key (age1…), as kv backup key prints it');
    }
  }

  async *encrypt(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    yield* await this.#encrypter.encrypt(toStream(pieces));
  }

  #add(key: string): boolean {
    try {
      if (publicKeyForm.test(key)) this.#encrypter.addRecipient(key);
      return publicKeyForm.test(key);
    } catch {
      return false;
    }
  }
}

/** The private keys in a file of `kv backup key` or `age-keygen`. */
export class PrivateKeys {
  readonly #path: string;
  readonly #publicKeys: string[] = [];
  readonly #decrypter = new Decrypter();

  private constructor(path: string) {
    this.#path = path;
  }

  /** @throws CommandError WRONG_BACKUP_KEY */
  static async read(path: string): Promise<PrivateKeys> {
    const refuse = (reason: string): CommandError => new CommandError(`${path} ${reason}`, 'WRONG_BACKUP_KEY');
    const text = await readFile(path, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
      if (/AGE-SECRET-KEY/i.test(path)) throw usageError('--key-file takes the name of a file, and not the key itself');
      throw refuse(`cannot be read (${code})`);
    });
    const keys = new PrivateKeys(path);
    for (const [key] of text.matchAll(/AGE-SECRET-KEY-\S+/g)) {
      // The library's message would show the key.
      keys.#publicKeys.push(await identityToRecipient(key).catch(() => Promise.reject(refuse('has a damaged key'))));
      keys.#decrypter.addIdentity(key);
    }
    if (keys.#publicKeys.length === 0) throw refuse('has no private key: such a key begins with AGE-SECRET-KEY-');
    return keys;
  }

  /** Returns a sentence if the backup is encrypted, and none of these keys opens it. */
  whyNotFor({ name, document: { encryptedFor } }: Backup): string | undefined {
    if (encryptedFor?.some((key) => this.#publicKeys.includes(key)) !== false) return undefined;
    return `backup ${name} is encrypted for ${describeKeys(encryptedFor)}, but ${this.#path} has the private key of ${describeKeys(this.#publicKeys)}`;
  }

  /** Replaces the file, or the link to it, by its plain text. @throws StorageError CORRUPTION */
  async decrypt(path: string, stopped: AbortSignal): Promise<void> {
    const decrypter = this.#decrypter;
    const plain = async function* (): AsyncGenerator<Uint8Array, void> {
      try {
        yield* await decrypter.decrypt(toStream(createReadStream(path)));
      } catch (cause) {
        if ((cause as NodeJS.ErrnoException).code === 'EMFILE') throw cause;
        throw new StorageError('CORRUPTION', `${path.split('/').at(-1)} is missing, or cannot be decrypted`, { cause });
      }
    };
    await pipeline(plain, createWriteStream(`${path}.plain`), { signal: stopped });
    await rename(`${path}.plain`, path);
  }
}

/**
 * Returns the keys that a restore needs, or undefined if the backup is not encrypted.
 * @throws CommandError BACKUP_ENCRYPTED, WRONG_BACKUP_KEY
 */
export async function keysToOpen(backup: Backup, keyFile: string | undefined): Promise<PrivateKeys | undefined> {
  const { encryptedFor } = backup.document;
  if (encryptedFor === undefined) return undefined;
  if (keyFile === undefined) {
    const found = `backup ${backup.name} is encrypted for ${describeKeys(encryptedFor)}`;
    throw new CommandError(`${found}: name the file of the private key with --key-file`, 'BACKUP_ENCRYPTED');
  }
  const keys = await PrivateKeys.read(keyFile);
  const reason = keys.whyNotFor(backup);
  if (reason !== undefined) throw new CommandError(reason, 'WRONG_BACKUP_KEY');
  return keys;
}

/** A post-quantum key has about 2,000 characters. */
function describeKeys(keys: readonly string[]): string {
  return keys.map((key) => (key.length > 80 ? `${key.slice(0, 40)}…` : key)).join(', ');
}

function toStream(pieces: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  return Readable.toWeb(Readable.from(pieces, { highWaterMark: 1 })) as ReadableStream<Uint8Array>;
}
