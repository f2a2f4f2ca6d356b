/**
 * Conditional requests (RFC 9110 §13): `If-Match` and `If-None-Match`, for reads, and for writes as compare-and-set.
 * Conditions on dates are ignored, as the RFC requires for resources without a modification date.
 */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { ChangeRequest } from '@kv/cluster-node';
import { parseVersion, QuorumError, type Version } from '@kv/quorum';
import { needsStrongKeyspace } from '@kv/wire/internal';
import { Problem } from '../../../base/problem-details.ts';
import { etag } from './key-answers.ts';

export type ChangeCondition = NonNullable<ChangeRequest['condition']>;

/**
 * Entity tags without their `W/`. A proxy that compresses marks a tag as weak, but the tag still names one version. So `If-Match` ignores
 * the mark too, unlike in the RFC. `*` matches any value.
 */
type Tags = '*' | readonly string[];

/** Tests the `ETag` of a key's value, which is undefined if the key has no value. */
type Test = (current: string | undefined) => boolean;

/**
 * True if the client has this value already, so the answer is 304.
 * @param current the `ETag` of the answer. Without one, conditions are ignored
 * @throws Problem CONDITION_FAILED, INVALID_CONDITION
 */
export function isKnownToClient({ headers }: IncomingMessage, current: string | undefined): boolean {
  if (current === undefined) return false;
  const matches = matchTest(headers);
  if (matches !== undefined && !matches(current)) {
    throw new Problem('CONDITION_FAILED', `the key has the version ${current}`, { headers: { etag: current } });
  }
  const text = headers['if-none-match'];
  const known = text === undefined ? undefined : readTags(text);
  return known !== undefined && names(known, current);
}

/** @throws Problem INVALID_CONDITION if a header is neither `*` nor a list of entity tags */
export function readCondition({ headers }: IncomingMessage): ChangeCondition {
  const [matches, differs] = [matchTest(headers), noneMatchTest(headers)];
  if (matches === undefined && differs === undefined) return { type: 'none' };
  const version = differs === undefined ? onlyVersion(headers['if-match']) : undefined;
  if (version !== undefined) return { type: 'version', version };
  const holds: Test = (current) => (matches?.(current) ?? true) && (differs?.(current) ?? true);
  return { type: 'test', holds: (current) => holds(current && etag(current)) };
}

/** Rejects conditions, which a write to an eventual keyspace cannot have. @throws Problem NOT_SUPPORTED */
export function refuseCondition({ headers }: IncomingMessage, keyspace: string): void {
  const name = ['if-match', 'if-none-match'].find((header) => headers[header] !== undefined);
  if (name === undefined) return;
  const why = needsStrongKeyspace('compare-and-set', keyspace);
  throw new Problem('NOT_SUPPORTED', `the header ${name} is not supported here: ${why}`);
}

/** Checks `If-Match` for a resource without an `ETag`, such as a keyspace. @throws Problem CONDITION_FAILED if it names a tag */
export function refuseTags({ headers }: IncomingMessage): void {
  const text = headers['if-match'];
  if (text === undefined || text.trim() === '*') return;
  throw new Problem(
    'CONDITION_FAILED',
    'If-Match names an ETag, but the target of this request has no ETag; nothing was changed',
  );
}

function matchTest({ 'if-match': text }: IncomingHttpHeaders): Test | undefined {
  if (text === undefined) return undefined;
  const tags = readTags(text) ?? refuse('If-Match', text);
  return (current) => current !== undefined && names(tags, current);
}

function noneMatchTest({ 'if-none-match': text }: IncomingHttpHeaders): Test | undefined {
  if (text === undefined) return undefined;
  const tags = readTags(text) ?? refuse('If-None-Match', text);
  return (current) => current === undefined || !names(tags, current);
}

function names(tags: Tags, current: string): boolean {
  return tags === '*' || tags.includes(current);
}

/** Returns undefined if the text is neither `*` nor a list of tags. */
function readTags(text: string): Tags | undefined {
  if (text.trim() === '*') return '*';
  const tags = text.match(tag);
  return tags !== null && /^[\s,]*$/.test(text.replaceAll(tag, ''))
    ? tags.map((one) => one.replace(/^W\//, ''))
    : undefined;
}

const tag = /(?:W\/)?"[^"]*"/g;

/** Returns the version if the header has exactly one tag and the tag is a version. Such a condition is the cheapest to check. */
function onlyVersion(text: string | undefined): Version | undefined {
  const only = /^\s*(?:W\/)?"([^",]*)"\s*$/.exec(text ?? '')?.[1];
  try {
    return only === undefined ? undefined : parseVersion(only);
  } catch (error) {
    if (error instanceof QuorumError) return undefined;
    throw error;
  }
}

function refuse(name: string, text: string): never {
  const needed = 'must be * or a list of entity tags, each in quotes as in the ETag header';
  throw new Problem('INVALID_CONDITION', `${name} ${needed}, got ${JSON.stringify(text.slice(0, 80))}`);
}
