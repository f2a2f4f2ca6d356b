import { define, type Section } from '../command-line/command.ts';
import { ca, flag, text, textOr } from '../command-line/options.ts';

export const cluster: Section = {
  title: 'Look at a cluster',
  commands: [
    define({
      name: 'status',
      summary: 'show the nodes, and what may still fail',
      forms: ['[HOST:PORT]'],
      options: {
        check: flag('end with exit code 1 if the cluster refuses reads or writes'),
        ca,
        json: flag('print the whole status, with the fields healthy and problems'),
      },
      args: [0, 1],
      examples: [
        ['', 'show the nodes'],
        ['10.0.0.2:7400 --check', 'ask this node whether the cluster is healthy'],
      ],
      synonyms: ['health', 'info', 'members', 'nodes', 'ps'],
      load: () => import('../commands/status.ts'),
    }),
    define({
      name: 'top',
      summary: 'watch the load, the hottest keys and the slowest requests',
      about: [
        'It shows the last five seconds of each node and keyspace, and the slowest requests of the last minute and hour with their causes. On a terminal it refreshes until you press q. Into a pipe it prints one report.',
        'The keys m, s, k and r give the whole window to the nodes, keyspaces, hot keys or slow requests, and h to the slowest of the last hour. The arrow keys scroll, a shows all lists again, and p pauses.',
        'A token needs --metrics, and sees only the keys that it may scan.',
      ],
      forms: ['[HOST:PORT] [--once]'],
      options: {
        interval: textOr('1s', 'DURATION', 'the time between two refreshes'),
        once: flag('print one report, also on a terminal'),
        ca,
        json: flag('print one report as JSON'),
      },
      args: [0, 1],
      examples: [
        ['', 'watch the cluster'],
        ['--json | jq .hotKeys', 'list the hottest keys in a script'],
      ],
      synonyms: ['activity', 'hotkeys', 'monitor', 'slowlog', 'stats'],
      load: () => import('../commands/top.ts'),
    }),
    define({
      name: 'ready',
      summary: 'say whether one node serves, by the exit code',
      forms: ['HOST[:PORT]'],
      options: {
        'caught-up': flag('also require that it has the writes that it missed, so that the next node may stop'),
        healthy: flag('also require that it reaches enough nodes, has disk space and has no corrupted data'),
        keyspace: { ...text('NAME', 'like --healthy, but it must serve most keys of this keyspace'), short: 'k' },
        wait: text('DURATION', 'keep asking for up to this time, such as 5m'),
        ca,
      },
      args: [1, 1],
      examples: [['10.0.0.1 --caught-up --healthy --wait 10m', 'wait until it is safe to restart the next node']],
      load: () => import('../commands/ready.ts'),
    }),
    define({
      name: 'ring',
      summary: 'show the owners of each partition',
      forms: ['[--keyspace NAME]'],
      options: {
        keyspace: { ...text('NAME', 'the keyspace whose replicas it shows (default: the oldest)'), short: 'k' },
        ca,
      },
      args: [0, 0],
      examples: [['| grep node-2', 'show the partitions of which node-2 has a replica']],
      load: () => import('../commands/ring.ts'),
    }),
    define({
      name: 'autoscaler',
      summary: 'show how many nodes the cluster wants, and why',
      forms: [''],
      options: { ca },
      args: [0, 0],
      examples: [['--json', 'give a script the number: it is in the field wanted']],
      load: () => import('../commands/autoscaler.ts'),
    }),
    define({
      name: 'metrics',
      summary: 'print the metrics of one node, as Prometheus gets them',
      forms: ['[HOST:PORT]'],
      options: { ca },
      args: [0, 1],
      examples: [['10.0.0.2 | grep hints', 'show the metrics about the hints of this node']],
      load: () => import('../commands/metrics.ts'),
    }),
  ],
};
