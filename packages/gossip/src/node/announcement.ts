/**
 * What a member tells the others about itself: its address, and after a space its metadata as JSON. The gossiper carries
 * this text as the member's address, so both change with one version.
 */
import { isIP } from 'node:net';
import { GossipError, type GossipErrorCode } from '../api/errors.ts';
import { type Endpoint, parseEndpoint } from './addresses.ts';

/** This limit leaves room for the longest IPv6 address within the 255 bytes of a gossiper's address. */
const maxMetadataBytes = 200;

export interface Announcement {
  readonly address: string;
  readonly endpoint: Endpoint;
  readonly metadata: unknown;
}

/** Encodes the metadata as the suffix of the announced address. @throws GossipError with the given code */
export function encodeMetadata(metadata: unknown, code: GossipErrorCode): string {
  if (metadata === undefined) return '';
  const json = toJson(metadata);
  if (json === undefined) throw new GossipError(code, 'metadata must be serializable as JSON');
  const bytes = Buffer.byteLength(json);
  if (bytes > maxMetadataBytes) {
    throw new GossipError(code, `metadata must have at most ${maxMetadataBytes} bytes as JSON, got ${bytes}`);
  }
  return ` ${json}`;
}

/** Returns undefined unless the text is an IP address with a port, optionally followed by well-formed metadata. */
export function parseAnnouncement(text: string): Announcement | undefined {
  const space = text.indexOf(' ');
  const address = space < 0 ? text : text.slice(0, space);
  const endpoint = parseEndpoint(address);
  if (endpoint === undefined || isIP(endpoint.host) === 0) return undefined;
  try {
    return { address, endpoint, metadata: space < 0 ? undefined : JSON.parse(text.slice(space)) };
  } catch {
    return undefined;
  }
}

function toJson(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return undefined;
  }
}
