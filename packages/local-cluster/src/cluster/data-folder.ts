/**
 * The data folder of a local cluster. `@kv/member-host` defines `cluster.json` and the node folders; this class adds the other files.
 *
 *     .data/
 *       cluster.json     the cluster id and the members
 *       topology.json    the nodes' configuration, with addresses; written at each start
 *       starter.lock     the process that runs this cluster
 *       starter.url      where this process offers "Try it"
 *       node-1.pid       the process that runs this node, and the process that launched it
 *       node-1.hang      present while "Try it" hangs the disk of this node
 *       node-1/          the node's own files, and node.log
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { FolderError, prepareDataFolder, readCluster, type RememberedCluster, writeCluster } from '@kv/member-host';
import { findUrlAsPath, markCreated, readFolderHolder, writeFileAtomically } from '@kv/member-host/internal';
import { type Asked, CommandLines } from './command-lines.ts';
import { LocalClusterError } from './errors.ts';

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
    const url = findUrlAsPath(path);
    if (url !== undefined && url.existing === undefined)
      throw new LocalClusterError('INVALID_OPTION', `the option data ${url.message}`);
    if (path !== '') return;
    throw new LocalClusterError(
      'INVALID_OPTION',
      `the data directory needs a name, got an empty one: ${this.commands.startElsewhere()}`,
    );
  }

  get topologyFile(): string {
    return join(this.path, 'topology.json');
  }

  get lockFile(): string {
    return join(this.path, 'starter.lock');
  }

  get #starterFile(): string {
    return join(this.path, 'starter.url');
  }

  /** Nodes that other terminals start learn the origin of "Try it" from here. */
  readStarter(): string | undefined {
    return readIfAny(this.#starterFile);
  }

  writeStarter(origin: string | undefined): void {
    writeOrRemove(this.#starterFile, origin);
  }

  /** The `--cors` of the running cluster, also for the nodes that other terminals start. */
  readCors(): string | undefined {
    return readIfAny(join(this.path, 'cors'));
  }

  writeCors(origins: string | undefined): void {
    writeOrRemove(join(this.path, 'cors'), origins);
  }

  /** The `--heal-after` of the running cluster, also for the nodes that other terminals start. */
  readHealAfter(): string | undefined {
    return readIfAny(join(this.path, 'heal-after'));
  }

  writeHealAfter(time: string | undefined): void {
    writeOrRemove(join(this.path, 'heal-after'), time);
  }

  nodeFolder(name: string): string {
    return join(this.path, name);
  }

  /** False if the node has never started, or its folder was emptied. */
  hasData(name: string): boolean {
    return existsSync(join(this.nodeFolder(name), 'identity.json'));
  }

  nodeLog(name: string): string {
    return join(this.path, name, 'node.log');
  }

  /** While this file exists, the disk of the node hangs. */
  nodeHangFile(name: string): string {
    return join(this.path, `${name}.hang`);
  }

  nodePidFile(name: string): string {
    return join(this.path, `${name}.pid`);
  }

  /** Makes the folder, and refuses one that cannot be written or holds another program's files. */
  prepare(): void {
    this.#withHint(() => prepareDataFolder(this.path));
  }

  /** Returns undefined if the folder has never held a cluster. */
  readCluster(): RememberedCluster | undefined {
    return this.#withHint(() => readCluster(this.path));
  }

  writeCluster(cluster: RememberedCluster): void {
    writeCluster(this.path, cluster);
  }

  /** Records that a member has its identity on disk. */
  markCreated(id: string): void {
    this.#withHint(() => markCreated(this.path, id));
  }

  /** Returns the reason for a failed start: an application that has the folder open with `openKv`, or else the error itself. */
  withHolder(cause: unknown): unknown {
    const holder = readFolderHolder(this.path);
    if (holder === undefined) return cause;
    const serving = holder.address === undefined ? 'call await kv.serve() in it' : `use it at kv://${holder.address}`;
    const found = `${this.path} is in use by an application (process ${holder.pid}), with openKv`;
    return new LocalClusterError('DATA_IN_USE', `${found}: stop the application, or ${serving}`, { cause });
  }

  /** Ends the message of a refusal with the command that starts a cluster in another folder. */
  #withHint<Result>(run: () => Result): Result {
    try {
      return run();
    } catch (cause) {
      if (!(cause instanceof FolderError) || cause.code === 'FOLDER_UNAVAILABLE') throw cause;
      throw new LocalClusterError(cause.code, `${cause.message}: ${this.commands.startElsewhere()}`, { cause });
    }
  }
}

function readIfAny(file: string): string | undefined {
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}

function writeOrRemove(file: string, text: string | undefined): void {
  if (text === undefined) rmSync(file, { force: true });
  else writeFileAtomically(file, text);
}
