/** `kv rack`: puts running members into a rack, or renames their rack. */
import { namePlace } from '../admin/name-place.ts';
import type { Invocation, Report } from '../command-line/command.ts';
import { printable } from '../terminal/printable.ts';

interface Options {
  readonly ca?: string;
}

interface Named {
  readonly members: readonly string[];
}

export async function run({ options, args: [name = '', ...members], kv }: Invocation<Options>): Promise<Report> {
  const { answer, status, folder } = await namePlace<Named>({ kind: 'rack', name, body: { members } }, options.ca, kv);
  folder?.nameRack(name, answer.members, status.members);
  const message = `the rack ${name} has the nodes ${answer.members.join(', ')}`;
  return { text: printable(message), json: { message, rack: name, ...answer } };
}
