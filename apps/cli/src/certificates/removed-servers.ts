import { warn } from '../terminal/say.ts';

/** Nodes have no list of revoked certificates, so an operator who removes a stolen server must do more. */
export function warnOfValidCertificate(server: string, kv: string): void {
  warn(
    [
      `the certificate of ${server} stays valid until it expires, and allows everything: let nobody else get its disk or its invitation`,
      `if the server was stolen, renew the authority as the manual says under "Renew certificates": begin with ${kv} init --topology kv-cluster/cluster.json --out kv-cluster-2`,
    ].join('\n'),
  );
}
