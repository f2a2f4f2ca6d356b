/**
 * All commands of `kv`, in the order of `kv --help`. Parsing and help come from this table. Every start of `kv` loads it, so it must import
 * nothing large.
 */
import { defaultFolder } from './certificates/cluster-description.ts';
import { type Command, define } from './command-line/command.ts';

const text = { type: 'string' } as const;
const flag = { type: 'boolean', default: false } as const;
const list: { type: 'string'; multiple: true; default: string[] } = { type: 'string', multiple: true, default: [] };
const clusterFolder = { type: 'string', default: defaultFolder } as const;

export const commands: readonly Command[] = [
  define({
    name: 'start',
    section: 'cluster',
    examples: [
      ['[--nodes 3] [--port 7400] [--data .data]', 'start a cluster on this machine'],
      ['--autoscale 3..6', 'start a cluster that adds and removes nodes by its load'],
    ],
    forms: ['--nodes 5 --port 7500 --data DIR'],
    options: { nodes: text, port: text, data: text, autoscale: text },
    args: [0, 0],
    showsArguments: true,
    load: () => import('./commands/start.ts'),
  }),
  define({
    name: 'node',
    section: 'cluster',
    examples: [
      ['NUMBER [--data .data]', 'start one node of that cluster again; the next number is a new node'],
      ['--topology FILE --node NAME --data DIR …', 'start a node by its configuration: kv node --help'],
    ],
    forms: ['2 --data DIR'],
    options: { data: text },
    args: [1, 1],
    passesOn: ([first = '']) => !/^[1-9]\d*$/.test(first),
    showsArguments: true,
    load: () => import('./commands/node.ts'),
  }),
  define({
    name: 'status',
    section: 'cluster',
    examples: [
      ['[HOST:PORT]', 'show the members, as one node sees them'],
      ['--check', 'also end with 1 if the cluster refuses reads or writes'],
      ['--json', 'print the whole status, with the fields healthy and problems'],
    ],
    forms: ['HOST:PORT [--check] [--json]'],
    options: { ca: text, check: flag, json: flag },
    args: [0, 1],
    load: () => import('./commands/status.ts'),
  }),
  define({
    name: 'leave',
    section: 'cluster',
    examples: [['NAME', 'have a member give its data to the others, and stop']],
    forms: ['NAME'],
    options: { ca: text },
    args: [1, 1],
    load: () => import('./commands/leave.ts'),
  }),
  define({
    name: 'remove',
    section: 'cluster',
    examples: [['NAME [--accept-data-loss]', 'remove a member that is down for good']],
    forms: ['NAME, with the name of a member that is down for good'],
    options: { ca: text, 'accept-data-loss': flag },
    args: [1, 1],
    load: () => import('./commands/remove.ts'),
  }),
  define({
    name: 'recover',
    section: 'cluster',
    examples: [['NAME NAME [--accept-data-loss]', 'continue without these members, if most of the cluster is lost']],
    forms: ['NAME NAME, with the names of all members that are lost for good'],
    options: { ca: text, 'accept-data-loss': flag },
    args: [1, Infinity],
    load: () => import('./commands/recover.ts'),
  }),
  define({
    name: 'init',
    section: 'servers',
    examples: [
      ['HOST HOST HOST [--out kv-cluster]', 'make a cluster of several machines, and print a command for each'],
      ['HOST HOST HOST --also-named NAME', 'also make the certificates valid for this name'],
      ['--topology FILE [--out kv-cluster]', 'make certificates for a cluster that has none'],
    ],
    forms: ['HOST HOST HOST', '--topology FILE'],
    options: { out: clusterFolder, 'also-named': list, topology: text },
    args: [0, Infinity],
    load: () => import('./commands/init.ts'),
  }),
  define({
    name: 'join',
    section: 'servers',
    examples: [['FILE|- [--data .data]', 'on such a machine: start the node that the invitation is for']],
    forms: ['FILE'],
    options: { data: { type: 'string', default: '.data' }, 'only-write': flag },
    args: [1, 1],
    load: () => import('./commands/join.ts'),
  }),
  define({
    name: 'invite',
    section: 'servers',
    examples: [
      ['MEMBER [--ca kv-cluster]', 'print its command again, with a new certificate'],
      ['--new HOST [--ca kv-cluster]', 'print the command for a new server, which joins the cluster'],
      ['--move MEMBER HOST', 'the command for a member that gets another address'],
      ['--replace MEMBER [HOST]', 'the same if it takes the place of a member that is gone'],
    ],
    forms: ['MEMBER', '--new HOST', '--move MEMBER HOST', '--replace MEMBER [HOST]'],
    options: { ca: clusterFolder, new: flag, move: text, replace: text },
    args: [0, 1],
    load: () => import('./commands/invite.ts'),
  }),
  define({
    name: 'certificate',
    section: 'servers',
    examples: [['NAME [--ca kv-cluster]', 'make a certificate for somebody who may do everything']],
    forms: ['NAME'],
    options: { ca: clusterFolder },
    args: [1, 1],
    load: () => import('./commands/certificate.ts'),
  }),
  define({
    name: 'token create',
    section: 'servers',
    examples: [["NAME --allow 'get,put KEYSPACE'", 'make a token for a client: kv token --help']],
    forms: [
      "NAME --allow 'get,put,delete,scan KEYSPACE/PREFIX' [--allow …] [--admin] [--metrics] [--ttl 90d] [--to FILE]",
    ],
    options: { ca: text, to: text, ttl: text, allow: list, admin: flag, metrics: flag },
    args: [1, 1],
    load: () => import('./commands/token/create.ts'),
  }),
  define({
    name: 'token list',
    section: 'servers',
    examples: [['', 'show the tokens']],
    forms: [''],
    options: { ca: text },
    args: [0, 0],
    load: () => import('./commands/token/list.ts'),
  }),
  define({
    name: 'token revoke',
    section: 'servers',
    examples: [['ID', 'revoke a token']],
    forms: ['ID'],
    options: { ca: text },
    args: [1, 1],
    load: () => import('./commands/token/revoke.ts'),
  }),
  define({
    name: 'token rotate',
    section: 'servers',
    examples: [['ID [--overlap 1h]', 'replace a token']],
    forms: ['ID [--overlap 1h] [--to FILE]'],
    options: { ca: text, to: text, overlap: text },
    args: [1, 1],
    load: () => import('./commands/token/rotate.ts'),
  }),
  define({
    name: 'scale',
    section: 'servers',
    examples: [['statefulset/NAME', 'in Kubernetes: run as many nodes as the cluster wants']],
    forms: ['statefulset/NAME'],
    options: { ca: text },
    args: [1, 1],
    load: () => import('./commands/scale.ts'),
  }),
  define({
    name: 'backup',
    section: 'backups',
    examples: [
      ['--to DIR [--name NAME] [--keep 7]', 'copy the running cluster, also to s3://BUCKET/FOLDER'],
      ['--to DIR --follow [--keep DAYS]', 'also copy what is written from then on, until you stop it'],
      ['--to DIR --verify [--name NAME]', 'read the backups, and say which of them are good'],
    ],
    forms: ['--to DIR'],
    options: { ca: text, to: text, name: text, keep: text, follow: flag, verify: flag },
    args: [0, 0],
    load: () => import('./commands/backup.ts'),
  }),
  define({
    name: 'restore',
    section: 'backups',
    examples: [
      ['--from DIR [--name NAME]', 'write the newest backup, or this one, to a new cluster'],
      ['--from DIR --keyspace NAME', 'replace a keyspace by what the backup has of it'],
      ['--from DIR --at 2026-12-31T23:59:00Z', 'restore what there was at this time; needs kv backup --follow'],
    ],
    forms: ['--from DIR'],
    options: { ca: text, from: text, name: text, at: text, keyspace: list },
    args: [0, 0],
    load: () => import('./commands/restore.ts'),
  }),
];
