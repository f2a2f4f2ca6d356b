/** `kv init`: makes the certificates of a cluster, and prints the command for each of its servers. */
import { drawToken, readTopologyFile } from '@kv/node/formats';
import { type Cluster, readCluster } from '../certificates/cluster-description.ts';
import { ClusterFolder } from '../certificates/cluster-folder.ts';
import { layOutCluster } from '../certificates/first-members.ts';
import { joinCommand } from '../certificates/invitation.ts';
import type { Invocation } from '../command-line/command.ts';
import { CommandError } from '../terminal/command-error.ts';

interface Options {
  readonly out: string;
  readonly 'also-named': readonly string[];
  readonly topology?: string;
}

export async function run({ options, args, kv, usage }: Invocation<Options>): Promise<string> {
  if ((args.length === 0) === (options.topology === undefined)) {
    throw new CommandError(`name the servers, or the topology of a cluster that there is: write ${usage}`);
  }
  const { text: KV_TOKEN, entry } = drawToken(Date.now());
  const first = { ...entry, name: 'applications', admin: false, metrics: true, grants: [allKeys] };
  // An existing cluster keeps the tokens that it has, so only a new one gets the first token.
  const { alsoNamed, ...cluster }: Cluster =
    options.topology === undefined
      ? { topology: { ...layOutCluster(args), access: [first] }, alsoNamed: [] }
      : readExisting(options.topology);
  const folder = await ClusterFolder.create(options.out, {
    ...cluster,
    alsoNamed: [...alsoNamed, ...options['also-named']],
  });
  const lines = [];
  for (const member of folder.members) {
    lines.push(`on ${member.address}:`, joinCommand(await folder.invite(member), kv), '');
  }
  const admin = await folder.certifyClient('admin');
  return [
    `${folder.path} holds the keys of this cluster: keep it where only you can read it`,
    '',
    ...lines,
    ...(options.topology === undefined
      ? ['where applications run:', folder.export({ KV_TOKEN })]
      : ['to administer it:', admin, '', `each application gets a token: ${kv} token create --help`]),
  ].join('\n');
}

const allKeys = { verbs: ['get', 'put', 'delete', 'scan'], keyspace: '', prefix: '' } as const;

/**
 * Reads a topology file, or the `cluster.json` of an earlier authority, which also names the servers that joined later.
 * @throws CommandError
 */
function readExisting(path: string): Cluster {
  const known = readCluster(path);
  if (known !== undefined) return known;
  const file = readTopologyFile(path);
  if (file.type === 'faulty') throw new CommandError(file.faults.join('; '));
  return { topology: file.topology, alsoNamed: [] };
}
