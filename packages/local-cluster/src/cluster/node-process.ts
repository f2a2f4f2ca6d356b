/**
 * The process of one node, from spawn to exit. It reports over an IPC channel, whose closing also tells it that its
 * parent has died. It has its own process group, so that a Ctrl-C in the terminal reaches it only through its parent.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { makeFolder } from '@kv/member-host';

export interface NodeCommand {
  /** The node's main script. */
  readonly program: string;
  readonly name: string;
  /** The node's own folder. */
  readonly data: string;
  /** The options that name the cluster which it belongs to or joins. */
  readonly origin: readonly string[];
  /** Receives everything that the node prints, appended. */
  readonly logFile: string;
  readonly launch: NodeLaunch;
}

/** Changes how the process of a node is started. */
export interface NodeLaunch {
  /** A wrapper that replaces itself with the command after it, such as `nsenter --mount=…`. */
  readonly through?: readonly string[];
  /** Additional environment variables. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** How a process ended. `message` is the last reason that it gave, if any. */
export type NodeExit =
  /** It gave its data to the others first, and is no member any more. */
  | { readonly how: 'left' }
  | { readonly how: 'exit'; readonly code: number; readonly message?: string }
  | { readonly how: 'signal'; readonly signal: NodeJS.Signals; readonly message?: string };

type NodeMessage =
  { readonly type: 'listening' | 'ready' | 'left' } | { readonly type: 'failed'; readonly message: string };

const longestTail = 4096;

export class NodeProcess {
  readonly pid: number;
  /** Settles once, when the process is gone; never rejects. */
  readonly exited: Promise<NodeExit>;
  /** The node listens on its address and has its identity on disk. False if it ended before. */
  readonly listening: Promise<boolean>;
  /** The node sees every member that it can reach. False if it ended before. */
  readonly ready: Promise<boolean>;
  readonly #child: ChildProcess;
  readonly #log: number;
  #tail = '';
  /** The number of lines that could not be written to the log. */
  #lostLines = 0;
  #failure: string | undefined;
  #hasLeft = false;

  constructor(command: NodeCommand) {
    makeFolder(dirname(command.logFile));
    this.#log = openSync(command.logFile, 'a');
    const { through = [], environment = {} } = command.launch;
    const [file = '', ...args] = [...through, process.execPath, command.program, ...argumentsOf(command)];
    const child = spawn(file, args, {
      stdio: ['ignore', this.#log, 'pipe', 'ipc'],
      detached: true,
      // A node cannot size its own thread pool: it needs 32 threads for reads of the disk, and some for syncs.
      env: { UV_THREADPOOL_SIZE: '40', ...process.env, ...environment },
    });
    // An error here means that a signal or a message came too late. `close` reports the end of the process.
    child.on('error', (error) => this.#keep(`${error.message}\n`));
    // A spawn of our own interpreter fails only when the system is out of processes or memory.
    if (child.pid === undefined) throw new Error(`could not start a process for ${command.name}`);
    this.#child = child;
    this.pid = child.pid;
    child.stderr?.setEncoding('utf8').on('data', (text: string) => this.#keep(text));
    child.on('message', (message) => this.#note(message as NodeMessage));
    this.exited = new Promise((resolve) => {
      child.once('close', (code, signal) => {
        closeSync(this.#log);
        resolve(this.#describeExit(code, signal));
      });
    });
    this.listening = this.#told('listening');
    this.ready = this.#told('ready');
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  kill(signal: NodeJS.Signals): void {
    if (this.running) this.#child.kill(signal);
  }

  /** Asks the process to stop, and kills it after `timeoutMs`. */
  async stop(timeoutMs: number): Promise<NodeExit> {
    this.kill('SIGTERM');
    // A paused process receives the request only when it runs again.
    this.kill('SIGCONT');
    const force = setTimeout(() => this.kill('SIGKILL'), timeoutMs);
    try {
      return await this.exited;
    } finally {
      clearTimeout(force);
    }
  }

  /** Calls the listener each time that the node becomes ready. A node that healing has removed joins again in its process. */
  onReady(listener: () => void): void {
    this.#child.on('message', (message) => {
      if ((message as NodeMessage).type === 'ready') listener();
    });
  }

  #told(type: 'listening' | 'ready'): Promise<boolean> {
    const told = new Promise<boolean>((resolve) => {
      this.#child.on('message', (message) => {
        if ((message as NodeMessage).type === type) resolve(true);
      });
    });
    return Promise.race([told, this.exited.then(() => false)]);
  }

  #note(message: NodeMessage): void {
    if (message.type === 'failed') this.#failure = message.message;
    if (message.type === 'left') this.#hasLeft = true;
  }

  /** Drops text that does not fit on the disk: a full disk must not end the process that the nodes depend on. */
  #keep(text: string): void {
    this.#tail = (this.#tail + text).slice(-longestTail);
    try {
      if (this.#lostLines > 0) writeSync(this.#log, `${this.#lostLines} lines could not be written here\n`);
      this.#lostLines = 0;
      writeSync(this.#log, text);
    } catch {
      this.#lostLines += text.split('\n').length - 1;
    }
  }

  #describeExit(code: number | null, signal: NodeJS.Signals | null): NodeExit {
    if (this.#hasLeft) return { how: 'left' };
    const said = this.#failure ?? this.#tail.trim().split('\n').at(-1) ?? '';
    const message = said === '' ? {} : { message: said };
    if (signal !== null) return { how: 'signal', signal, ...message };
    return { how: 'exit', code: code ?? 1, ...message };
  }
}

/** `was killed by SIGKILL`, or `ended with code 1: why`. */
export function describeExit(exit: NodeExit): string {
  if (exit.how === 'left') return 'has left the cluster';
  if (exit.how === 'signal') return `was killed by ${exit.signal}`;
  return exit.message === undefined ? `ended with code ${exit.code}` : `ended with code ${exit.code}: ${exit.message}`;
}

function argumentsOf({ origin, name, data }: NodeCommand): string[] {
  return [...origin, '--node', name, '--data', data];
}
