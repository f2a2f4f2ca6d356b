const encoder = new TextEncoder();

/** Short text is encoded by hand. V8 keeps arrays up to this size on its heap, while `TextEncoder` makes a slower allocation outside it. */
const maxShortBytes = 64;

/** Like `TextEncoder.encode`. */
export function encodeUtf8(text: string): Uint8Array {
  if (text.length > maxShortBytes) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < bytes.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit > 0x7f) return encoder.encode(text);
    bytes[at] = unit;
  }
  return bytes;
}
