/** `kv remove`: removes a member that is down for good. */
import { changeMember, type MoveOptions } from '../admin/change-member.ts';
import type { Invocation, Report } from '../command-line/command.ts';

interface Options extends MoveOptions {
  readonly 'accept-data-loss': boolean;
}

export function run(invocation: Invocation<Options>): Promise<Report> {
  const [name] = invocation.args;
  return changeMember(invocation, {
    method: 'POST',
    suffix: '/remove',
    query: { 'accept-data-loss': String(invocation.options['accept-data-loss']) },
    refused: `${name} cannot be removed`,
    begun: `the others restore the replicas that ${name} had`,
  });
}
