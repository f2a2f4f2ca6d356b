/** `kv init`: what a first cluster needs, and the command for each of its servers. */
import { drawToken, readTopologyFile } from '@kv/node/formats';
import { type Cluster, ClusterFolder, defaultFolder, readCluster } from '../certificates/cluster-folder.ts';
import { layOutCluster } from '../certificates/first-members.ts';
import { joinCommand } from '../certificates/invitation.ts';
import { CommandError } from '../terminal/command-error.ts';
import { readCommandLine } from '../terminal/command-line.ts';

export async function run(args: readonly string[], kv: string): Promise<string> {
  const usage = `${kv} init HOST HOST HOST, or ${kv} init --topology FILE`;
  const { values, positionals } = readCommandLine(args, {
    usage,
    options: {
      out: { type: 'string', default: defaultFolder },
      'also-named': { type: 'string', multiple: true, default: [] },
      topology: { type: 'string' },
    },
    arguments: [0, Infinity],
  });
  if ((positionals.length === 0) === (values.topology === undefined)) {
    throw new CommandError(`name the servers, or the topology of a cluster that there is: write ${usage}`);
  }
  const { text: KV_TOKEN, entry } = drawToken(Date.now());
  const first = { ...entry, name: 'applications', admin: false, metrics: true, grants: [allKeys] };
  // A cluster that there is has agreed on its tokens, if it has any.
  const { alsoNamed, ...cluster }: Cluster =
    values.topology === undefined
      ? { topology: { ...layOutCluster(positionals), access: [first] }, alsoNamed: [] }
      : readExisting(values.topology);
  const folder = await ClusterFolder.create(values.out, {
    ...cluster,
    alsoNamed: [...alsoNamed, ...values['also-named']],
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
    ...(values.topology === undefined
      ? ['where applications run:', folder.export({ KV_TOKEN })]
      : ['to administer it:', admin, '', `each application gets a token: ${kv} token create --help`]),
  ].join('\n');
}

const allKeys = { verbs: ['get', 'put', 'delete', 'scan'], keyspace: '', prefix: '' } as const;

/** By its topology; or by the `cluster.json` of an authority before, which names the servers that joined later too. @throws CommandError */
function readExisting(path: string): Cluster {
  const known = readCluster(path);
  if (known !== undefined) return known;
  const file = readTopologyFile(path);
  if (file.type === 'faulty') throw new CommandError(file.faults.join('; '));
  return { topology: file.topology, alsoNamed: [] };
}
