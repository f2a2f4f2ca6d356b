/** Adapts the progress display to the terminal interface of @kv/local-cluster. */
import { onInterrupt } from './interrupts.mjs';

/** @param {import('./progress.mjs').Progress} progress */
export function createTerminal(progress) {
  return {
    ...progress,
    /** @param {() => void} listener */
    onInterrupt(listener) {
      onInterrupt(() => listener());
    },
  };
}
