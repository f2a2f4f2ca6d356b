/** The counters of a member since its start. They are plain numbers that the metrics exporter reads on demand. */

/**
 * The metric of each counter, and the help text of the metric. If several counters share a metric, each has its own value of the label
 * `outcome`, and only the first has the help text.
 */
export const countedBy = {
  readsFound: ['kv_reads_total', 'Reads coordinated here, by outcome.', 'found'],
  readsAbsent: ['kv_reads_total', '', 'absent'],
  readsUnavailable: ['kv_reads_total', '', 'unavailable'],
  readsRepairIncomplete: ['kv_reads_total', '', 'repair-incomplete'],
  readsTimedOut: ['kv_reads_total', '', 'timed-out'],
  readsSiblings: ['kv_reads_siblings_total', 'Reads that found several siblings.'],
  writesApplied: ['kv_writes_total', 'Writes coordinated here, by outcome.', 'applied'],
  writesSuperseded: ['kv_writes_total', '', 'superseded'],
  writesRejected: ['kv_writes_total', '', 'rejected'],
  writesUnknown: ['kv_writes_total', '', 'unknown'],
  scanPages: ['kv_scan_pages_total', 'Pages of scans coordinated here, by outcome.', 'page'],
  scanPagesFailed: ['kv_scan_pages_total', '', 'failed'],
  changesApplied: ['kv_changes_total', 'Changes in strong keyspaces coordinated here, by outcome.', 'applied'],
  changesConflicting: ['kv_changes_total', '', 'conflict'],
  changesUnavailable: ['kv_changes_total', '', 'unavailable'],
  changesUnknown: ['kv_changes_total', '', 'unknown'],
  readsConfirmed: ['kv_reads_confirmed_total', 'Strong reads that first had to write their value to a majority.'],
  operationsOutbid: [
    'kv_operations_outbid_total',
    'Attempts on keys of strong keyspaces that lost against a higher ballot.',
  ],
  atomicChanges: [
    'kv_atomic_changes_total',
    'Atomic changes of several keys coordinated here. Each also counts as one change.',
  ],
  atomicReads: [
    'kv_atomic_reads_total',
    'Atomic reads of several keys coordinated here. Each also counts as one read.',
  ],
  attemptsAborted: [
    'kv_atomic_attempts_aborted_total',
    'Attempts of atomic changes that another request aborted, and that began again.',
  ],
  intentWaits: ['kv_intent_waits_total', 'Times that a request waited here for an atomic change of its key.'],
  intentsAbandoned: [
    'kv_intents_abandoned_total',
    'Times that this node tried to end an atomic change whose coordinator had died or given up.',
  ],
  watchReads: ['kv_watch_reads_total', 'Reads that this node made for its watchers.'],
  requestsRefused: ['kv_requests_refused_total', 'Requests refused before anything was sent.'],
  busyRefusals: [
    'kv_busy_refusals_total',
    'Requests refused because too much was in progress here, or waited to be sent.',
  ],
  memoryRefusals: [
    'kv_memory_refusals_total',
    'Requests refused because the memory for requests or send queues was full. Each also counts as a BUSY refusal.',
  ],
  siblingsRefused: ['kv_siblings_refused_total', 'Writes refused because their key had too many siblings.'],
  repairsSent: ['kv_repairs_sent_total', 'Repairs that reads sent to replicas that were behind.'],
  repairsAcknowledged: ['kv_repairs_acknowledged_total', 'Repairs that replicas confirmed.'],
  exchangesConfirmed: [
    'kv_exchanges_total',
    'Comparisons of hash trees with other owners, by outcome. A range whose root hashes match counts as one.',
    'confirmed',
  ],
  exchangesFailed: ['kv_exchanges_total', '', 'failed'],
  exchangeRepairsSent: [
    'kv_exchange_repairs_sent_total',
    'Records that anti-entropy found missing or outdated on other owners.',
  ],
  exchangeRepairsFetched: [
    'kv_exchange_repairs_fetched_total',
    'Records that anti-entropy found missing or outdated on this node.',
  ],
  hintsKept: ['kv_hints_kept_total', 'Hints kept here for owners that were away.'],
  hintsReplayed: ['kv_hints_replayed_total', 'Hints handed over to their owners.'],
  hintsDropped: ['kv_hints_dropped_total', 'Hints refused, or removed before their owner had them, by owner.'],
  copiesTaken: ['kv_copies_taken_total', 'Ranges that this node began to copy, because it is to own them.'],
  copiedBytes: [
    'kv_copied_bytes_total',
    'Bytes of keys and stored values that this node received for ranges that move.',
  ],
  standIns: ['kv_stand_ins_total', 'Reads that asked another replica because one was slow.'],
  standInsRefused: [
    'kv_stand_ins_refused_total',
    'Slow reads not sent to another replica, because the budget for extra reads was spent.',
  ],
  replicaReads: ['kv_replica_reads_total', 'Reads served as a replica.'],
  replicaWrites: ['kv_replica_writes_total', 'Writes served as a replica.'],
  replicaScans: ['kv_replica_scans_total', 'Scans of partitions served as a replica.'],
  acceptorPrepares: [
    'kv_acceptor_prepares_total',
    'Prepare requests for keys of strong keyspaces served as a replica.',
  ],
  acceptorAccepts: ['kv_acceptor_accepts_total', 'Accept requests for keys of strong keyspaces served as a replica.'],
  acceptorQueries: ['kv_acceptor_queries_total', 'Queries for the accepted value of a strong key served as a replica.'],
  replicaRefusals: ['kv_replica_refusals_total', 'Requests of other nodes that were refused.'],
  diskFullRefusals: [
    'kv_disk_full_refusals_total',
    "Writes that this node's own storage refused because its disk is full.",
  ],
  deletionsPurged: ['kv_deletions_purged_total', 'Tombstones that were purged.'],
  watermarksRaised: [
    'kv_purge_rounds_total',
    'Attempts of this node to raise a purge watermark, by outcome.',
    'raised',
  ],
  watermarksHeldBack: ['kv_purge_rounds_total', '', 'held-back'],
  writesBelowWatermark: [
    'kv_writes_below_watermark_total',
    'Writes refused as too old: their key may have been deleted and purged since.',
  ],
  damagedReads: ['kv_damaged_reads_total', "Failed reads of this node's own storage."],
  scrubPasses: ['kv_scrub_passes_total', 'Whole passes in which this node verified all its files.'],
  scrubbedBytes: ['kv_scrubbed_bytes_total', 'Bytes that this node read to verify its files.'],
  lossesCutOut: [
    'kv_damaged_files_cut_total',
    "Corrupted files of this node's storage from which the corrupted part was removed.",
  ],
  rangesHealed: [
    'kv_ranges_healed_total',
    'Ranges with corrupted data here that were restored from their other owners.',
  ],
  framesReceived: ['kv_frames_received_total', 'Frames received from nodes and clients.'],
  framesRefused: ['kv_frames_refused_total', 'Frames that were malformed or not expected.'],
  linksLost: ['kv_links_lost_total', 'Times that a connection to another node broke or could not be opened.'],
} as const;

export type Counters = { -readonly [Name in keyof typeof countedBy]: number };

export function createCounters(): Counters {
  return Object.fromEntries(Object.keys(countedBy).map((name) => [name, 0])) as Counters;
}
