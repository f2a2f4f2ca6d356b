/** Certificates of a test cluster, in files as a node reads them. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Holder } from '../security/certificate-holder.ts';
import { certify, createAuthority, type Credential, type Validity } from '../security/certificates.ts';
import type { CredentialFiles } from '../security/credentials.ts';

export const clusterId = '11111111-1111-4111-8111-111111111111';

/** The TLS options of a client. */
export interface ClientTls {
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
}

export class TestCertificates {
  readonly authority: Credential;

  private constructor(authority: Credential) {
    this.authority = authority;
  }

  static async create(): Promise<TestCertificates> {
    return new TestCertificates(await createAuthority(clusterId));
  }

  member(id: string, validity?: Validity): Promise<Credential> {
    return certify(this.authority, { type: 'member', clusterId, id }, [], validity);
  }

  async client(holder: Holder = { type: 'client', clusterId, name: 'admin' }, validity?: Validity): Promise<ClientTls> {
    return this.shownBy(await certify(this.authority, holder, [], validity));
  }

  /** Returns the options of a client that trusts this authority, whichever one signed its own certificate. */
  shownBy({ certificate, key }: Credential): ClientTls {
    return { ca: this.authority.certificate, cert: certificate, key };
  }

  write(folder: string, { certificate, key }: Credential, ca = this.authority.certificate): CredentialFiles {
    mkdirSync(folder, { recursive: true });
    const files = { certificate: join(folder, 'node.pem'), key: join(folder, 'node.key'), ca: join(folder, 'ca.pem') };
    writeFileSync(files.certificate, certificate);
    writeFileSync(files.key, key, { mode: 0o600 });
    writeFileSync(files.ca, ca);
    return files;
  }
}
