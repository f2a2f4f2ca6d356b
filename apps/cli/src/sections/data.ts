import { define, type Section } from '../command-line/command.ts';
import { ca, choice, flag, list, text, textOr, yes } from '../command-line/options.ts';
import { fromBackup } from './backups.ts';

const keyspace = { ...textOr('default', 'NAME', 'the keyspace'), short: 'k' };
const cluster = { timeout: text('TIME', 'how long each request may take (default: 5s)'), ca };
const encoding = choice(['base64url'], 'keys on the command line are in this encoding, so they can be any bytes');
const level = text(
  'LEVEL',
  'how many nodes must answer: a number, one, quorum, all, local-one, local-quorum or each-quorum',
);
const levels = {
  level,
  sloppy: choice(['true', 'false'], 'whether fallback nodes count towards the quorum while owners are down'),
};
const range = {
  gt: text('KEY', 'only keys after this one'),
  gte: text('KEY', 'only keys from this one on'),
  lt: text('KEY', 'only keys before this one'),
  lte: text('KEY', 'only keys up to this one'),
};
const segment = text('INDEX/COUNT', 'only one of COUNT equal shares of the keys, from 0/8 to 7/8 for eight workers');
const receipt = flag('also show what each node answered, on standard error');
const ifMatch = text('VERSION', 'in a strong keyspace: only if the key has this version, which kv get --json shows');
const context = text('CONTEXT', 'with siblings: replace only the siblings that kv get --json showed with this context');
const ttlOf = (what: string) =>
  text('TIME', `the time to live of ${what}, such as 90s, 30m or 7d; 0 is for ever (default: the keyspace's)`);

const exitCodes = `Exit codes:
  1  another failure
  2  absent: the key has no value
  3  conflict: a condition did not hold, or the key has siblings
  4  unknown: the write may have been made
  5  unreachable: no node answered, or too few; the request changed nothing`;

