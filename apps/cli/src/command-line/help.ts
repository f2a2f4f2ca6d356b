/** Makes help texts from the table of commands. */
import type { Command } from './command.ts';

const footer = `  kv --version

To read and write keys, use curl or the client: curl http://127.0.0.1:7400 shows how.

Commands that ask a running cluster find it by the first of these:
  --ca DIR             the folder that kv init made; kv status also takes HOST:PORT
  KV_URL               the environment variable
  kv-cluster, .data    these folders, where you type the command
  127.0.0.1:7400       the first node of kv start`;

/** The text of `kv --help`. */
export function overview(commands: readonly Command[]): string {
  const lines = commands.flatMap(({ name, section, examples }, index) => [
    ...examples.map(([words, effect]) => `  ${`kv ${name} ${words}`.padEnd(50)}  ${effect}`),
    ...(section === commands[index + 1]?.section ? [] : ['']),
  ]);
  return ['usage:', ...lines, footer].join('\n');
}

/** The help of the commands that share their first word, such as `kv token --help`. */
export function groupHelp(group: readonly Command[], kv: string): string {
  const lines = group.map((command) => `  ${usageOf(command, kv)}`);
  return ['usage:', ...lines, '', `${kv} --help says which cluster is asked.`].join('\n');
}

/** All forms of a command in one line: `kv init HOST HOST HOST, or kv init --topology FILE`. */
export function usageOf({ name, forms }: Command, kv: string): string {
  const lines = forms.map((words) => `${kv} ${name} ${words}`.trimEnd());
  return lines.map((line, index) => (index > 0 && index === lines.length - 1 ? `or ${line}` : line)).join(', ');
}
