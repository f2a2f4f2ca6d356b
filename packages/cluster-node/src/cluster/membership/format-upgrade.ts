/**
 * Ends the time in which this node can be rolled back. When all members have announced this release, it raises the
 * version of the identity file, so that earlier releases refuse the directory. Only then it permits new stored formats.
 */
import type { FileSystem } from '@kv/lsm-storage/core';
import { features } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { type Handshake, upgradedVersion } from '../calls/handshake.ts';
import type { PlacedTopology } from '../topology/topology.ts';
import { storeVersion } from './identity.ts';

interface FormatUpgradeParts extends Uses<'clock' | 'faults' | 'identity' | 'log'> {
  readonly fileSystem: FileSystem;
  readonly handshake: Handshake;
  readonly topology: () => PlacedTopology;
}

const retryAfterMs = 1000;

export class FormatUpgrade {
  readonly #parts: FormatUpgradeParts;
  #storing: Promise<void> | undefined;
  #retryAt = 0;

  constructor(parts: FormatUpgradeParts) {
    this.#parts = parts;
  }

  /** Call it also while the node is not ready: it may need the new formats to free disk space. */
  tick(): void {
    const { clock, handshake, topology } = this.#parts;
    const { state } = topology();
    if (handshake.isUpgraded() || this.#storing !== undefined || clock.monotonicMs() < this.#retryAt) return;
    if (handshake.membersWithout(state.members, features.release6).length === 0) this.#storing = this.#store();
  }

  /** Waits for the write, which must not replace the identity file of the next start. */
  async close(): Promise<void> {
    await this.#storing;
  }

  async #store(): Promise<void> {
    const { clock, faults, fileSystem, handshake, identity, log } = this.#parts;
    try {
      await storeVersion(fileSystem, identity, upgradedVersion);
      handshake.markUpgraded();
      log.info('formats-upgraded', { because: 'all nodes run 0.6.0 or later' });
    } catch (error) {
      faults.report('formats-not-upgraded', { because: (error as Error).message });
      this.#retryAt = clock.monotonicMs() + retryAfterMs;
    }
    this.#storing = undefined;
  }
}
