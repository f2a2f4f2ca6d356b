/**
 * The file that ties a data directory to one member of one cluster. It is a persistent format that people can read too:
 * one JSON object and a newline. See docs/formats/identity.md.
 */
import { malformed, WireError } from '../bytes/errors.ts';
import { uuidToBytes } from '../ids/uuid.ts';

export interface Identity {
  readonly clusterId: string;
  readonly nodeId: string;
  /** Raised and made durable at every start, before the first message to a peer; an integer in [0, 2^53). */
  readonly generation: number;
  /** The version of the file; absent for 1. With 2, the directory may have formats that release 0.5.0 cannot read. */
  readonly version?: number;
}

/** The founding id of a cluster that has no random one: it was made with `--create`, or by release 0.2.0 or earlier. */
export const defaultFounding = '00000000-0000-0000-0000-000000000000';

const format = 'kv-identity';
const latestVersion = 2;

/** @throws WireError MALFORMED naming the field */
export function encodeIdentity({ clusterId, nodeId, generation, version = 1 }: Identity): string {
  checkVersion(version);
  const identity = checkedIdentity({ clusterId, nodeId, generation });
  return `${JSON.stringify({ format, version, ...identity })}\n`;
}

/** @throws WireError UNSUPPORTED_VERSION for a file of a later version, MALFORMED naming the field */
export function decodeIdentity(text: string): Identity {
  const file = parseObject(text);
  if (file['format'] !== format) throw wrong('format', JSON.stringify(format), file['format']);
  const { version } = file;
  checkVersion(version);
  return { ...checkedIdentity(file), ...(version > 1 && { version }) };
}

function checkVersion(version: unknown): asserts version is number {
  if (!isCount(version) || version < 1) throw wrong('version', 'a version number', version);
  if (version <= latestVersion) return;
  const found = `needed an identity file up to version ${latestVersion}, got ${version}`;
  throw new WireError('UNSUPPORTED_VERSION', `${found}: a later release has upgraded this directory`);
}

function checkedIdentity(fields: Readonly<Record<string, unknown>>): Identity {
  const { clusterId, nodeId, generation } = fields;
  if (!isUuid(clusterId)) throw wrong('clusterId', 'a UUID in lowercase', clusterId);
  if (!isUuid(nodeId)) throw wrong('nodeId', 'a UUID in lowercase', nodeId);
  if (!isCount(generation)) throw wrong('generation', 'an integer from 0 to 2^53 - 1', generation);
  return { clusterId, nodeId, generation };
}

function parseObject(text: string): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw malformed(`needed an identity file, got ${text.length} characters that are not JSON`, cause);
  }
  if (typeof value === 'object' && value !== null) return value as Readonly<Record<string, unknown>>;
  throw malformed('needed an identity file, got JSON that is not an object');
}

function isUuid(value: unknown): value is string {
  if (typeof value !== 'string') return false;
  try {
    return uuidToBytes(value).length > 0;
  } catch {
    return false;
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function wrong(field: string, needed: string, got: unknown): WireError {
  return new WireError('MALFORMED', `needed ${needed}, got ${JSON.stringify(got)}`, { path: field });
}
