/** Starts the processes that generate load, and divides the load among them. */
import type { ChildProcess } from 'node:child_process';
import { availableParallelism } from 'node:os';
import type { Recorded } from '../measurement/histogram.ts';
import { forkProgram } from '../run/run-child.ts';
import { addUp, type Job, type Outcome, type Stage } from './outcome.ts';
import type { Target } from './workloads.ts';

interface Running {
  readonly child: ChildProcess;
  /** Resolves when it is gone, with how it ended: `SIGKILL`, `exit 1`. */
  readonly ended: Promise<string>;
}

const program = new URL('./client-process', import.meta.url);
/** One process cannot offer four times what the nodes do. More processes than processors only add switches. */
const processes = availableParallelism() < 4 ? 2 : 4;

export class Clients implements AsyncDisposable {
  readonly #running: readonly Running[];

  constructor(target: Target, signal: AbortSignal) {
    this.#running = Array.from({ length: processes }, () => start([JSON.stringify(target)], signal));
  }

  get pids(): number[] {
    return this.#running.flatMap(({ child }) => child.pid ?? []);
  }

  /** The stages and `maxRunning` describe all processes together. Returns the outcome of each stage. */
  async run(stages: readonly Stage[], maxRunning?: number): Promise<Outcome[]> {
    const share = stages.map((stage) =>
      'callers' in stage
        ? { ...stage, callers: Math.ceil(stage.callers / processes) }
        : { ...stage, perSecond: stage.perSecond / processes },
    );
    const job = { stages: share, ...(maxRunning !== undefined && { maxRunning: Math.ceil(maxRunning / processes) }) };
    const answers = await Promise.all(this.#running.map((one) => ask(one, job)));
    return stages.map((_, index) => addUp(answers.flatMap((outcomes) => outcomes[index] ?? [])));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#running) child.kill('SIGKILL');
    await Promise.all(this.#running.map(({ ended }) => ended));
  }
}

function start(argv: readonly string[], signal: AbortSignal): Running {
  const child = forkProgram(program, argv, { signal, killSignal: 'SIGKILL' });
  const ended = new Promise<string>((resolve) => {
    child.on('exit', (code, killedBy) => resolve(killedBy ?? `exit ${code}`));
    child.on('error', (error) => {
      // One that was started ends after an error too, as when the run is aborted.
      if (child.pid === undefined) resolve(error.message);
    });
  });
  return { child, ended };
}

async function ask({ child, ended }: Running, job: Job): Promise<Outcome<Recorded>[]> {
  const answered = new Promise<Outcome<Recorded>[]>((resolve) => {
    child.once('message', (message) => resolve(message as Outcome<Recorded>[]));
  });
  child.send(job);
  const answer = await Promise.race([answered, ended]);
  if (typeof answer === 'string') throw new Error(`a process with a client ended: ${answer}`);
  return answer;
}
