/** Asks the members for a pass that erases deleted values from their files, and waits for it. */
import type { EmbeddedCluster } from './embedded-cluster.ts';
import { EmbeddedError } from './errors.ts';
import { foregroundTimers } from './time.ts';

const pollMs = 20;
/** A member that restarts, as it does for `serve`, is back within this time. */
const patienceMs = 3000;

/** @throws EmbeddedError ERASE_FAILED, CLOSED */
export async function erase(cluster: EmbeddedCluster): Promise<void> {
  const clock = cluster.clocks.member;
  let request: { readonly member: unknown; readonly id: number } | undefined;
  // The checkpoint of a running backup would hold the pass back.
  await cluster.settled();
  for (let unhinderedAt = clock.monotonicMs(); ;) {
    if (cluster.isClosed) throw new EmbeddedError('CLOSED', 'the store was closed before the erasure was complete');
    const stopped = cluster.members.filter(({ id }) => !cluster.isRunning(id));
    const obstacles = stopped.map(({ name }) => `${name} is stopped: start it`);
    const [member] = cluster.network.members;
    if (member?.ready === true && stopped.length === 0) {
      // A member forgets a request when it restarts.
      if (request?.member !== member) request = { member, id: member.erasure.request() };
      const { completedId, heldBy } = member.erasure.status();
      if (completedId >= request.id) return;
      obstacles.push(...heldBy.map((hold) => `${hold.member}: ${hold.message}`));
    }
    if (obstacles.length === 0) unhinderedAt = clock.monotonicMs();
    if (clock.monotonicMs() - unhinderedAt > patienceMs) {
      throw new EmbeddedError('ERASE_FAILED', `deleted values may still be in the files. ${obstacles.join('. ')}`);
    }
    await new Promise<void>((resolve) => foregroundTimers.set(pollMs, resolve));
  }
}
