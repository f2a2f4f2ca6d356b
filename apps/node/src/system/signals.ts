/** Handles the signals that ask this process to stop. */

const echoMs = 500;

/**
 * Returns a signal listener that ignores an immediate duplicate. A process that npx has started gets each Ctrl-C twice: from the terminal,
 * which signals all foreground processes, and from npm, which forwards its own signal. Only a later signal is a second request.
 */
export function withoutEcho(run: () => void): () => void {
  let lastMs = Number.NEGATIVE_INFINITY;
  return () => {
    const now = performance.now();
    if (now - lastMs < echoMs) return;
    lastMs = now;
    run();
  };
}
