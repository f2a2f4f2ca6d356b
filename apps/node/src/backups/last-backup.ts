/** Remembers, across restarts, the latest moment that a verified backup of the cluster can restore. */
import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export class LastBackup {
  readonly #file: string;
  #momentMs: number | undefined;
  #written: Promise<unknown> = Promise.resolve();

  /** @param data folder of the storage */
  constructor(data: string) {
    this.#file = join(data, 'last-backup');
    this.#momentMs = readMoment(this.#file);
  }

  /** The age of the last backup. Undefined until a backup is reported. */
  get ageMs(): number | undefined {
    return this.#momentMs === undefined ? undefined : Math.max(0, Date.now() - this.#momentMs);
  }

  /**
   * Never rejects: if the file cannot be written, the backup only looks older after a restart.
   * @param momentMs milliseconds since 1970. A future time counts as now, so that a wrong clock cannot silence the alert.
   */
  async record(momentMs: number): Promise<void> {
    const now = Date.now();
    this.#momentMs = Math.min(now, Math.max(momentMs, this.#momentMs ?? 0));
    const text = `${new Date(this.#momentMs).toISOString()}\n`;
    const write = async (): Promise<void> => {
      await writeFile(`${this.#file}.new`, text);
      await rename(`${this.#file}.new`, this.#file);
    };
    this.#written = this.#written.then(write).catch(() => undefined);
    await this.#written;
  }
}

function readMoment(file: string): number | undefined {
  try {
    const momentMs = Date.parse(readFileSync(file, 'utf8').trim());
    return momentMs <= Date.now() ? momentMs : undefined;
  } catch {
    return undefined;
  }
}
