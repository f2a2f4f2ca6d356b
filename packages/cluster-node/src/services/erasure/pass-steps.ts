/**
 * The work of one member in the steps of an erasure pass. Each method makes one attempt, and resolves to the reasons why the step is not
 * finished. An empty list finishes the step.
 */
import { CorruptionError, type ErasureCut, type FileSystem } from '@kv/lsm-storage/core';
import { maxStampCounter } from '@kv/quorum';
import { type ErasurePass, type IndexKeysLeft, purgeRecords, systemRecords } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { countBuckets } from '../../base/partitioning.ts';
import type { ExpiryClock } from '../../cluster/clocks/certain-time.ts';
import type { TopologyStore } from '../../cluster/topology/topology-store.ts';
import type { IncomingRanges } from '../../replica/ranges/incoming-ranges.ts';
import type { DeadlineIndexes } from '../../replica/watch/deadline-indexes.ts';
import type { Repairer } from '../anti-entropy/repairer.ts';
import type { HandBack } from '../hand-back/hand-back.ts';
import type { HintStore } from '../handoff/hint-store.ts';
import { DeletedIndexKeys, type DeletedIndexKeysParts } from './deleted-index-keys.ts';
import { ExpiredValues, type ExpiredValuesParts } from './expired-values.ts';
import { type FileHoldsParts, holdOf } from './file-holds.ts';
import { blocked, type Hold, waiting } from './holds.ts';
import type { StoredErasure } from './stored-erasure.ts';
import { holdsOfRestores, type RestoreHoldsParts } from './restore-holds.ts';
import { Sweep, type SweepOf } from './sweep.ts';

export type PassStepsParts = DeletedIndexKeysParts &
  ExpiredValuesParts &
  FileHoldsParts &
  RestoreHoldsParts &
  Uses<'clock' | 'failures'> & {
    readonly damageRepair: { readonly filesLeft: number };
    readonly deadlines: Pick<DeadlineIndexes, 'of' | 'pruneUpTo'>;
    readonly fileSystem: FileSystem;
    readonly handBack: Pick<HandBack, 'deleteMerged'>;
    readonly hints: HintStore;
    readonly incomingRanges: IncomingRanges;
    readonly repairer: Repairer;
    readonly storageClock: ExpiryClock;
    readonly store: TopologyStore;
  };

/** The engine waits this long for its old files to be deleted, before it reports an obstacle. */
const obstacleWaitMs = 1000;

