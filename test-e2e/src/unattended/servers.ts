/** A cluster of `kv init` whose servers are processes on this machine. `kv scale` starts and stops them with shell scripts. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { shellWord } from '@kv/local-cluster';
import { kvScript } from '../bundled-command.ts';

export interface ServersOptions {
  /** A new folder, which the caller removes. */
  readonly folder: string;
  /** The first three are for the founders. Each is used once. */
  readonly ports: readonly number[];
  /** The rack of each founder. Default: none. */
  readonly racks?: readonly string[];
  /** Options of the nodes, as variables. */
  readonly environment: Readonly<Record<string, string>>;
  /** Receives the lines of `kv scale`. */
  readonly say: (line: string) => void;
}

const run = promisify(execFile);
const kv = [process.execPath, kvScript].map(shellWord).join(' ');
const founders = 3;

/** Reads an invitation, and leaves its node running. */
const launch = `${kv} join - --only-write --data "$SERVER_NAME" > /dev/null
KV_HANG_DISK_FILE="$PWD/$SERVER_NAME.hang" ${kv} node --config "$SERVER_NAME/node.yaml" > "$SERVER_NAME.log" 2>&1 &
echo $! > "$SERVER_NAME.pid"`;

/** The process has ended by itself if its member has left. */
const stop = `[ ! -e "$SERVER_NAME.pid" ] || kill -9 "$(cat "$SERVER_NAME.pid")" 2> /dev/null || true
rm -rf "$SERVER_NAME" "$SERVER_NAME.pid"`;

export class Servers implements AsyncDisposable {
  readonly #options: ServersOptions;
  #scaler: ChildProcess | undefined;

  constructor(options: ServersOptions) {
    this.#options = options;
  }

  /** Starts `node-1` to `node-3`, and `kv scale`. Returns their addresses. */
  async start(): Promise<string[]> {
    const { folder: cwd, ports, racks, environment, say } = this.#options;
    const env = { ...process.env, ...environment };
    const addresses = ports.slice(0, founders).map((port) => `127.0.0.1:${port}`);
    const placed = addresses.map((address, index) => (racks === undefined ? address : `${address}@${racks[index]}`));
    await run(process.execPath, [kvScript, 'init', ...placed], { cwd });
    for (let number = 1; number <= founders; number += 1) {
      const script = `exec < kv-cluster/$SERVER_NAME.invitation\n${launch}`;
      await run('sh', ['-ec', script], { cwd, env: { ...env, SERVER_NAME: `node-${number}` } });
    }
    const choosePort = `for port in ${ports.slice(founders).join(' ')}; do mkdir port-$port 2> /dev/null && break; done`;
    writeFileSync(this.#path('start.sh'), `${choosePort}\necho 127.0.0.1:$port\n${launch}\n`);
    writeFileSync(this.#path('stop.sh'), `${stop}\n`);
    const args = [kvScript, 'scale', '--start', 'sh -e start.sh', '--stop', 'sh -e stop.sh', '--timeout', '1m'];
    const scaler = spawn(process.execPath, args, { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] });
    createInterface({ input: scaler.stdout }).on('line', (line) => say(`kv scale: ${line}`));
    this.#scaler = scaler;
    return addresses;
  }

  /** The administrator's certificate. */
  get credentials(): { ca: string; certificate: string; key: string } {
    const read = (file: string): string => readFileSync(this.#path(`kv-cluster/${file}`), 'utf8');
    return { ca: read('ca.pem'), certificate: read('admin.pem'), key: read('admin.key') };
  }

  /** The names of the servers that were started, and neither killed nor stopped. */
  get running(): string[] {
    return readdirSync(this.#options.folder).flatMap((file) => /^(.+)\.pid$/.exec(file)?.[1] ?? []);
  }

  kill(name: string): void {
    const pid = Number(readFileSync(this.#path(`${name}.pid`), 'utf8'));
    rmSync(this.#path(`${name}.pid`));
    try {
      if (pid > 0) process.kill(pid, 'SIGKILL');
    } catch {
      // Its member has left.
    }
  }

  hangDisk(name: string): void {
    writeFileSync(this.#path(`${name}.hang`), '');
  }

  resumeDisk(name: string): void {
    rmSync(this.#path(`${name}.hang`));
  }

  /** Flips eight bits in the server's largest sorted run or value file, and returns the name of the file. */
  flipBits(name: string): string {
    const store = this.#path(`${name}/store`);
    const files = readdirSync(store).filter((file) => /\.(run|values)$/.test(file));
    const sized = files.map((file) => ({
      file,
      size: statSync(join(store, file), { throwIfNoEntry: false })?.size ?? 0,
    }));
    const [largest] = sized.sort((a, b) => b.size - a.size);
    if (largest === undefined) throw new Error(`${name} has flushed nothing`);
    const descriptor = openSync(join(store, largest.file), 'r+');
    const byte = Buffer.alloc(1);
    for (let tenth = 1; tenth <= 8; tenth += 1) {
      const at = Math.floor((largest.size * tenth) / 10);
      readSync(descriptor, byte, 0, 1, at);
      writeSync(descriptor, Uint8Array.of(byte.readUInt8() ^ 1), 0, 1, at);
    }
    closeSync(descriptor);
    return largest.file;
  }

  /** The warnings and errors in the logs of all servers, each after the name of its log. */
  warnings(): string[] {
    const logs = readdirSync(this.#options.folder).filter((file) => file.endsWith('.log'));
    return logs.flatMap((log) => {
      const lines = readFileSync(this.#path(log), 'utf8').split('\n');
      return lines
        .filter((line) => line !== '' && !line.includes('"level":30'))
        .slice(-20)
        .map((line) => `${log}: ${line}`);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const scaler = this.#scaler;
    if (scaler?.exitCode === null && scaler.kill('SIGTERM')) await once(scaler, 'exit');
    if (existsSync(this.#options.folder)) for (const name of this.running) this.kill(name);
  }

  #path(file: string): string {
    return join(this.#options.folder, file);
  }
}
