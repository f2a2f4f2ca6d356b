/** The TLS options of a client. Each is the content of a PEM file, which the caller reads. */
import { KvError } from '../values/errors.ts';
import { checkOptions, optionNames, wrongType } from '../values/option-names.ts';

export interface TlsOptions {
  /** The certificates of the CAs to trust for the nodes' certificates. They replace the CAs that this system trusts. */
  readonly ca?: string | Uint8Array | undefined;
  /** The client's certificate, for mutual TLS. */
  readonly certificate?: string | Uint8Array | undefined;
  /** The private key of the certificate. */
  readonly key?: string | Uint8Array | undefined;
}

/**
 * Returns the function that each new connection calls for its options, or undefined without TLS.
 * @throws KvError INVALID_TARGET, INVALID_OPTION, now or from the returned function
 */
export function readTls(tls: boolean | TlsOptions | (() => TlsOptions)): (() => TlsOptions) | undefined {
  if (tls === false) return undefined;
  if (tls === true) return () => ({});
  const read = (): TlsOptions => checked(typeof tls === 'function' ? tls() : tls);
  const first = read();
  return typeof tls === 'function' ? read : () => first;
}

function checked(tls: TlsOptions): TlsOptions {
  checkOptions(tls, optionNames.tls);
  const read: { -readonly [Name in keyof TlsOptions]: string } = {};
  for (const name of ['ca', 'certificate', 'key'] as const) {
    const given = tls[name];
    if (given === undefined) continue;
    const text = typeof given === 'string' ? given : asciiText(given, `tls.${name}`);
    if (!text.includes('-----BEGIN ')) throw new KvError('INVALID_TARGET', `tls.${name} ${notPem(name, text)}`);
    read[name] = text;
  }
  if ((tls.certificate === undefined) === (tls.key === undefined)) return read;
  const [there, missing] = tls.key === undefined ? ['certificate', 'key'] : ['key', 'certificate'];
  throw new KvError('INVALID_TARGET', `tls.${there} needs tls.${missing} as well`);
}

function notPem(name: string, text: string): string {
  const file = `pass readFileSync('${name}.pem')`;
  if (text.includes('\0')) return `is UTF-16 that was read as UTF-8: ${file}, without an encoding`;
  return `must be the content of a PEM file, not its name: ${file}`;
}

/**
 * Decodes a file of certificates or a token, by its byte order mark or as UTF-8. Invalid bytes are tolerated, because only the file's
 * comments can contain characters outside ASCII.
 * @param whose names the file in the error message
 * @throws KvError INVALID_TARGET
 */
export function asciiText(bytes: Uint8Array, whose: string): string {
  if (!ArrayBuffer.isView(bytes)) throw wrongType(`${whose} must be text or bytes`, bytes, 'INVALID_TARGET');
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  if (!text.includes('\0')) return text;
  const cause = 'they are UTF-32, or UTF-16 without a byte order mark: save them as UTF-8';
  throw new KvError('INVALID_TARGET', `the bytes of ${whose} cannot be read: ${cause}`);
}
