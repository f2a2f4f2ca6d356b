import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { build } from '../build.mjs';
import { scratch } from '../places.mjs';
import { createProgress } from '../progress.mjs';

it('a build takes the lock before it compiles', { tags: 'thorough' }, async () => {
  const building = build(['autoscaler'], createProgress({ stream: process.stderr, quietMs: 600_000 }));
  const isLocked = existsSync(join(scratch, 'build.lock'));
  await building;
  expect(isLocked).toBe(true);
});
