/** The scripts that `EVALSHA` can name. Clients send a script again after `NOSCRIPT`, so the least recently used may go. */
import { createHash } from 'node:crypto';
import { quoted, ReplyError } from '../protocol/reply.ts';
import type { Script } from '../store/script-runner.ts';

const maxBytes = 8 * 1024 * 1024;
/** The memory that a script takes beside its source. */
const overhead = 256;
/** Only `no-writes` has an effect here. */
const knownFlags = new Set(['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys']);

export class ScriptCache {
  /** The least recently used comes first. */
  readonly #scripts = new Map<string, Script>();
  #bytes = 0;

  /** @throws ReplyError */
  remember(text: string): Script {
    const sha = createHash('sha1').update(text, 'latin1').digest('hex');
    const known = this.find(sha);
    if (known !== undefined) return known;
    const script = readScript(sha, text);
    this.#scripts.set(sha, script);
    this.#bytes += script.source.length + overhead;
    for (const oldest of this.#scripts.keys()) {
      if (this.#bytes <= maxBytes) break;
      this.forget(oldest);
    }
    return script;
  }

  find(sha: string): Script | undefined {
    const script = this.#scripts.get(sha.toLowerCase());
    if (script === undefined) return undefined;
    this.#scripts.delete(script.sha);
    this.#scripts.set(script.sha, script);
    return script;
  }

  forget(sha?: string): void {
    for (const each of sha === undefined ? this.#scripts.keys() : [sha]) {
      const script = this.#scripts.get(each);
      if (script !== undefined) this.#bytes -= script.source.length + overhead;
      this.#scripts.delete(each);
    }
  }
}

/** A script may begin with a line such as `#!lua flags=no-writes`. Its line break stays, so that line numbers are right. */
function readScript(sha: string, text: string): Script {
  if (!text.startsWith('#!')) return { sha, source: text, isReadOnly: false };
  const end = text.indexOf('\n');
  if (end < 0) throw new ReplyError('Invalid script shebang');
  const [engine = '', ...options] = text.slice(0, end).trim().split(/\s+/);
  if (engine !== '#!lua') throw new ReplyError(`Unexpected engine in script shebang: ${quoted(engine)}`);
  const flags = options.flatMap((option) => {
    if (!option.startsWith('flags=')) throw new ReplyError(`Unknown lua shebang option: ${quoted(option)}`);
    return option.slice('flags='.length).split(',').filter(Boolean);
  });
  const unknown = flags.find((flag) => !knownFlags.has(flag));
  if (unknown !== undefined) throw new ReplyError(`Unexpected flag in script shebang: ${quoted(unknown)}`);
  return { sha, source: text.slice(end), isReadOnly: flags.includes('no-writes') };
}
