/** Removes secrets from text that an error quotes: people put tokens into URLs, and keys where the name of a file belongs. */

/** Matches the form and length of a token. The length matters, because containers have names such as `kv_frontend_1`. */
const token = /kv_\w{8}_[\w-]{12,}/g;

export function hasToken(text: string): boolean {
  return text.search(token) >= 0;
}

/** The text without tokens, PEM blocks, the user and password of a URL, and the values of its parameters except `timeout`. */
export function redacted(text: string): string {
  return text
    .replace(/-----BEGIN [^]*/, '***')
    .replace(/^(\w+:\/\/)?[^]*@/, '$1***@')
    .replace(/(?<!\btimeout)=[^&]*/g, '=***')
    .replace(token, '***');
}
