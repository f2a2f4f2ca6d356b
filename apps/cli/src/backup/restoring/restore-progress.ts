/** Shows how far a restore is, and estimates the time left from its throughput so far. */
import { isTerminal } from '../../terminal/paint.ts';
import type { Progress } from '../../terminal/progress.ts';
import { warn } from '../../terminal/say.ts';
import { describeSeconds } from '../../terminal/units.ts';

/** Without a terminal there is no bar, so the command prints a line at this interval. */
const lineIntervalMs = 60_000;

export class RestoreProgress {
  readonly #totalBytes: number;
  readonly #resumedBytes: number;
  readonly #show: (progress: Progress) => void;
  readonly #startMs = performance.now();
  #lastLineMs = this.#startMs;

  /** @param resumedBytes the part that earlier commands restored, which does not count for the throughput */
  constructor(totalBytes: number, resumedBytes: number, show: (progress: Progress) => void) {
    this.#totalBytes = totalBytes;
    this.#resumedBytes = resumedBytes;
    this.#show = show;
  }

  update(subject: string, doneBytes: number): void {
    const nowMs = performance.now();
    const bytesPerMs = (doneBytes - this.#resumedBytes) / (nowMs - this.#startMs);
    const secondsLeft = Math.ceil((this.#totalBytes - doneBytes) / bytesPerMs / 1000);
    // The time comes first, because a narrow terminal cuts the end of the line.
    const text = bytesPerMs > 0 ? `about ${describeSeconds(secondsLeft)} left; ${subject}` : subject;
    this.#show({ text, fraction: doneBytes / this.#totalBytes });
    if (nowMs - this.#lastLineMs < lineIntervalMs || isTerminal(process.stderr)) return;
    this.#lastLineMs = nowMs;
    warn(text);
  }
}
