/** The keys that share a quorum have receipts that differ only in the version. */
import type { Receipt, Version } from '@kv/quorum';

/** @param receipt the receipt of another key, whose owners all hold one version */
export function receiptWith(receipt: Receipt, version: Version): Receipt {
  const replicas = receipt.replicas.map((answer) => (answer.version === undefined ? answer : { ...answer, version }));
  return { ...receipt, replicas };
}
