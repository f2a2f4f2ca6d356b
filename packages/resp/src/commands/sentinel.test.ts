import { expect, it } from 'vitest';
import { open } from '../testing/open-session.ts';

const announce = () => ({ host: 'node-1', port: 7 });

it('names this server as the master, under any name, only while it is healthy', async () => {
  let reason: string | undefined = undefined;
  const { run } = open(undefined, { announce, whyDown: () => reason });
  expect(await run('SENTINEL get-master-addr-by-name any')).toEqual(['*2', 'node-1', '7']);
  expect((await run('SENTINEL MASTERS')).join(' ')).toMatch(/name mymaster ip node-1 port 7 flags master /);
  expect(await run('ROLE')).toContain('master');
  reason = 'cut off';
  expect(await run('SENTINEL get-master-addr-by-name any', 'SENTINEL MASTERS', 'SENTINEL MASTER any')).toEqual([
    ...['*-1', '*0'],
    '-MASTERDOWN cut off',
  ]);
  expect(await run('ROLE')).toContain('slave');
});

it("accepts subscriptions only to Sentinel's events", async () => {
  const { run } = open(undefined, { announce });
  expect(await run('SUBSCRIBE +switch-master', 'SUBSCRIBE +sdown news', 'PSUBSCRIBE *')).toEqual([
    ...['*3', 'subscribe', '+switch-master', ':1'],
    ...Array<unknown>(2).fill(expect.stringMatching(/^-ERR publish\/subscribe is unsupported/)),
  ]);
});
