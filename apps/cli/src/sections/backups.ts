import { define, type Section } from '../command-line/command.ts';
import { ca, choice, flag, list, text, yes } from '../command-line/options.ts';

/** `openTarget` checks all URLs itself, because it has advice for each provider. */
const target = (help: string) => ({ ...text('DIR', `${help}: a directory, or s3://BUCKET/FOLDER`), urls: /:/ });
const from = target('where the backups are');
const aws = {
  'aws-credentials': flag(
    'for S3: let the AWS client find and renew credentials, such as those of a profile or a role',
  ),
  'virtual-hosted': flag('for S3: put the bucket into the host name of AWS_ENDPOINT_URL, and not into the path'),
};
const keyFile = { 'key-file': text('FILE', 'the private key of an encrypted backup') };

/** For the commands that read keys from a backup in place of the cluster. */
export const fromBackup = {
  from: target('read a backup, and ask no cluster'),
  name: text('NAME', 'with --from: read this backup as of its own moment (default: the newest data)'),
  at: text('TIME', 'with --from: read the data as of this time, given with its zone; needs kv backup --follow'),
  'accept-data-loss': flag('with --from: go on if some values are corrupted or unavailable'),
  ...keyFile,
  ...aws,
};

export const backups: Section = {
  title: 'Backups',
  commands: [
    define({
      name: 'backup',
      summary: 'copy the running cluster, as it is at one moment',
      about: ['A later backup to the same place copies only the files that are new.'],
      forms: ['--to DIR'],
      options: {
        to: target('where to keep the backups'),
        name: text('NAME', 'the name of the backup (default: the time)'),
        'data-centre': text('NAME', 'back up this data centre; the exit code is 1 if the backup lacks a keyspace'),
        keep: text('NUMBER', 'remove older backups, and keep this many; with --follow, this many days'),
        follow: flag('also copy all later writes, until you stop the command'),
        'skip-verified': text('DURATION', 'skip the files that were verified within this time, such as 7d'),
        rate: text('MIB', 'read at most this many MiB a second on each node, for copying and verifying together'),
        'encrypt-to': list('KEY', 'encrypt the backup for this public key; see kv backup key'),
        'allow-unencrypted': flag(
          'make an unencrypted backup, although the other backups of this cluster there are encrypted',
        ),
        ...aws,
        verify: flag('make no backup, but do what kv backup verify does'),
        ca,
      },
      args: [0, 0],
      examples: [
        ['--to backups', 'make a backup'],
        ['--to s3://acme/kv --follow --keep 7', 'allow a restore to any moment of the last seven days'],
      ],
      synonyms: ['snapshot', 'dump'],
      load: () => import('../commands/backup/make.ts'),
    }),
    define({
      name: 'backup list',
      summary: 'show the backups, the newest first',
      forms: ['--from DIR'],
      options: { from, ...aws },
      args: [0, 0],
      examples: [['--from backups', 'show their names, times and keyspaces']],
      load: () => import('../commands/backup/list.ts'),
    }),
    define({
      name: 'backup verify',
      summary: 'read the backups, and say which of them are good',
      about: ['It needs no cluster. The exit code is 1 if a backup is corrupted.'],
      forms: ['--from DIR'],
      options: { from, name: text('NAME', 'verify only this backup'), ...keyFile, ...aws },
      args: [0, 0],
      examples: [['--from backups', 'check every file against its checksum']],
      synonyms: ['check'],
      load: () => import('../commands/backup/verify.ts'),
    }),
    define({
      name: 'backup key',
      summary: 'make a key for encrypted backups',
      about: ['It writes the private key into a file, and prints the public key. Keys of age-keygen work too.'],
      forms: ['--to FILE'],
      options: { to: text('FILE', 'a new file for the private key') },
      args: [0, 0],
      examples: [['--to backup.key', 'make a key']],
      synonyms: ['encrypt', 'keygen'],
      load: () => import('../commands/backup/key.ts'),
    }),
    define({
      name: 'restore',
      summary: 'write a backup to a running cluster',
      about: [
        'Without --keyspace it restores all keyspaces, and refuses if one of them has values in the cluster.',
        'If it is interrupted, run the same command again to resume it.',
        'With --prefix it writes into the live keyspace, and only keys that are absent, also those that were deleted on purpose. Writes during the restore stay.',
      ],
      forms: ['--from DIR'],
      options: {
        from,
        name: text('NAME', 'the backup to restore (default: the newest)'),
        at: text('TIME', 'restore the data as of this time, given with its zone; needs kv backup --follow'),
        keyspace: {
          ...list('NAME', 'restore only this keyspace, and replace its values, but keep its settings'),
          short: 'k',
        },
        as: text('NAME', 'with one --keyspace: restore it under this name, beside the present one'),
        prefix: text('PREFIX', 'with one --keyspace: restore only the absent keys that have this prefix'),
        replace: flag('with --prefix: also restore the keys that have another value now; it deletes no key'),
        encoding: choice(['base64url'], 'the prefix is in this encoding, so it can be any bytes'),
        'dry-run': flag('read the backup and say what it would restore, but change nothing'),
        'ignore-room': flag('write even if a node seems to lack disk space, and do not pause for it'),
        'accept-data-loss': flag(
          'restore everything else if some values are corrupted, unavailable or cannot be written',
        ),
        ...keyFile,
        ...aws,
        yes: { ...yes, help: 'do not ask before values are replaced, or an old restore resumes' },
        ca,
      },
      args: [0, 0],
      examples: [
        ['--from backups', 'write the newest backup to a new cluster'],
        ['--from backups --keyspace users --at 2026-12-31T23:59:00Z', 'restore one keyspace to its state at this time'],
        ['--from backups --keyspace users --as users-old', 'look at old values, and leave the present ones alone'],
        ['--from backups --keyspace app --prefix tenant/acme/', 'bring back the deleted keys of one tenant'],
      ],
      load: () => import('../commands/restore.ts'),
    }),
  ],
};
