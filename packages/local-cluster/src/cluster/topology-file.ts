/**
 * `topology.json` is the configuration that every node of a local cluster starts with. Only this file holds addresses.
 */
import { readFileSync } from 'node:fs';
import { type LocalTopology, writeFileAtomically } from '@kv/member-host';
import type { DataFolder } from './data-folder.ts';
import { LocalClusterError } from './errors.ts';

export function writeTopology(folder: DataFolder, topology: LocalTopology): void {
  writeFileAtomically(folder.topologyFile, `${JSON.stringify(topology, undefined, 2)}\n`);
}

/** The topology of the latest start. */
export function readTopology(folder: DataFolder): LocalTopology {
  try {
    return JSON.parse(readFileSync(folder.topologyFile, 'utf8')) as LocalTopology;
  } catch (error) {
    throw new LocalClusterError(
      'DATA_DAMAGED',
      `${folder.topologyFile} cannot be read; ${folder.commands.start()} writes it anew`,
      {
        cause: error,
      },
    );
  }
}
