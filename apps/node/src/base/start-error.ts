/** The reasons why a node with a valid configuration cannot start. The messages are for the operator. */

/**
 * - `ADDRESS_REFUSED`: it may not listen there.
 * - `ADDRESS_UNAVAILABLE`: it could not: the port is taken, or the machine has no such address.
 * - `UNKNOWN_MEMBER`: the topology has no member of that name.
 * - `FOLDER_UNAVAILABLE`: a file in its data folder cannot be read.
 * - `TLS_INCOMPLETE`: certificate, key and CA belong together, and not all were given.
 * - `TLS_AND_INSECURE`: a certificate was given, and `--insecure`.
 * - `TLS_FILE_UNREADABLE`: it cannot be read, or is not what it should be.
 * - `CERTIFICATE_MISSING`: the cluster has tokens, and this node would not ask for them.
 * - `KEY_EXPOSED`: every user of the machine can read the private key.
 * - `KEY_MISMATCH`: the private key is that of another certificate.
 * - `CERTIFICATE_EXPIRED`, `CERTIFICATE_NOT_YET_VALID`: the certificate or an authority above it, by the clock of this machine.
 * - `CERTIFICATE_UNTRUSTED`: the CA has not signed it.
 * - `CERTIFICATE_UNFIT`: its usages do not let it be shown to clients and to members.
 * - `CERTIFICATE_OF_ANOTHER`: it is not that of this member.
 * - `CANNOT_JOIN`: the cluster did not take it in.
 * - `ALREADY_FOUNDED`: it is a founder that began on an empty folder, and the cluster is not new.
 */
export type StartErrorCode =
  | 'ADDRESS_REFUSED'
  | 'ADDRESS_UNAVAILABLE'
  | 'UNKNOWN_MEMBER'
  | 'FOLDER_UNAVAILABLE'
  | 'TLS_INCOMPLETE'
  | 'TLS_AND_INSECURE'
  | 'TLS_FILE_UNREADABLE'
  | 'CERTIFICATE_MISSING'
  | 'KEY_EXPOSED'
  | 'KEY_MISMATCH'
  | 'CERTIFICATE_EXPIRED'
  | 'CERTIFICATE_NOT_YET_VALID'
  | 'CERTIFICATE_UNTRUSTED'
  | 'CERTIFICATE_UNFIT'
  | 'CERTIFICATE_OF_ANOTHER'
  | 'CANNOT_JOIN'
  | 'ALREADY_FOUNDED';

export class StartError extends Error {
  override readonly name = 'StartError';
  readonly code: StartErrorCode;

  constructor(code: StartErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}
