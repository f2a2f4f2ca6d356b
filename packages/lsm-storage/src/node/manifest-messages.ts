/** The messages between a {@link WorkerManifest} and the thread that holds its database. */

import type { MessagePort } from 'node:worker_threads';
import type { Manifest } from '../core/index.ts';
import type { ThreadError } from './thread-errors.ts';

/** The message that opens a manifest on the thread. All later calls and replies use the ports in it. */
export interface OpenManifest {
  readonly directory: string;
  /** The path of a copy in the directory, to open instead of the manifest. */
  readonly copy: string | undefined;
  readonly port: MessagePort;
  /** The port for synchronous calls. The caller blocks on `replied`, which the thread sets to 1 after each reply. */
  readonly blockingPort: MessagePort;
  readonly replied: Int32Array;
}

export type ManifestMethod = keyof Omit<Manifest, 'loadPage' | 'loadPageKeys' | 'openCopy'>;

export interface ManifestCall {
  readonly id: number;
  readonly method: ManifestMethod;
  readonly given: readonly unknown[];
}

export type ManifestReply = { readonly id: number } & ({ readonly result: unknown } | { readonly error: ThreadError });