export const data: Section = {
  title: 'Keys and values',
  commands: [
    define({
      name: 'get',
      summary: 'print the value of a key',
      about: [
        'A pipe or a file gets the exact bytes. A terminal gets JSON indented, and control characters as escapes.',
        'With --receipt it asks all owners of the key, unless --level is given or the keyspace is strong.',
        exitCodes,
      ],
      forms: ['KEY'],
      options: {
        ...{ keyspace, receipt, ...levels, encoding, ...fromBackup, ...cluster },
        json: flag(
          'print the value or its siblings as JSON, with version, time of the write, content type and deadline',
        ),
      },
      args: [1, 1],
      examples: [
        ['greeting', 'print a value'],
        ['logo --keyspace files > logo.png', 'save a value of another keyspace as a file'],
        ['greeting --receipt', 'also show what each owner answered'],
        ['greeting --from backups', 'print its value in the newest backup'],
      ],
      synonyms: ['read', 'cat', 'show'],
      load: () => import('../commands/keys/get.ts'),
    }),
    define({
      name: 'put',
      summary: 'store a value',
      about: [
        'Without VALUE it stores the bytes of standard input, at most 1 MiB. A JSON object or array is stored as JSON, other text as text, and the rest as bytes.',
        'In a keyspace with siblings the value becomes one more sibling, unless you add --context or --replace.',
        exitCodes,
      ],
      forms: ['KEY [VALUE]'],
      options: {
        keyspace,
        ttl: ttlOf('the value'),
        type: text('TYPE', 'the content type: json, text, bytes, or one such as image/png'),
        'if-match': ifMatch,
        'if-absent': flag('in a strong keyspace: only if the key has no value'),
        context,
        replace: flag('with siblings: replace all current siblings of the key'),
        ...{ receipt, ...levels, encoding, ...cluster },
      },
      args: [1, 2],
      examples: [
        ['greeting hello', 'store text'],
        [`user:1 '{"name":"Ada"}' --ttl 30m`, 'store JSON for half an hour'],
        ['logo --type image/png < logo.png', 'store a file'],
      ],
      synonyms: ['set', 'write'],
      load: () => import('../commands/keys/put.ts'),
    }),
    define({
      name: 'delete',
      summary: 'delete a key, or all keys with a prefix',
      about: [
        'Deleting a key that has no value is no failure. For a prefix or a range it counts the keys and asks first. It then deletes them one by one.',
        exitCodes,
      ],
      forms: ['KEY', '--prefix PREFIX', '--all'],
      options: {
        keyspace,
        prefix: text('PREFIX', 'delete all keys with this prefix; an empty prefix or bound is refused'),
        all: flag('delete all keys of the keyspace'),
        ...{ ...range, yes, 'if-match': ifMatch, context, receipt, ...levels, encoding, ...cluster },
      },
      args: [0, 1],
      examples: [
        ['greeting', 'delete one key'],
        ['--prefix session: --yes', 'delete all keys that begin with session:, without asking'],
      ],
      synonyms: ['del', 'rm', 'unset'],
      load: () => import('../commands/keys/delete.ts'),
    }),
    define({
      name: 'list',
      summary: 'print keys in byte order',
      about: [
        'It prints one key in each line. A key with control characters is printed as a JSON string, and one that is not UTF-8 as base64url:… Tabs separate further fields.',
      ],
      forms: ['[PREFIX]'],
      options: {
        keyspace,
        values: flag('also print the values'),
        long: { ...flag('also print bytes, content type and deadline'), short: 'l' },
        reverse: flag('print the last key first'),
        unordered: flag('print keys in any order, which is faster for many keys'),
        count: flag('print only the number of keys'),
        limit: text('NUMBER', 'stop after this many keys'),
        ...{ ...range, segment, level, encoding, ...cluster },
        json: flag('print one line of JSON for each key'),
      },
      args: [0, 1],
      examples: [
        ['user: --limit 10', 'print the first ten keys that begin with user:'],
        ['order/ --reverse --limit 20', 'print the last twenty keys that begin with order/'],
        ['--values | grep Lovelace', 'search in keys and values'],
      ],
      synonyms: ['ls', 'keys', 'scan', 'find', 'count'],
      load: () => import('../commands/keys/list.ts'),
    }),
    define({
      name: 'usage',
      summary: 'show keys and bytes by prefix, the largest first',
      about: [
        'A prefix ends with / or :, and each key is counted under only one prefix. The bytes are those of one copy of the values, with all siblings and before compression. It scans all keys.',
      ],
      forms: ['[--keyspace NAME] [--prefix PREFIX]'],
      options: {
        keyspace,
        prefix: text('PREFIX', 'count only the keys with this prefix'),
        depth: textOr('1', 'NUMBER', 'how many separators a listed prefix has at most, after --prefix'),
        limit: textOr('1000', 'NUMBER', 'list this many prefixes, and add up the others'),
        ...{ level, encoding, ...cluster },
      },
      args: [0, 0],
      examples: [['--keyspace app --prefix tenant/', 'compare tenant/acme/ with the other tenants']],
      synonyms: ['du', 'size'],
      load: () => import('../commands/keys/usage.ts'),
    }),
    define({
      name: 'watch',
      summary: 'print a key or a prefix, and then its changes',
      about: [
        'Each line has set or delete, the key and the value, separated by tabs. It runs until Ctrl-C, and waits while the cluster is unavailable.',
        'A prefix needs a keyspace that keeps its changes. Its keys are listed first, and the line "synced" ends this listing. After the line "reset", changes may be missing, and the keys are listed again. With --json, lines of the type "cursor" bring newer cursors while the prefix is quiet. They do not count for --limit.',
      ],
      forms: ['KEY', '--prefix PREFIX'],
      options: {
        keyspace,
        prefix: text('PREFIX', "watch all keys with this prefix; '' for all"),
        segment,
        start: choice(['now'], 'skip the listing, also after a reset'),
        'no-values': flag('print only the keys'),
        cursor: text('CURSOR', 'continue after a line that --json has printed'),
        limit: text('NUMBER', 'stop after this many lines'),
        ...{ encoding, ...cluster },
        json: flag('print one line of JSON for each change'),
      },
      args: [0, 1],
      examples: [
        ['settings', 'print this key whenever it changes'],
        ['--prefix user: --keyspace users --json', 'follow all users, with cursors'],
      ],
      synonyms: ['follow', 'tail', 'changes', 'subscribe'],
      load: () => import('../commands/keys/watch.ts'),
    }),
    define({
      name: 'increment',
      summary: 'add to a counter, and print the sum',
      about: ['It needs a strong keyspace. A key without a value counts as 0.', exitCodes],
      forms: ['KEY [NUMBER]'],
      options: {
        keyspace,
        min: text('NUMBER', 'refuse a sum below this, with exit code 3'),
        max: text('NUMBER', 'refuse a sum above this, with exit code 3'),
        ttl: ttlOf('a new counter'),
        ...{ encoding, ...cluster },
      },
      args: [1, 2],
      examples: [
        ['visits --keyspace counters', 'add 1'],
        ['stock -5 --min 0 --keyspace counters', 'subtract 5, unless fewer are left'],
      ],
      synonyms: ['incr', 'decrement', 'decr'],
      load: () => import('../commands/keys/increment.ts'),
    }),
    define({
      name: 'atomic',
      summary: 'change or read several keys in one step',
      about: [
        'It needs a strong keyspace. Either all checks pass and all writes are made, or nothing is changed. With get it prints the key, version and value of each key as of one moment.',
        `Operations, for up to 128 keys:
  check KEY VERSION|absent
  put KEY VALUE
  delete KEY
  increment KEY NUMBER
  get KEY   (only with other gets)`,
        exitCodes,
      ],
      forms: ['OPERATION…'],
      options: {
        keyspace,
        ttl: ttlOf('all values and new counters'),
        type: text('TYPE', 'the content type of all values, as in kv put'),
        ...{ receipt, encoding, ...cluster },
      },
      args: [1, Infinity],
      examples: [
        ['increment ada -5 increment bob 5 --keyspace bank', 'move 5 from one counter to another'],
        ['check name:ada absent put name:ada 7 put user:7 ada --keyspace users', 'store both if the name is free'],
        ['get ada get bob --keyspace bank', 'read both as of one moment'],
      ],
      synonyms: ['transaction', 'txn', 'multi'],
      load: () => import('../commands/keys/atomic.ts'),
    }),
    define({
      name: 'lock',
      summary: 'run a command while holding a lock',
      about: [
        'It needs a strong keyspace. The command finds the fencing token in KV_LOCK_TOKEN. Without a command it prints the token, and holds the lock until Ctrl-C.',
        'If the lock is lost, the command and its descendants get SIGTERM, and SIGKILL after a tenth of --ttl.',
        'The exit code is that of the command, or 3 if the lock was not free in time or was lost.',
      ],
      forms: ['NAME -- COMMAND…', 'NAME'],
      options: {
        keyspace,
        ttl: textOr('10s', 'TIME', 'how long the lock outlives a holder that has died'),
        wait: text('TIME', 'give up after this time; 0 does not wait (default: for ever)'),
        ...{ encoding, ...cluster },
      },
      args: [1, Number.POSITIVE_INFINITY],
      examples: [
        ['migration --keyspace locks -- ./migrate.sh', 'wait for the lock, and run the script'],
        ['report --keyspace locks --wait 0 -- ./report.sh', 'run the script unless the lock is held'],
      ],
      synonyms: ['flock', 'mutex', 'elect'],
      load: () => import('../commands/keys/lock.ts'),
    }),
    define({
      name: 'touch',
      summary: 'give a value a new time to live',
      about: [exitCodes],
      forms: ['KEY --ttl TIME'],
      options: { keyspace, ttl: ttlOf('the value from now on'), 'if-match': ifMatch, ...levels, encoding, ...cluster },
      args: [1, 1],
      examples: [
        ['session:7 --ttl 30m', 'let it expire in half an hour'],
        ['session:7 --ttl 0', 'keep it for ever'],
      ],
      synonyms: ['expire', 'ttl', 'persist'],
      load: () => import('../commands/keys/touch.ts'),
    }),
    define({
      name: 'import',
      summary: 'store the records of CSV or JSON files, of dumps, of an export, or of a Redis',
      about: [
        'With --key it reads CSV, JSON Lines or a JSON array, and stores each record whole as JSON. Fields of CSV stay text, and numbers in JSON keep their digits. The header of CSV is the first row that has the field. Without --key it reads what kv export wrote. A file in gzip is decompressed.',
        `Formats:
  csv, json   recognised without --format
  tsv         tabs between the fields; quotes are text
  psql        \\copy TABLE to FILE, with its escapes
  cqlsh       COPY TABLE TO FILE, with its escapes
  dynamodb    an export to S3, a scan, or a file for batch-write-item; needs --key
  etcd        etcdctl get --prefix '' -w json
  consul      consul kv export
  workers-kv  the file of wrangler kv bulk put`,
        'A record replaces the value of its key, and all siblings, so it is safe to run an import again. The import stops at the first bad line, names it, and says what it has written. It counts all lines that it skips.',
        'With a URL it copies the strings and hashes of one database of a running Redis or Redis Cluster, with their expiry. It names every other key, goes on, and ends with exit code 1. The password is in the URL or in REDISCLI_AUTH.',
      ],
      forms: ['FILE…|- [--key FIELD]', 'redis://HOST[:PORT][/DATABASE]'],
      argPaths: { urls: /^rediss?:\/\//i },
      options: {
        key: list('FIELD', 'the column or member that is the key, or a part of it; user.id names a member of a member'),
        'key-separator': textOr(':', 'TEXT', 'put this between the parts of a key'),
        columns: text('NAMES', 'the columns of a table without a header, such as id,name'),
        expires: text('FIELD', 'the field that has the deadline: seconds since 1970, or a time with its zone'),
        keyspace: {
          ...text('NAME', 'the keyspace (default: default; for a Redis, that of the same database)'),
          short: 'k',
        },
        prefix: text('PREFIX', 'put this before each key'),
        ttl: text(
          'TIME',
          `the time to live of values without a deadline (default: the keyspace's; none for an export)`,
        ),
        'lease-ttl': text('TIME', "the time to live of etcd's keys that have a lease; 0 is for ever"),
        'last-wins': flag('let a record replace an earlier one that has the same key'),
        partial: flag('accept a part of a dump, a table or a Redis'),
        'trust-quotes': flag('accept a quoted field whose lines look like whole rows'),
        'empty-values': flag('accept a dump of etcd in which no key has a value'),
        'drop-metadata': flag('accept the loss of the metadata of Workers KV, or of the flags of Consul'),
        'all-expired': flag('accept an input in which every record has expired, or --expires looks like a duration'),
        'dry-run': flag('only check the input, and name every bad line'),
        'keep-going': flag('skip bad lines, name them, and end with exit code 1'),
        format: {
          ...choice(
            ['csv', 'json', 'tsv', 'psql', 'cqlsh', 'dynamodb', 'etcd', 'consul', 'workers-kv'],
            'the format of the input',
          ),
          value: 'NAME',
        },
        charset: text(
          'NAME',
          'the encoding of a file without a byte order mark, such as windows-1252 (default: utf-8)',
        ),
        ...{ ...levels, ...cluster },
        timeout: text('TIME', 'how long each request may take (default: 5s to connect, and 60s for a write)'),
      },
      args: [1, Infinity],
      examples: [
        ['customers.csv --key id --prefix customer:', 'store each row under a key such as customer:17'],
        ['orders.json --key number --dry-run', 'check a file'],
        ['data/*.json.gz --format dynamodb --key pk --key sk --expires ttl', 'store an export of DynamoDB'],
        ['users.txt --format psql --columns id,name --key id', 'store a table of PostgreSQL'],
        ['data.jsonl --keyspace copy', 'store an export in another keyspace'],
        ['redis://127.0.0.1:6379/1', 'copy database 1 of a Redis'],
      ],
      synonyms: ['load'],
      load: () => import('../commands/keys/import.ts'),
    }),
    define({
      name: 'export',
      summary: 'print keys and values as JSON Lines, for kv import',
      about: [
        'The lines keep binary keys, the exact bytes of values, content types, deadlines and siblings. An export of the cluster is no snapshot: for one moment, use kv backup, and then --from.',
      ],
      forms: ['[PREFIX]'],
      options: {
        ...{ keyspace, ...range, segment, level, encoding, ...fromBackup, ...cluster },
        'written-at': flag('also print when each value was written'),
        json: flag('print errors as JSON too'),
      },
      args: [0, 1],
      examples: [
        ['--keyspace users > data.jsonl', 'write a keyspace to a file'],
        ['user: | gzip > users.jsonl.gz', 'compress the keys that begin with user:'],
      ],
      synonyms: ['dump'],
      load: () => import('../commands/keys/export.ts'),
    }),
    define({
      name: 'export-unmerged',
      summary: 'print the values that a removed server could not hand back, as kv export does',
      about: [
        'Run it on the server, with the directory that kv status names. If no hand-back of the directory has ended, it prints all its values. The output may include keys that were deleted, and values that were replaced, so read it before you import it.',
      ],
      forms: ['DIR'],
      argPaths: {},
      options: { keyspace, json: flag('print errors as JSON too') },
      args: [1, 1],
      examples: [
        ['.data/store/removed-ID --keyspace users > users.jsonl', 'write the values of one keyspace to a file'],
      ],
      load: () => import('../commands/keys/export-unmerged.ts'),
    }),
  ],
};
