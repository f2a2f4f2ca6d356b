/** The worker thread as the server sees it. It is watched from outside, because a script can catch the interpreter's own limits. */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { Worker } from 'node:worker_threads';
import type { ScriptCall, ScriptResult, ScriptTask } from '../store/script-runner.ts';

/** The worker's answer to a list of tasks. */
export interface Slice {
  /** Those of the first tasks, at least one. */
  readonly results: readonly ScriptResult[];
  /** True if the worker stopped because its calls took long or returned much. */
  readonly isSliceUsed: boolean;
}

/** The thread has ended, and all results of the list are lost. */
interface Loss {
  readonly failure: string;
  /** The call that was running. Undefined if the thread had not begun. */
  readonly call: ScriptCall | undefined;
}

const timeLimitMs = 1000;
/** The watchdog counts checks, not time, so that a pause of the whole process ends no script. */
const maxChecks = 10;
/** For JavaScript. Lua has 64 MiB of its own, which are fixed in its WebAssembly module. */
const resourceLimits = { maxOldGenerationSizeMb: 128, maxYoungGenerationSizeMb: 8 };

export class ScriptThread {
  hasEnded = false;
  /** The number of calls of the present list that the worker has begun. */
  readonly #begun = new Int32Array(new SharedArrayBuffer(4));
  readonly #worker: Worker;
  #running: { readonly tasks: readonly ScriptTask[]; readonly finish: (outcome: Slice | Loss) => void } | undefined;

  constructor() {
    const { entry, execArgv } = workerProgram();
    this.#worker = new Worker(entry, { workerData: this.#begun, env: {}, execArgv, resourceLimits });
    this.#worker.on('message', (slice: Slice) => this.#running?.finish(slice));
    this.#worker.on('error', (error: Error) => this.#lose(this.#describe(error)));
    this.#worker.on('exit', () => this.#lose('the interpreter has ended'));
    this.#worker.unref();
  }

  /** Call it again only when the promise has resolved. */
  run(tasks: readonly ScriptTask[]): Promise<Slice | Loss> {
    Atomics.store(this.#begun, 0, 0);
    this.#worker.postMessage(tasks);
    let [seen, checks] = [0, 0];
    const watchdog = setInterval(() => {
      const begun = Atomics.load(this.#begun, 0);
      checks = begun > 0 && begun === seen ? checks + 1 : 0;
      seen = begun;
      if (checks >= maxChecks) this.#lose(`the script ran for more than ${timeLimitMs} ms`);
    }, timeLimitMs / maxChecks);
    return new Promise((resolve) => {
      const finish = (outcome: Slice | Loss): void => {
        clearInterval(watchdog);
        this.#running = undefined;
        resolve(outcome);
      };
      this.#running = { tasks, finish };
    });
  }

  end(): void {
    this.hasEnded = true;
    void this.#worker.terminate();
  }

  #lose(reason: string): void {
    this.end();
    const call = this.#running?.tasks.flatMap(({ calls }) => calls)[Atomics.load(this.#begun, 0) - 1];
    this.#running?.finish({ failure: `${reason}; nothing was changed`, call });
  }

  #describe({ message, code }: NodeJS.ErrnoException): string {
    if (Atomics.load(this.#begun, 0) === 0) return `the interpreter for scripts could not start: ${message}`;
    const isOutOfMemory = code === 'ERR_WORKER_OUT_OF_MEMORY' || message.includes('OOM');
    return isOutOfMemory
      ? 'the script needed more than 64 MiB of memory'
      : `the script crashed the interpreter (${message})`;
  }
}

/** Bundles put `script-worker.js` beside this code. The sources, which tests run, need a loader for TypeScript. */
function workerProgram(): { entry: URL; execArgv: string[] } {
  const here = import.meta.url;
  if (!here.endsWith('.ts')) return { entry: new URL('script-worker.js', here), execArgv: [] };
  const api = new URL('esm/api/index.mjs', pathToFileURL(createRequire(here).resolve('tsx')));
  const loader = `import { register } from '${api.href}'; register();`;
  return {
    entry: new URL('script-worker.ts', here),
    execArgv: ['--import', `data:text/javascript,${encodeURIComponent(loader)}`],
  };
}
