/** Base64url without padding (RFC 4648 §5), for headers and URLs. */

export function toBase64url(bytes: Uint8Array): string {
  const binary = Array.from(bytes, (byte) => String.fromCharCode(byte)).join('');
  return btoa(binary).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** Returns `undefined` for text that {@link toBase64url} never produces. */
export function fromBase64url(text: string): Uint8Array | undefined {
  if (!/^[\w-]*$/.test(text) || text.length % 4 === 1) return undefined;
  const bytes = Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (each) => each.charCodeAt(0));
  // `atob` ignores the spare bits of the last digit, so encode the bytes again to detect non-canonical text.
  return toBase64url(bytes) === text ? bytes : undefined;
}
