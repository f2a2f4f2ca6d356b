/** Explains why a prefix matched nothing, if its user probably meant something else. */
import { warn } from '../terminal/say.ts';
import { showKey } from './keys.ts';

/** A prefix that matches nothing is no failure, so this only warns. */
export function warnIfPattern(prefix: string | undefined): void {
  const [, start, rest] = /^([^*?]*)([*?].*)$/s.exec(prefix ?? '') ?? [];
  if (prefix === undefined || start === undefined) return;
  const meant = start === '' ? 'an empty prefix matches all keys' : `write ${showKey(start)}`;
  const advice = rest === '*' ? meant : `${meant}, and filter the output of kv list with grep`;
  warn(`no key begins with ${showKey(prefix)}: a prefix has no wildcards, so ${advice}`);
}

/** An empty export looks like a successful one, so it always says why it is empty. */
export function warnOfEmptyExport(prefix: string | undefined, keyspace: string, kv: string): void {
  if (prefix !== undefined && /[*?]/.test(prefix)) return warnIfPattern(prefix);
  if (!prefix) return warn(`nothing was exported: keyspace ${keyspace} has no such keys`);
  const shown = showKey(prefix);
  const advice = /\.\w+$/.test(prefix) ? `. To write a file, redirect the output: ${kv} export > ${shown}` : '';
  warn(`nothing was exported: no key of keyspace ${keyspace} begins with ${shown}${advice}`);
}
