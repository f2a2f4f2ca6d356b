/**
 * The log of a node: one JSON object a line, by pino, to standard output or to a file. It names keyspaces, members and
 * codes; never a key or a value.
 */
import type { Log, LogFields } from '@kv/cluster-node';
import { openSync } from 'node:fs';
import { dirname } from 'node:path';
import { makeFolder } from '@kv/member-host';
import { usualMode } from '@kv/member-host/internal';
import { pino, stdSerializers } from 'pino';
import { LineFile } from './line-file.ts';
import { LogThread } from './log-thread.ts';
import { isJournal, withPriority } from './systemd.ts';

const standardOutput = 1;
/** All logs of a process share this thread. */
let sharedThread: LogThread | undefined;

export interface LogOptions {
  readonly level: string;
  /** The file to append to. Default: standard output. */
  readonly file?: string | undefined;
  /** Fields that every line has. */
  readonly fields: LogFields;
}

export interface ProcessLog extends Log {
  /** Continues in a new file if the old one was renamed or removed. If that fails, logs the failure and keeps the old file. */
  reopen(): void;
}

/** @throws FolderError when the folder of the file cannot be made */
export function createLog({ level, file, fields }: LogOptions): ProcessLog {
  const options = { level, base: fields, serializers: { error: stdSerializers.err }, messageKey: 'event' };
  let descriptor = file === undefined ? standardOutput : openToAppend(file);
  const thread = (sharedThread ??= new LogThread());
  const lines = new LineFile(
    (bytes, from) => thread.write(descriptor, bytes.subarray(from)),
    (lost) => logger.warn({ lines: lost }, 'log-lines-lost'),
  );
  const toJournal = file === undefined && isJournal(standardOutput);
  const logger = pino(options, toJournal ? { write: (line) => lines.write(withPriority(line)) } : lines);
  return {
    info: (event, more = {}) => logger.info(more, event),
    warn: (event, more = {}) => logger.warn(more, event),
    error: (event, more = {}) => logger.error(more, event),
    reopen: () => {
      if (file === undefined) return;
      try {
        const old = descriptor;
        descriptor = openToAppend(file);
        thread.close(old);
        logger.info('log-reopened');
      } catch (error) {
        logger.warn({ error }, 'log-not-reopened');
      }
    },
  };
}

function openToAppend(file: string): number {
  makeFolder(dirname(file), usualMode);
  return openSync(file, 'a');
}
