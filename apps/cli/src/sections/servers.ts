import { defaultFolder } from '../certificates/cluster-description.ts';
import { define, type Section } from '../command-line/command.ts';
import { ca, flag, list, text, textOr, yes } from '../command-line/options.ts';

const clusterFolder = textOr(defaultFolder, 'DIR', 'the directory that kv init made');

export const servers: Section = {
  title: 'A cluster of several machines',
  commands: [
    define({
      name: 'init',
      summary: 'make a cluster of several machines, and print a command for each',
      about: [
        'It makes the certificates, and starts nothing. Paste each command that it prints into a shell on its server.',
        'A server is written [NAME=]HOST[:PORT][@[DATA-CENTRE/]RACK]. The replicas of a key go to different racks. In a cloud, name the racks like the zones.',
        'A node uses one core for requests. On three servers or more, --per-machine uses more cores: begin with one node for every two cores. Each server then counts as a rack, and its nodes run as services of systemd.',
      ],
      forms: ['HOST HOST HOST', '--topology FILE'],
      options: {
        out: textOr(defaultFolder, 'DIR', 'the new directory for the keys of the cluster'),
        'per-machine': text('NUMBER', 'how many nodes each server runs, on consecutive ports (default: 1)'),
        witness: list(
          'HOST',
          'add a small server in a data centre of its own, which votes and gets no replicas of the keyspace default',
        ),
        'also-named': list('NAME', 'make the certificates valid for this name too, such as that of a load balancer'),
        topology: text('FILE', 'make certificates for the cluster that this file describes'),
      },
      args: [0, Infinity],
      examples: [
        ['10.0.0.1 10.0.0.2 10.0.0.3', 'make a cluster of three servers'],
        ['kv1 kv2 kv3 --per-machine 4', 'use three servers with eight cores each'],
        ['kv1@berlin/a kv2@berlin/b kv3@paris/a', 'name the data centre and the rack of each server'],
        ['kv1@berlin/a kv2@paris/a --witness kv3@rome/a', 'use two data centres and a witness'],
      ],
      load: () => import('../commands/init.ts'),
    }),
    define({
      name: 'join',
      summary: 'on a server: start the node that an invitation is for',
      about: [
        'kv init and kv invite print the invitation, and save it in a file. With - it comes from standard input.',
      ],
      forms: ['FILE|-'],
      argPaths: {},
      options: {
        data: textOr('.data', 'DIR', 'the directory for the configuration and the data of the node'),
        'only-write': flag('write the directory, but do not start the node'),
      },
      args: [1, 1],
      examples: [['node-1.invitation --data /var/lib/kv', 'set up node-1 in this directory, and run it']],
      load: () => import('../commands/join.ts'),
    }),
    define({
      name: 'invite',
      summary: 'add or replace a server: print the command for it',
      about: [
        'Type it where the directory of kv init is, and paste the command that it prints into a shell on the server. For a cluster of kv start, see kv node --help.',
        'If a server runs several nodes, its host in place of NODE stands for all of them.',
      ],
      forms: [
        'NODE',
        '--new HOST',
        'HOST --per-machine NUMBER',
        '--witness HOST',
        '--move NODE HOST',
        '--replace NODE [HOST]',
      ],
      options: {
        new: flag('invite a new server, which joins the cluster'),
        witness: text(
          'HOST',
          'invite a small server in a data centre of its own, which votes and gets no replicas of the keyspace default',
        ),
        replace: text('NODE', 'invite a server in place of this node, which is down for good'),
        'per-machine': text(
          'NUMBER',
          'how many nodes the server runs, to use more of its cores (default with --new: as many as the other servers)',
        ),
        move: text('NODE', 'give this node another address; it keeps its data'),
        yes,
        ca: clusterFolder,
      },
      args: [0, 1],
      examples: [
        ['--new 10.0.0.4', 'add a server'],
        ['10.0.0.1 --per-machine 4', 'run four nodes on this server of the cluster'],
        ['--witness 10.0.2.1@rome/a', 'add a witness'],
        ['--replace node-2 10.0.0.5', 'replace node-2 by a new server'],
        ['--replace node-2', 'start node-2 again on an empty disk'],
        ['node-2', 'renew the certificate of node-2'],
      ],
      synonyms: ['add', 'replace'],
      load: () => import('../commands/invite.ts'),
    }),
    define({
      name: 'certificate',
      summary: 'make a certificate for an administrator, with all permissions',
      forms: ['NAME'],
      options: { ca: clusterFolder },
      args: [1, 1],
      examples: [['ada', 'write the files for Ada, and print the variables that name them']],
      load: () => import('../commands/certificate.ts'),
    }),
    define({
      name: 'scale',
      summary: 'start and stop servers as the cluster wants',
      about: [
        'It follows the decision of the autoscaler until it is stopped. In Kubernetes it runs in a pod, and changes one StatefulSet for each zone. It reports pods that do not start, and withdraws new ones that do not join in time.',
        'Elsewhere it runs your two shell commands, with the variables SERVER_NAME, SERVER_RACK and SERVER_DATA_CENTRE. The start command first prints the address of the new server, and then reads its invitation from standard input. The stop command runs only for a server that is not in the cluster, also after a failed start.',
      ],
      forms: ['statefulset/NAME…', '--start COMMAND --stop COMMAND'],
      options: {
        start: text('COMMAND', 'the shell command that starts a server'),
        stop: text('COMMAND', 'the shell command that stops a server; it must also succeed if the server is gone'),
        timeout: textOr('10m', 'TIME', 'how long a server may take to join, and the stop command to end'),
        ca,
      },
      args: [0, Infinity],
      examples: [
        ['--start ./start.sh --stop ./stop.sh', 'start and stop servers with your own scripts'],
        ['statefulset/kv', 'keep this StatefulSet at the size that the cluster wants'],
        ['statefulset/kv-a statefulset/kv-b statefulset/kv-c', 'spread the pods over three zones'],
      ],
      load: () => import('../commands/scale.ts'),
    }),
  ],
};
