/** The receipt of a request as the `KV-Receipt` header: JSON on one line, replicas by name and id. */
import { formatVersion, type Receipt, type ReplicaAnswer } from '@kv/quorum';

type NameOf = (id: string) => string;

/** Concatenates strings, because building objects for `JSON.stringify` would cost more than reading a key from memory. */
export function receiptHeader({ mode, epoch, needed, got, replicas, repairs }: Receipt, nameOf: NameOf): string {
  let answers = '';
  for (const answer of replicas) answers += `${answers === '' ? '' : ','}${replicaText(answer, nameOf)}`;
  return (
    `{"mode":"${mode}","epoch":${epoch},"needed":${needed},"got":${got},"replicas":[${answers}],"repairs":` +
    `{"sent":${repairs.sent},"acknowledged":${repairs.acknowledged},"needed":${repairs.needed},"held":${repairs.held}}}`
  );
}

/** Returns the JSON fields that add a receipt to a problem. `receipt` has the same content as the header. */
export function receiptMembers(receipt: Receipt, nameOf: NameOf): Record<string, unknown> {
  return { needed: receipt.needed, got: receipt.got, receipt: JSON.parse(receiptHeader(receipt, nameOf)) };
}

/** Returns JSON that is valid in a header: ASCII on one line. */
export function headerJson(value: object | string): string {
  return JSON.stringify(value).replaceAll(/[^ -~]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

function replicaText(
  { replica, role, hintFor, answer, version, latencyMs, reason }: ReplicaAnswer,
  nameOf: NameOf,
): string {
  let text = `{"name":${quote(nameOf(replica))},"id":${quote(replica)},"role":"${role}"`;
  if (hintFor !== undefined) text += `,"hintFor":${quote(nameOf(hintFor))}`;
  text += `,"answer":"${answer}"`;
  if (version !== undefined) text += `,"version":"${formatVersion(version)}"`;
  if (latencyMs !== undefined) text += `,"latencyMs":${Math.round(latencyMs * 1000) / 1000}`;
  if (reason !== undefined) text += `,"reason":${quote(reason)}`;
  return `${text}}`;
}

function quote(text: string): string {
  return /[^\w.-]/.test(text) ? headerJson(text) : `"${text}"`;
}
