import { expect, it } from 'vitest';
import { VirtualTime } from '../../testing/virtual-time.ts';
import { CallContext } from './call-context.ts';
import { type Queued, SendQueue } from './send-queue.ts';

const to = { keyspaceId: 1, epoch: 1, partition: 0, addresses: [], replicas: [], nameOf: String };

it('the send queue starts writes in call order, whatever its limit has become', () => {
  const time = new VirtualTime();
  const now = (): number => time.now;
  const queue = new SendQueue({
    clock: time.clock,
    timers: time,
    heardAt: now,
    settledAt: now,
    outage: () => undefined,
  });
  const running = new Set<Queued>();
  const started = new Set<number>();
  let calls = 0;
  const write = (): void => {
    const index = calls++;
    const queued: Queued = {
      request: { kind: 'write', bytes: 0, to },
      call: new CallContext(time.now, {}, 5000),
      begin: () => {
        running.add(queued);
        started.add(index);
      },
      refuse: (error) => expect.unreachable(error.message),
    };
    queue.enter(queued);
  };
  for (let round = 0; round < 4; round++) {
    for (let n = 0; n < 300; n++) write();
    time.stall(1);
    for (const queued of [...running]) queue.takesBack(queued, time.now, () => running.delete(queued));
    write();
    for (const queued of running) {
      running.delete(queued);
      queue.left(queued, 1);
    }
  }
  expect([...started]).toEqual(Array.from({ length: calls }, (_, index) => index));
});

it('the send queue gives reads a quarter of its limit while unanswered writes use the whole limit', () => {
  const time = new VirtualTime();
  const now = (): number => time.now;
  const ports = { clock: time.clock, timers: time, heardAt: now, settledAt: now, outage: () => undefined };
  const queue = new SendQueue(ports);
  const started = { read: [] as Queued[], write: [] as Queued[] };
  for (const kind of ['write', 'read'] as const) {
    for (let n = 0; n < 100; n++) {
      const queued: Queued = {
        request: { kind, bytes: 0, to },
        call: new CallContext(time.now, {}, 5000),
        begin: () => started[kind].push(queued),
        refuse: (error) => expect.unreachable(error.message),
      };
      queue.enter(queued);
    }
  }
  expect([started.write.length, started.read.length]).toEqual([64, 16]);
  queue.left(started.read[0]!, 1);
  expect([started.write.length, started.read.length]).toEqual([64, 17]);
});
