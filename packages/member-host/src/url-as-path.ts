/** Recognises a URL where a path is expected. The system would take `gs://bucket` for the local directory `gs:/bucket`. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';

export interface UrlAsPath {
  /** As it was written, without the colon. */
  readonly scheme: string;
  /** The absolute path, if there is something at it. Earlier releases wrote there, and that data must still open. */
  readonly existing: string | undefined;
  /** Follows the name of the option. It refuses the URL or, if the path exists, warns. It has no password of the URL. */
  readonly message: string;
}

/** One slash is enough: `path.join` leaves only one, and scp writes `user@host:/path`. One letter is a drive of Windows. */
const form = /^(?:[\w.-]+@)?([a-z0-9][a-z0-9+._-]+):\//i;

/** Returns undefined for an ordinary path. `./` before a URL makes it one. */
export function findUrlAsPath(text: string): UrlAsPath | undefined {
  const scheme = form.exec(text)?.[1];
  if (scheme === undefined) return undefined;
  const existing = existsSync(text) ? resolve(text) : undefined;
  const message =
    existing === undefined
      ? `takes a path on this machine, but got a URL (${scheme}://…)`
      : `looks like a URL, but names ${existing} on this machine`;
  return { scheme, existing, message };
}
