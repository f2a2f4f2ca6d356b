/**
 * The commands that a hint names. A hint is right only if it can be typed as it stands: it leads to the same data folder
 * and keeps what was asked for, but for what it says to change.
 */
import { fileURLToPath } from 'node:url';

/** Where `npm start` keeps its data when it is not told. */
export const defaultDataFolder: string = fileURLToPath(new URL('../../../.data', import.meta.url));

/** How the user starts a cluster and a node: by the npm scripts of a checkout, or by the installed command `kv`. */
export interface Launcher {
  readonly start: string;
  readonly node: string;
  /** What stands between a command and its options: npm keeps options for itself unless `--` comes before them. */
  readonly separator: '' | '--';
  /** Absolute path of the data folder that the commands use when none is named. */
  readonly data: string;
}

const npmScripts: Launcher = { start: 'npm start', node: 'npm run node', separator: '--', data: defaultDataFolder };

export interface Asked {
  /** Default: the npm scripts. */
  readonly launcher?: Launcher | undefined;
  readonly nodes?: number | undefined;
  /** `'free'` cannot be asked for on the command line. */
  readonly port?: number | 'free' | undefined;
  readonly autoscale?: Bounds | undefined;
}

/** Between how many nodes the cluster chooses by itself. */
export interface Bounds {
  readonly from: number;
  readonly to: number;
}

export class CommandLines {
  readonly #data: string;
  readonly #asked: Asked;

  /**
   * @param data absolute path of the data folder.
   * @param asked what `npm start` was asked for; nothing for a command that has no such options.
   */
  constructor(data: string, asked: Asked = {}) {
    this.#data = data;
    this.#asked = asked;
  }

  /** Starts the cluster over the same data folder, as it was asked for. An option changed to `undefined` is left out. */
  start(changes: Asked = {}): string {
    return this.#start(changes, this.#dataArgument());
  }

  /** Starts a cluster over another data folder, which stands as `DIR`: the reader chooses it. */
  startElsewhere(changes: Asked = {}): string {
    return this.#start(changes, ['--data', 'DIR']);
  }

  /** Starts one node of the cluster in the same data folder. */
  node(number: number): string {
    const { node, separator } = this.#launcher;
    return commandLine(node, separator, [number, ...this.#dataArgument()]);
  }

  #start(changes: Asked, dataArgument: readonly string[]): string {
    const { nodes, port, autoscale } = { ...this.#asked, ...changes };
    const words: (string | number)[] = [];
    // The cluster chooses how many, and has grown since perhaps.
    if (nodes !== undefined && autoscale === undefined) words.push('--nodes', nodes);
    if (typeof port === 'number') words.push('--port', port);
    if (autoscale !== undefined) words.push('--autoscale', formatBounds(autoscale));
    words.push(...dataArgument);
    const { start, separator } = this.#launcher;
    return commandLine(start, separator, words);
  }

  get #launcher(): Launcher {
    return this.#asked.launcher ?? npmScripts;
  }

  #dataArgument(): readonly string[] {
    return this.#data === this.#launcher.data ? [] : ['--data', shellWord(this.#data)];
  }
}

export function formatBounds({ from, to }: Bounds): string {
  return `${from}..${to}`;
}

function commandLine(command: string, separator: string, words: readonly (string | number)[]): string {
  if (words.length === 0) return command;
  return [command, ...(separator === '' ? [] : [separator]), ...words].join(' ');
}

/** The text as one word of a POSIX shell, quoted where it must be. */
export function shellWord(text: string): string {
  return /^[\w./:@%+,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
