/**
 * Runs the scripts of all connections in one worker thread, which starts at the first script. The tasks that arrive while
 * the thread works go to it in one message. If a script exceeds a limit, the thread is ended, and a new one runs the others.
 */
import { ReplyError } from '../protocol/reply.ts';
import type { ScriptResult, ScriptRunner, ScriptTask } from '../store/script-runner.ts';
import { ScriptCache } from './script-cache.ts';
import { ScriptThread } from './script-thread.ts';

interface Waiting {
  readonly task: ScriptTask;
  readonly resolve: (result: ScriptResult) => void;
  readonly reject: (error: ReplyError) => void;
}

/** Tasks that the thread does not reach in its slice are copied to it again. */
const maxTasksInMessage = 64;

/** Lua for `EVAL`. Give all sessions the same object as `scripts`. It needs the package `lua-redis-wasm`. */
export class Scripts extends ScriptCache implements ScriptRunner {
  #waiting: Waiting[] = [];
  #thread: ScriptThread | undefined;
  #isWorking = false;
  #isClosed = false;

  run(task: ScriptTask): Promise<ScriptResult> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ task, resolve, reject });
      if (this.#isWorking) return;
      this.#isWorking = true;
      // The other tasks of this turn of the event loop share the message.
      setImmediate(() => void this.#work());
    });
  }

  /** Ends the thread. Scripts that have not finished fail, and write nothing. An idle thread keeps no process alive. */
  close(): void {
    this.#isClosed = true;
    this.#thread?.end();
  }

  async #work(): Promise<void> {
    while (this.#waiting.length > 0 && !this.#isClosed) {
      const thread = this.#liveThread();
      if (thread === undefined) break;
      const sent = this.#waiting.slice(0, maxTasksInMessage);
      const outcome = await thread.run(sent.map(({ task }) => task));
      if ('results' in outcome) {
        this.#waiting.splice(0, outcome.results.length);
        outcome.results.forEach((result, index) => sent[index]?.resolve(result));
        const last = outcome.results.length - 1;
        const call = sent[last]?.task.calls[(outcome.results[last]?.replies.length ?? 0) - 1];
        if (outcome.isSliceUsed) this.#sendBack(call?.client);
      } else if (this.#isClosed) break;
      else if (outcome.call === undefined) this.#rejectAll(new ReplyError(outcome.failure));
      else {
        outcome.call.failure = outcome.failure;
        this.#sendBack(outcome.call.client);
      }
    }
    if (this.#isClosed) this.#rejectAll(new ReplyError('the server is stopping; nothing was changed', 'TRYAGAIN'));
    this.#isWorking = false;
  }

  /** Fails the waiting tasks if no thread can start, as when the system has none left. */
  #liveThread(): ScriptThread | undefined {
    try {
      return this.#thread?.hasEnded === false ? this.#thread : (this.#thread = new ScriptThread());
    } catch (error) {
      const message = `the interpreter for scripts could not start: ${(error as Error).message}; nothing was changed`;
      this.#rejectAll(new ReplyError(message));
      return undefined;
    }
  }

  /** Lets all other connections go before one whose script was slow. */
  #sendBack(client: number | undefined): void {
    const isTheirs = ({ task }: Waiting): number => Number(task.calls[0]?.client === client);
    this.#waiting.sort((a, b) => isTheirs(a) - isTheirs(b));
  }

  #rejectAll(error: ReplyError): void {
    for (const { reject } of this.#waiting.splice(0)) reject(error);
  }
}
