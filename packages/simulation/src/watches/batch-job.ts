/**
 * A job that takes a few changes in each run, stores the cursor of each, and then stops. It checks `watch-progress`: each run keeps at
 * least half of its work.
 */
import type { Changes } from '@kv/wire';
import { nameOfBytes } from '@kv/wire/internal';
import type { Violation } from '../history/history.ts';
import type { PollClient } from './poll-client.ts';

const runs = 3;
const changesPerRun = 4;
const maxPolls = 20;

/**
 * Call it when the faults and the writes are over.
 * @param poll the first poll of the first run
 */
export async function runBatchJob(client: PollClient, poll: Changes): Promise<Violation | undefined> {
  let { cursor } = poll;
  for (let run = 0; run < runs; run += 1) {
    const before = cursor;
    let [taken, kept, last] = [0, 0, { watcher: 0, sent: 0 }];
    for (let polls = 0; taken < changesPerRun; polls += 1) {
      const next = { ...poll, watcher: last.watcher, received: last.sent, ...(cursor && { cursor }) };
      const reply = await client.ask(next, 'changes-reply');
      // An unreadable key holds the cursor back, and a job without changes has no work to keep.
      if (reply?.cursor === undefined || reply.stalled || polls === maxPolls) return undefined;
      last = reply;
      taken += reply.states.length;
      if (taken <= changesPerRun) [kept, cursor] = [taken, reply.cursor.slice()];
    }
    const hasMoved = before === undefined || nameOfBytes(before) !== nameOfBytes(cursor as Uint8Array);
    if (hasMoved && 2 * kept >= changesPerRun) continue;
    const { name } = client.config;
    const message = `${name} took ${changesPerRun} changes in a run, and its cursor has passed ${hasMoved ? kept : 0}`;
    return { check: 'watch-progress', key: '', operations: [name], message };
  }
  return undefined;
}
