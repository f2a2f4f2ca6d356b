/** The terminal and the hints of the commands that run a local cluster. */
import { resolve } from 'node:path';
import type { Launcher, Terminal } from '@kv/local-cluster';
import { withoutEcho } from '@kv/node/system';
import { CommandError } from './command-error.ts';
import { isTerminal } from './paint.ts';
import { say, sayError, warn } from './say.ts';
import { endByInterrupt } from './until-stopped.ts';

export function launcherOf(kv: string): Launcher {
  return { start: `${kv} start`, node: `${kv} node`, separator: '', data: resolve('.data') };
}

/** Shows one step at a time with its seconds: in place on a terminal, line by line in a log, and as lines of JSON for `--json`. */
export function createTerminal(json: boolean): Terminal {
  const stream = process.stdout;
  const inPlace = isTerminal(stream) && !json;
  // A closed terminal or pipe must not end the process before it has stopped its nodes.
  stream.on('error', () => undefined);
  const clear = inPlace ? '\r\u001B[K' : '';
  let timer: NodeJS.Timeout | undefined;
  const line = (text: string): void => say(`${clear}${text}`);
  const endStep = (text: string): void => {
    clearInterval(timer);
    line(text);
  };
  return {
    line,
    problem(text, code) {
      if (!json) return endStep(text);
      clearInterval(timer);
      if (code === undefined) warn(text);
      else sayError(new CommandError(text, code));
    },
    step(label) {
      const started = performance.now();
      const show = (): void => {
        const text = `… ${label} ${since(started)}`;
        if (inPlace) stream.write(`${clear}${text}`);
        else line(text);
      };
      show();
      clearInterval(timer);
      timer = setInterval(show, inPlace ? 1_000 : 10_000).unref();
      return (outcome) => endStep(`${outcome} ${since(started)}`);
    },
    onInterrupt(listener) {
      const once = withoutEcho(listener);
      for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, once);
      process.on('SIGINT', () => endByInterrupt());
    },
  };
}

function since(started: number): string {
  const elapsedMs = performance.now() - started;
  return `${(elapsedMs / 1000).toFixed(elapsedMs < 10_000 ? 1 : 0)} s`;
}
