/**
 * The first frame in each direction. It identifies the sender, and lists its protocol versions, features and codecs.
 */
import { malformed } from '../bytes/errors.ts';
import { shortBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, struct } from '../layout/composites.ts';
import { uuid } from '../layout/fields.ts';
import type { Layout } from '../layout/layout.ts';
import { choice, constant, u16, u32, u64, u8 } from '../layout/scalars.ts';

/** The cluster id that a client sends if it does not know its cluster yet. It matches any cluster. */
export const anyClusterId = '00000000-0000-0000-0000-000000000000';

export interface Hello {
  readonly type: 'hello';
  /** Protocol versions that the sender speaks, both ends included. */
  readonly lowestProtocol: number;
  readonly highestProtocol: number;
  /** Bit set, 32 bits: see `features`. */
  readonly features: number;
  /** Ids of the value codecs that the sender can decompress, at most 16. */
  readonly codecs: readonly number[];
  readonly clusterId: string;
  readonly nodeId: string;
  readonly role: 'node' | 'client';
  /** A node raises it at every start. A client may send any integer in [0, 2^53). */
  readonly generation: number;
  /** At most 4096 bytes: a client's token, the 16 bytes of a node's founding id, or nothing. */
  readonly authentication: Uint8Array;
}

/**
 * The bytes 'K', 'V' come first, so that connecting to the wrong port gives a clear error instead of one about a
 * length.
 */
const magicWord = 0x4b56;
const magic: Layout<undefined> = {
  minSize: 2,
  write: (writer) => writer.u16(magicWord),
  read: (reader) => {
    const word = reader.u16();
    if (word !== magicWord) throw malformed(`needed 0x${magicWord.toString(16)}, got 0x${word.toString(16)}`);
    return undefined;
  },
};

/**
 * This layout is the same in every protocol version, or versions could not be negotiated. A later release raises `highestProtocol`.
 */
const hello = struct<Hello & { readonly magic?: undefined }>({
  magic,
  type: constant('hello'),
  lowestProtocol: u16,
  highestProtocol: u16,
  features: u32,
  codecs: list(u8, 16),
  clusterId: uuid,
  nodeId: uuid,
  role: choice<Hello['role']>({ node: 1, client: 2 }),
  generation: u64,
  authentication: shortBytes(0, 4096),
});

export const helloMessages: MessageLayouts<Hello> = { hello: [1, hello] };
