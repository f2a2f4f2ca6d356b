/** The read of one key, for each kind of keyspace. */
import { countRead, countStoredRead } from '../base/count-requests.ts';
import type { GetResult } from '../base/requests.ts';
import { AgreedReads } from './eventual/agreed-reads.ts';
import { OwnRead } from './eventual/own-read.ts';
import { PlainRead } from './eventual/plain-read.ts';
import type { CoordinatorDependencies } from './request/dependencies.ts';
import type { StoredReadResult } from './request/read-driver.ts';
import type { Reader } from './request/shared-gets.ts';
import { SiblingRead } from './siblings/sibling-read.ts';
import type { StrongCoordinator } from './strong/strong-coordinator.ts';

export function plainReader(dependencies: CoordinatorDependencies): Reader<StoredReadResult> {
  const agreed = new AgreedReads(dependencies);
  return {
    nowMs: () => dependencies.deadlineClock(),
    read(context, done) {
      if (agreed.add(context, done)) return;
      const { nowMs } = context;
      const own = OwnRead.begin(dependencies, context);
      const result = own?.result(dependencies, context);
      if (result !== undefined) return done(result, nowMs);
      new PlainRead(dependencies, context, (read) => done(read, nowMs)).startWith(own);
    },
    count: ({ plan, origin }, result, nowMs, tookMs) =>
      countStoredRead(dependencies, { plan, nowMs }, result, tookMs, origin),
  };
}

export function strongReader(
  dependencies: CoordinatorDependencies & { readonly strong: StrongCoordinator },
): Reader<StoredReadResult> {
  return { ...plainReader(dependencies), read: (context, done) => dependencies.strong.get(context, done) };
}

export function siblingReader(dependencies: CoordinatorDependencies): Reader<GetResult> {
  return {
    // Uses the cautious time, because a write with this read's context removes the siblings that the read treats as expired.
    nowMs: () => dependencies.clocks.offsets.cautiousMs(),
    read: (context, done) => new SiblingRead(dependencies, context, (result) => done(result, context.nowMs)).start(),
    count: ({ plan, origin }, result, _nowMs, tookMs) => countRead(dependencies, plan, result, tookMs, origin),
  };
}
