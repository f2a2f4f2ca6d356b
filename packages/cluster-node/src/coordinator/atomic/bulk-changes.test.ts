/** Atomic changes beyond the limits of clients, on real members in virtual time. */
import { features } from '@kv/wire';
import { afterEach, expect, it } from 'vitest';
import {
  beginChange,
  change,
  cluster,
  first,
  get,
  hooks,
  second,
  set,
  start,
  total,
  until,
} from '../../testing/atomic-cluster.ts';

afterEach(() => cluster.close());

const bulk = { bulk: true };
const sets = (count: number, value = '1', keyBytes = 4) =>
  Array.from({ length: count }, (_, index) => set(String(index).padStart(keyBytes, '0'), value));

function helloOfRelease3() {
  const hello = second.node!.hello('node');
  return { ...hello, features: hello.features & ~features.release4 };
}

it('refuses more than 1,024 keys, 1 MiB of keys, or 5 MiB', async () => {
  await start();
  for (const [parts, code] of [
    [sets(1025), 'INVALID_KEYS'],
    [sets(257, '1', 4096), 'INVALID_KEYS'],
    [sets(5, 'x'.repeat(1024 * 1024)), 'VALUE_TOO_LARGE'],
  ] as const) {
    await expect(change(first, parts, bulk)).rejects.toMatchObject({ code });
  }
});

it('needs release 0.4.0 on every member only for more than 128 keys, and then shuts out earlier ones', async () => {
  await start();
  await change(first, sets(2), bulk);
  first.node!.checkHello(helloOfRelease3());
  await expect(change(first, sets(129), bulk)).rejects.toMatchObject({
    code: 'MEMBERS_TOO_OLD',
    message: expect.stringMatching(/0\.4\.0.*node-2/) as string,
  });
  first.node!.checkHello(second.node!.hello('node'));
  expect((await change(first, sets(129), bulk)).outcome).toBe('applied');
  expect(() => first.node!.checkHello(helloOfRelease3())).toThrow('install the version that the other members run');
});

it('is completed by the owners if its coordinator dies after the commit', { tags: 'thorough' }, async () => {
  await start();
  hooks.onStep = ({ action }) => {
    // No release begins at the coordinator.
    if (action.kind === 'decide') first.node!.copies.delay = () => true;
  };
  const begun = beginChange(first, sets(200, 'new'), bulk);
  await until(() => begun.result !== undefined);
  hooks.onStep = () => undefined;
  await cluster.kill(first);
  await cluster.elapse(10_000);
  expect(total('intentsAbandoned')).toBeGreaterThan(0);
  const before = total('intentsAbandoned');
  for (const key of ['0000', '0150', '0199']) expect(await get(second, key)).toBe('new');
  expect((await change(second, [set('0000', 'later'), set('0199', 'later')])).outcome).toBe('applied');
  expect(total('intentsAbandoned')).toBe(before);
});
