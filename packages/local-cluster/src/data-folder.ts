/**
 * The data folder of a local cluster, and the one place that knows its file names.
 *
 *     .data/
 *       cluster.json     what the starter remembers: cluster id, members, who was created
 *       topology.json    what the nodes are given: addresses too, written at each start
 *       starter.lock     the process that runs this cluster
 *       node-1.pid       the process that runs this node, and the process that launched it
 *       node-1/          the node's own files, and node.log
 */
import { closeSync, existsSync, fsyncSync, openSync, readdirSync, renameSync, rmSync, writeSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { FolderError, makeFolder } from '@kv/member-host';
import { type Asked, CommandLines } from './command-lines.ts';
import { LocalClusterError, systemErrorCode } from './errors.ts';

/** Knows the paths inside one data folder. Only `prepare` reads or writes. */
export class DataFolder {
  readonly path: string;
  /** The commands that work on this folder, for hints. */
  readonly commands: CommandLines;

  /**
   * @param path absolute, or relative to the working directory of this process. An empty one is refused: it would be
   *   the working directory itself.
   * @param asked the options of `npm start`, which hints repeat.
   */
  constructor(path: string, asked: Asked = {}) {
    this.path = resolve(path);
    this.commands = new CommandLines(this.path, asked);
    if (path !== '') return;
    throw new LocalClusterError(
      'INVALID_OPTION',
      `the data folder needs a name, got an empty one: ${this.commands.startElsewhere()}`,
    );
  }

  get clusterFile(): string {
    return join(this.path, 'cluster.json');
  }

  get topologyFile(): string {
    return join(this.path, 'topology.json');
  }

  get lockFile(): string {
    return join(this.path, 'starter.lock');
  }

  nodeFolder(name: string): string {
    return join(this.path, name);
  }

  nodeLog(name: string): string {
    return join(this.path, name, 'node.log');
  }

  nodePidFile(name: string): string {
    return join(this.path, `${name}.pid`);
  }

  /**
   * Creates the folder and checks that it is writable, before any process starts. Refuses a folder with foreign files
   * before it writes anything.
   */
  prepare(): void {
    this.#try(() => makeFolder(this.path));
    this.#refuseStrangers();
    const probe = join(this.path, `.probe-${process.pid}`);
    this.#try(() => {
      closeSync(openSync(probe, 'w'));
      rmSync(probe);
    });
  }

  #try(write: () => void): void {
    try {
      write();
    } catch (error) {
      const code = systemErrorCode(error);
      const what = error instanceof FolderError ? error.message : `cannot write in it (${code})`;
      throw new LocalClusterError(
        'DATA_UNWRITABLE',
        `cannot use the data folder ${this.path}: ${what}: choose a folder that you can write in: ` +
          this.commands.startElsewhere(),
        { cause: error },
      );
    }
  }

  #refuseStrangers(): void {
    if (existsSync(this.clusterFile)) return;
    const strangers = readdirSync(this.path).filter((name) => !ownNames.test(name) && !emptyFolderNames.has(name));
    const [first] = strangers.sort();
    if (first === undefined) return;
    const others = strangers.length === 1 ? '' : ` and ${strangers.length - 1} more`;
    throw new LocalClusterError(
      'DATA_FOREIGN',
      `${this.path} is not the data folder of a cluster, but holds ${first}${others}: choose a new or empty folder: ` +
        this.commands.startElsewhere(),
    );
  }
}

/**
 * The files that an interrupted start leaves behind. Node folders without `cluster.json` get a better message in
 * `readCluster`.
 */
const ownNames =
  /^(starter\.lock|topology\.json|node-\d+(\.pid)?|\.probe-\d+|.+\.json\.\d+\.tmp|node-\d+\.pid\.\d+\.tmp)$/;

/** Operating systems create these entries in folders that users regard as empty. */
const emptyFolderNames = new Set(['lost+found', '.DS_Store']);

/** Replaces a file so that a crash leaves either the old text or the new, never a part. */
export function writeFileAtomically(path: string, text: string): void {
  const temporary = `${path}.${process.pid}.tmp`;
  const file = openSync(temporary, 'w');
  try {
    writeSync(file, text);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  renameSync(temporary, path);
  const folder = openSync(dirname(path), 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
