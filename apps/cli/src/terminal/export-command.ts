import { shellWord } from '@kv/local-cluster';

/** Returns the command that exports these variables in a POSIX shell. */
export function exportCommand(variables: Readonly<Record<string, string>>): string {
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value && shellWord(value)}`);
  return ['export', ...assignments].join(' ');
}
