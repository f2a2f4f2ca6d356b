import { define, type Section } from '../command-line/command.ts';
import { flag, text } from '../command-line/options.ts';

const data = text('DIR', 'the directory of the cluster (default: .data)');

export const local: Section = {
  title: 'A cluster on this machine',
  commands: [
    define({
      name: 'start',
      summary: 'start a cluster on this machine',
      about: [
        'It runs until you press Ctrl-C, and the next start finds the data again. Type other commands in a second terminal, in the same directory.',
        'It prints the address of the dashboard, where you can browse keys and watch the cluster. Every node serves it at /ui.',
        'To add a node, or to replace one that is lost, see kv node --help. For a cluster of several machines, see kv init --help.',
      ],
      forms: ['--nodes 5 --port 7500 --data DIR'],
      options: {
        nodes: text('NUMBER', 'how many nodes a new cluster has (default: 3)'),
        'data-centres': text('LIST', 'in place of --nodes: how many nodes each data centre has'),
        port: text('PORT', 'the port of the first node; the others take the next ones (default: 7400)'),
        redis: text('PORT', 'serve Redis clients too: the port of the first node; the others take the next ones'),
        cors: text('ORIGIN', 'let web pages of this origin read and change all data; commas separate several'),
        data,
        autoscale: text('MIN..MAX', 'add and remove nodes as the load changes'),
        'heal-after': text('DURATION', 'remove a node that has been down for this time, and restore its replicas'),
      },
      args: [0, 0],
      examples: [
        ['', 'start three nodes'],
        ['--data-centres berlin=3,paris=3', 'start two data centres'],
        ['--redis 6379', 'start three nodes that Redis clients can use'],
        ['--cors http://localhost:5173', 'start three nodes that pages of this origin can use'],
        ['--autoscale 3..6', 'start a cluster that adds and removes nodes by its load'],
      ],
      synonyms: ['up', 'run', 'serve', 'dashboard', 'ui'],
      showsArguments: true,
      load: () => import('../commands/start.ts'),
    }),
    define({
      name: 'node',
      summary: 'start one node again, add a node, or replace one',
      about: [
        'With a number it runs that node of the cluster of kv start, until you press Ctrl-C. The next free number is a new node: it joins, and gets its share of the data.',
        'If the data of a node is lost or corrupted, delete its directory and add --replace: a new node takes its place, and gets its replicas from the others.',
        'Without a number it runs a node by its configuration, as a service does.',
      ],
      forms: ['2 --data DIR', '--config FILE'],
      options: { replace: flag('start a new node in place of this one, whose directory is gone'), data },
      args: [1, 1],
      examples: [
        ['2', 'start node-2 again'],
        ['4', 'add a fourth node to a cluster of three'],
        ['2 --replace', 'replace node-2 after its data was lost'],
        ['--config /var/lib/kv/node.yaml', 'start the node that kv join set up in this directory'],
      ],
      synonyms: ['add', 'replace'],
      passesOn: ([first = '']) => !/^[1-9]\d*$/.test(first),
      showsArguments: true,
      load: () => import('../commands/node.ts'),
    }),
  ],
};
