/** `kv keyspace change`: changes the settings of a keyspace while it is used. */
import { askMember } from '../../admin/ask.ts';
import { consequencesOf } from '../../admin/consequences.ts';
import { findEndpoint } from '../../admin/endpoint.ts';
import { findNode } from '../../admin/find-node.ts';
import { readSettings, reportKeyspace, type SettingOptions, withKeyspaces } from '../../admin/keyspaces.ts';
import { awaitStill } from '../../admin/plan.ts';
import type { Invocation, Report } from '../../command-line/command.ts';
import { usageError } from '../../terminal/command-error.ts';

interface Options extends SettingOptions {
  readonly spread: boolean;
  readonly wait: boolean;
}

export async function run({ options, args: [name = ''], kv }: Invocation<Options>): Promise<Report> {
  const settings = readSettings(options);
  if (Object.keys(settings).length === 0 && !options.spread)
    throw usageError(`say what to change: ${kv} keyspace change --help lists the settings`);
  const endpoint = findEndpoint(options.ca);
  return withKeyspaces(endpoint, async (keyspaces) => {
    const changed = await keyspaces.alter(name, settings);
    if (options.spread) {
      const { address } = await findNode(endpoint, kv);
      const path = `/v1/keyspaces/${encodeURIComponent(name)}`;
      await askMember(endpoint, address, { method: 'PATCH', path, body: { spread: true } });
    }
    if (options.wait) await awaitStill(endpoint);
    const mayMove = (settings.replicas !== undefined || options.spread) && !options.wait;
    const hint = mayMove ? `, and its replicas may move: ${kv} plan --wait shows the progress` : '';
    const done = `keyspace ${name} is changed${hint}`;
    return reportKeyspace(keyspaces, changed, done, (keyspace) => consequencesOf(keyspace, settings));
  });
}
