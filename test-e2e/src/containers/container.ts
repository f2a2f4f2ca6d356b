/**
 * What an image does once it runs, without an engine for containers: its command gets a root of its own, in which it can write
 * nothing but volumes, and runs as the image's user.
 */
import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import { workspace } from '../bundled-command.ts';

/** The last stage of a Dockerfile. */
export interface Image {
  /** `UID:GID` */
  readonly user: string;
  readonly folder: string;
  /** Each is `NAME=VALUE`. */
  readonly variables: readonly string[];
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
}

export interface Mount {
  readonly from: string;
  /** Absolute. */
  readonly to: string;
  readonly isWritable?: boolean;
}

export function readImage(dockerfile: string): Image {
  const stage = dockerfile.split(/^FROM /m).at(-1) ?? '';
  const argumentOf = (instruction: string): string => {
    const found = new RegExp(`^${instruction} (.*)$`, 'm').exec(stage)?.[1];
    if (found === undefined) throw new Error(`the Dockerfile has no ${instruction}`);
    return found;
  };
  const wordsOf = (instruction: string) => JSON.parse(argumentOf(instruction)) as string[];
  return {
    user: argumentOf('USER'),
    folder: argumentOf('WORKDIR'),
    variables: stage.match(/(?<=^ENV ).*/gm) ?? [],
    entrypoint: wordsOf('ENTRYPOINT'),
    command: wordsOf('CMD'),
  };
}

/** The system's programs, and the package where the image has it installed. */
const image: readonly Mount[] = [
  ...['/usr', '/proc', '/dev', '/etc/nsswitch.conf'].map((path) => ({ from: path, to: path })),
  { from: dirname(process.execPath), to: '/opt/node' },
  { from: workspace, to: '/opt/kv' },
];

export interface ContainerOptions {
  readonly mounts: readonly Mount[];
  readonly hostname?: string | undefined;
}

/** Starts the command in a container, to be put behind what enters its network. Needs root. */
export function inContainer(
  { user, folder, variables }: Image,
  { mounts, hostname = 'container' }: ContainerOptions,
  command: readonly string[],
): string[] {
  const script = [
    'set -e',
    `hostname ${hostname}`,
    'mount -t tmpfs container /mnt',
    'cd /mnt',
    'mkdir -p opt/bin',
    'ln -s usr/bin usr/lib usr/lib64 .',
    ...[...image, ...mounts].flatMap(({ from, to, isWritable = false }) => [
      statSync(from).isDirectory() ? `mkdir -p .${to}` : `mkdir -p .${dirname(to)} && touch .${to}`,
      `mount --rbind '${from}' .${to}`,
      ...(isWritable ? [] : [`mount -o remount,bind,ro .${to}`]),
    ]),
    'ln -s ../kv/dist/cli/kv.cjs opt/bin/kv',
    'ln -s ../kv/deploy/health-check.cjs opt/bin/kv-health',
    'mount -o remount,ro .',
    `exec chroot --userspec=${user} . env --chdir=${folder} ${variables.join(' ')} PATH=/opt/bin:/opt/node:/usr/bin "$@"`,
  ];
  return ['unshare', '--mount', '--uts', 'sh', '-c', script.join('\n'), 'sh', ...command];
}