/** Runs this member's part of a pass. Use a new instance for each step. */
export class PassSteps {
  /** Set when another step or pass replaces this one. */
  aborted = false;
  /** How much of the rewriting is done, 0 to 1. */
  share = 0;
  bytesWritten = 0;
  readonly pass: ErasurePass;
  readonly #parts: PassStepsParts;
  readonly #stored: StoredErasure;
  /** When the comparisons of this step began, in monotonic milliseconds. */
  #comparingSince: number | undefined;
  #pruningSince: number | undefined;
  #expired: ExpiredValues | undefined;
  #cut: ErasureCut | undefined;
  readonly #sweepOf: SweepOf = (ranges) =>
    new Sweep(this.#stored, this.pass, this.#parts.topology().state.partitions, ranges);

  constructor(parts: PassStepsParts, stored: StoredErasure, pass: ErasurePass) {
    this.#parts = parts;
    this.#stored = stored;
    this.pass = pass;
    if (stored.rewrite?.pass.id === pass.id) this.#cut = stored.rewrite.cut;
  }

  /** The deleted index keys that this member leaves in its files. Undefined until it knows them. */
  get indexKeys(): IndexKeysLeft | undefined {
    return this.#stored.ownIndexKeys(this.pass.id);
  }

  /** Makes one attempt at the step. It rejects if the disk fails. */
  async attempt(): Promise<readonly Hold[]> {
    switch (this.pass.step) {
      case 'announce':
        return [...(await this.#awaitRestores()), ...this.awaitMoves(), ...this.#awaitCertainTime()];
      case 'survey':
        return this.#awaitCertainTime();
      case 'hints':
        return [...(await this.deleteRemovedFolders()), ...(await this.awaitHints())];
      case 'compare':
      case 'compare-again':
        return this.compare();
      case 'expire':
        return this.expire();
      case 'rewrite':
        return this.rewrite();
    }
  }

  /** A moving replica takes no part in comparisons, so it may keep a value that its owners have deleted. */
  protected awaitMoves(): Hold[] {
    const { moving = [], paused } = this.#parts.topology().state.elastic ?? {};
    if (moving.length === 0) return [];
    if (paused === true) return [blocked('moving', 'the rebalance is paused: run kv plan resume')];
    return [waiting('moving', `${moving.length} ranges are still moving`)];
  }

  /** The leader waits for restores on behalf of all members. */
  async #awaitRestores(): Promise<Hold[]> {
    if (this.pass.leader !== this.#parts.self) return [];
    // If a periodic pass is due, a requested pass drops abandoned restores too, because no periodic pass can start while
    // it runs.
    return holdsOfRestores(this.#parts, this.#stored.isDue);
  }

  #awaitCertainTime(): Hold[] {
    return this.#parts.clocks.certainMs() > 0
      ? []
      : [waiting('clock', 'the node has not compared its clock with enough other nodes yet')];
  }

  /** The folder of a removed member holds old values, and perhaps the only copy of a deletion. */
  protected async deleteRemovedFolders(): Promise<Hold[]> {
    const { fileSystem, handBack } = this.#parts;
    const known = await handBack.deleteMerged();
    const names = await fileSystem.list('');
    const others = names.filter(
      (name) => name.startsWith('removed-') && !known.some(({ folder }) => folder.endsWith(name)),
    );
    const holds = known.map(({ folder, state, merged }) => {
      if (state === 'running')
        return waiting('removed-folder', `${folder} is being handed back, ${merged} keys so far`);
      if (state === 'complete')
        return blocked('removed-folder', `${folder} may hold deleted values: run rm -r ${folder}`);
      return blocked(
        'removed-folder',
        `${folder} has writes that are not merged: see kv status, then run rm -r ${folder}`,
      );
    });
    const advice = (name: string): string =>
      `save them with kv export-unmerged, then run rm -r ${name} in the node's data directory`;
    return [
      ...holds,
      ...others.map((name) =>
        blocked('removed-folder', `${name} may have writes that are not merged: ${advice(name)}`),
      ),
    ];
  }

  /** A hint may hold a deleted value, or the only copy of a deletion. */
  protected async awaitHints(): Promise<Hold[]> {
    const { hints, hlc, store, topology } = this.#parts;
    const { epoch, stampMs } = this.pass;
    // Wait until the epoch is stored, because the same write deletes the data of dropped keyspaces.
    if (!store.hasStored(epoch)) return [waiting('topology', `the node has not stored epoch ${epoch} yet`)];
    hlc.merge({ ms: stampMs + 1, counter: 0 });
    hints.erasedUpToMs = Math.max(hints.erasedUpToMs, stampMs);
    const { state } = topology();
    const kept = (): Hold[] => {
      const count = hints.ledger.totals().reduce((sum, each) => sum + each.count, 0);
      return [waiting('hints', `${count} hints are not delivered yet`)];
    };
    if (hints.groups.some(({ keyspaceId }) => topology().keyspaceById(keyspaceId) === undefined)) return kept();
    // An empty batch finishes after the hints that were admitted before.
    await this.#parts.engine.batch([]);
    for (const { id: keyspaceId } of state.keyspaces) {
      for (let partition = 0; partition < countBuckets(state); partition += 1) {
        if (await hints.keepsUpTo({ partition, keyspaceId }, { ms: stampMs, counter: maxStampCounter })) return kept();
      }
    }
    return [];
  }

  /** Fetches all writes that the other owners had when the step began. */
  protected compare(): Hold[] {
    const { clock, incomingRanges, repairer } = this.#parts;
    if (this.#comparingSince === undefined) {
      this.#comparingSince = clock.monotonicMs();
      repairer.compareAgain();
    }
    const since = this.#comparingSince;
    const holds = this.#awaitDamageRepair();
    if (!incomingRanges.leftovers.isEmpty) holds.push(waiting('moving', 'the node is deleting ranges that moved away'));
    if (repairer.isConfirmedSince(since, () => true)) return holds;
    const left = new Set([...repairer.peers].flatMap((peer) => repairer.unconfirmedSince(since, peer)));
    return [...holds, waiting('comparing', `${left.size} ranges are not compared with their other owners yet`)];
  }

  #awaitDamageRepair(): Hold[] {
    const { damageRepair, losses } = this.#parts;
    if (damageRepair.filesLeft + losses.ranges.length === 0) return [];
    return [blocked('corruption', 'the node has corrupted data that is not repaired yet: run kv repair')];
  }

  protected async expire(): Promise<Hold[]> {
    const { certain } = this.#parts.clocks;
    const { certainMs } = this.pass;
    // After the rewrite, no member may treat an erased value as live, even if it restarts with its clock set back.
    certain.advanceTo(certainMs);
    if (certain.storedMs < certainMs) await certain.persist();
    if (certain.storedMs < certainMs)
      return [waiting('clock', 'the node has not yet written the expiry time of this erasure to disk')];
    const expired = (this.#expired ??= new ExpiredValues(this.#parts, this.pass, this.#sweepOf));
    await expired.sweep(this);
    const { size } = expired.rangesLeft;
    return size === 0 ? [] : [waiting('expiring', `${size} ranges have expired values or unfinished atomic changes`)];
  }

  protected async rewrite(): Promise<Hold[]> {
    const { engine, failures, storageClock } = this.#parts;
    const { pass } = this;
    // Check the hints again: if this member has restarted since the step `hints`, it may have accepted a late hint.
    if (!pass.isPartial && this.#cut === undefined) {
      const hints = await this.awaitHints();
      if (hints.length > 0) return hints;
      if (!this.#pruneDeadlines())
        return [waiting('index-keys', 'the node is removing the deadlines of keys that it no longer has')];
      if (!(await this.#findIndexKeys())) return [waiting('index-keys', 'the node is purging deleted index keys')];
    }
    storageClock.certainForAllMs = Math.max(storageClock.certainForAllMs, pass.certainMs);
    const writtenBefore = this.bytesWritten;
    const { heldBy, bytesWritten, cut } = await engine.erase({
      pace: pass.requestId === 0 ? 'background' : 'full',
      ...(this.#cut && { cut: this.#cut }),
      except: [systemRecords, purgeRecords].map(({ gte, lt }) => ({ from: gte, to: lt })),
      waitMs: obstacleWaitMs,
      signal: this,
      onProgress: (progress) => {
        this.share = Math.max(this.share, progress.share);
        this.#noteProgress(writtenBefore + progress.bytesWritten, progress.cut);
      },
    });
    this.#noteProgress(writtenBefore + bytesWritten, cut);
    for (const { error } of heldBy) if (error instanceof CorruptionError) failures.readFailed(error);
    const holds = heldBy.map((obstacle) => holdOf(this.#parts, obstacle));
    return [...holds, ...(await this.deleteRemovedFolders())];
  }

  /**
   * Removes stale expiry records, which may contain an index key whose deletion never reaches this member. Returns true
   * once none is left.
   */
  #pruneDeadlines(): boolean {
    const { clock, deadlines, topology } = this.#parts;
    const since = (this.#pruningSince ??= clock.monotonicMs());
    const strong = topology().state.keyspaces.filter(({ mode }) => mode === 'strong');
    return strong.filter(({ id }) => !deadlines.pruneUpTo(id, since)).length === 0;
  }

  /**
   * Finds the deleted index keys that remain. Call this before the rewrite begins, because a key that is purged later
   * stays in the files. Resolves to false if the search must be repeated.
   */
  async #findIndexKeys(): Promise<boolean> {
    if (this.indexKeys !== undefined) return true;
    const left = await new DeletedIndexKeys(this.#parts, this.pass.stampMs, this).search(this.#sweepOf);
    if (left !== undefined) this.#stored.noteOwnIndexKeys(this.pass.id, left);
    return left !== undefined;
  }

  #noteProgress(bytesWritten: number, cut: ErasureCut | undefined): void {
    this.bytesWritten = bytesWritten;
    if (cut === undefined || this.#cut !== undefined || this.aborted) return;
    this.#cut = cut;
    if (!this.pass.isPartial) this.#stored.noteRewrite({ pass: this.pass, cut });
  }
}
