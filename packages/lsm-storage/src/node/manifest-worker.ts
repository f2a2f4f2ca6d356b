/** The thread that holds the databases of {@link WorkerManifest}s. It may block in SQLite, since nothing else runs here. */

import { parentPort } from 'node:worker_threads';
import type { Manifest } from '../core/index.ts';
import { openManifestFile } from './manifest-file.ts';
import type { ManifestCall, ManifestReply, OpenManifest } from './manifest-messages.ts';
import { packError } from './thread-errors.ts';

async function replyTo(manifest: Manifest, { id, method, given }: ManifestCall): Promise<ManifestReply> {
  try {
    return { id, result: await (manifest[method] as (...given: readonly unknown[]) => unknown)(...given) };
  } catch (error) {
    return { id, error: packError(error) };
  }
}

parentPort?.on('message', ({ directory, port, blockingPort, replied }: OpenManifest) => {
  const manifest = openManifestFile(directory);
  port.on('message', (call: ManifestCall) => void replyTo(manifest, call).then((reply) => port.postMessage(reply)));
  blockingPort.on('message', (call: ManifestCall) => {
    void replyTo(manifest, call).then((reply) => {
      blockingPort.postMessage(reply);
      Atomics.store(replied, 0, 1);
      Atomics.notify(replied, 0);
    });
  });
});
