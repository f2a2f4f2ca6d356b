/** The codec with which a member compresses values. */
import { ZstdCodec } from '@kv/lsm-storage';

/** The lowest level with entropy coding. Without that coding, prose is a quarter larger, and base64 does not shrink at all. */
const entropyLevel = 1;
const samples = 128;
/** Among the samples, random bytes have about 101 different values. Bytes that entropy coding shrinks by an eighth have about 81. */
const maxDistinct = 90;

/** Random bytes, such as photographs, get the engine's fast level, because entropy coding would double their time and save nothing. */
export class ValueCodec extends ZstdCodec {
  readonly #entropyCodec = new ZstdCodec(entropyLevel);
  readonly #isSeen = new Uint8Array(256);

  override compress(bytes: Uint8Array): Uint8Array {
    return this.#looksRandom(bytes) ? super.compress(bytes) : this.#entropyCodec.compress(bytes);
  }

  #looksRandom(bytes: Uint8Array): boolean {
    const isSeen = this.#isSeen.fill(0);
    // An odd step meets each byte of the numbers in an array equally often.
    const step = Math.floor(bytes.length / samples) | 1;
    let distinct = 0;
    for (let sample = 0; sample < Math.min(samples, bytes.length); sample += 1) {
      const byte = bytes[(sample * step) % bytes.length] as number;
      distinct += 1 - (isSeen[byte] as number);
      isSeen[byte] = 1;
    }
    return distinct > maxDistinct;
  }
}
