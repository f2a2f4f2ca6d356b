import { define, type Section } from '../command-line/command.ts';
import { ca, choice, flag, text, wait, yes } from '../command-line/options.ts';

const levels = ['one', 'two', 'three', 'quorum', 'all', 'local-one', 'local-quorum', 'each-quorum'] as const;
const level = (help: string) => ({ ...choice(levels, `${help}: ${levels.join(', ')}`), value: 'LEVEL' });

const settings = {
  replicas: text('NUMBER', 'the replication factor, 1 to 7; or for each data centre, such as berlin=3,paris=2'),
  ttl: text('DURATION', 'the default time to live of values, such as 30m, 7d or never'),
  'changes-kept': text(
    'DURATION',
    'how long changes are kept for watchers of a prefix, such as 1d; 0 keeps no changes',
  ),
  'read-level': level('how many replicas must answer a read that names no level'),
  'write-level': level('how many replicas must store a write that names no level'),
  sloppy: choice(['true', 'false'], 'whether fallback nodes count towards the quorum while owners are down'),
  compressed: choice(['true', 'false'], 'whether the nodes compress values'),
};

export const keyspaces: Section = {
  title: 'Keyspaces',
  commands: [
    define({
      name: 'keyspace list',
      summary: 'show the keyspaces, their settings and their estimated sizes',
      forms: ['[NAME]'],
      options: { ca },
      args: [0, 1],
      examples: [['', 'show all keyspaces']],
      synonyms: ['show', 'keyspaces'],
      load: () => import('../commands/keyspace/list.ts'),
    }),
    define({
      name: 'keyspace create',
      summary: 'make a keyspace',
      about: [
        'A name has up to 64 lowercase letters, digits, dots, - and _. By default a keyspace has three replicas, a majority must answer reads and writes, and values never expire.',
      ],
      forms: ['NAME'],
      options: {
        mode: choice(['eventual', 'strong'], 'strong allows conditions and counters (default: eventual)'),
        conflict: choice(['last-write-wins', 'siblings'], 'siblings keeps concurrent writes side by side'),
        ...settings,
        ca,
      },
      args: [1, 1],
      examples: [
        ['cache --ttl 10m', 'make a keyspace whose values expire'],
        ['accounts --mode strong', 'make a keyspace for compare-and-set'],
      ],
      synonyms: ['new'],
      load: () => import('../commands/keyspace/create.ts'),
    }),
    define({
      name: 'keyspace change',
      summary: 'change the settings of a keyspace while it is used',
      about: ['Settings that you leave out stay as they are. The mode and the conflict rule cannot change.'],
      forms: ['NAME --replicas 5'],
      options: { ...settings, spread: flag('divide a plain number of replicas among the data centres'), wait, ca },
      args: [1, 1],
      examples: [['default --replicas 5 --wait', 'make two more replicas of each key']],
      synonyms: ['alter', 'update'],
      load: () => import('../commands/keyspace/change.ts'),
    }),
    define({
      name: 'keyspace rename',
      summary: 'give a keyspace another name',
      about: ['Clients and tokens refer to keyspaces by name, so they do not follow a renamed keyspace.'],
      forms: ['NAME NEW-NAME'],
      options: { replace: flag('delete the keyspace that has the new name, in the same step'), yes, ca },
      args: [2, 2],
      examples: [['prices-next prices --replace', 'switch all clients of prices to new data at once']],
      load: () => import('../commands/keyspace/rename.ts'),
    }),
    define({
      name: 'keyspace drop',
      summary: 'delete a keyspace and all its data',
      forms: ['NAME'],
      options: { yes, ca },
      args: [1, 1],
      examples: [['sessions --yes', 'delete the keyspace without asking']],
      synonyms: ['destroy'],
      load: () => import('../commands/keyspace/drop.ts'),
    }),
  ],
};
