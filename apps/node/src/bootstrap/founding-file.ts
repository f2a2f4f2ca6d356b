/** `founding.json` in a data folder: the cluster's founding id, or a founder's ticket until there is one. See docs/formats/founding.md. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { NodeFileSystem } from '@kv/lsm-storage';
import { replaceFile } from '@kv/lsm-storage/internal';
import { z } from 'zod';
import { StartError } from '../base/start-error.ts';

export const foundingFile = 'founding.json';

export const foundingSchema = z.object({
  ticket: z
    .guid()
    .optional()
    .meta({ description: 'A random ticket, created for an empty data directory. Absent once the node has started.' }),
  founding: z.guid().optional().meta({ description: 'The bootstrap id. Absent while the node waits.' }),
  tickets: z.array(z.guid()).optional().meta({ description: 'The tickets with which the cluster was bootstrapped.' }),
  refusedFor: z
    .string()
    .optional()
    .meta({ description: 'Id of a node with another bootstrap id. This node starts only with `--create`.' }),
});
export type FoundingRecord = z.output<typeof foundingSchema>;

export function encodeFounding(record: FoundingRecord): string {
  return `${JSON.stringify(record)}\n`;
}

/** Returns an empty record if the folder has no such file. @throws StartError FOLDER_UNAVAILABLE */
export function readFounding(data: string): FoundingRecord {
  const path = join(data, foundingFile);
  try {
    return foundingSchema.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return {};
    const reason = code ?? 'it is corrupted: copy this file from another node';
    throw new StartError('FOLDER_UNAVAILABLE', `cannot read ${path} (${reason})`, { cause: error });
  }
}

/** Writes `founding.json` atomically and durably. */
export function writeFounding(data: string, record: FoundingRecord): Promise<void> {
  return replaceFile(new NodeFileSystem(data), foundingFile, new TextEncoder().encode(encodeFounding(record)));
}

export const foundingPath = '/v1/cluster/founding';

export const foundingViewSchema = foundingSchema.extend({ clusterId: z.string() });

export type FoundingView = z.output<typeof foundingViewSchema>;
