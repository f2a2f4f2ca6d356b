#!/usr/bin/env node
/**
 * Writes the sample in this directory: a store with fragments, whose process was killed between two steps of a merge.
 * Version 0.6.0 wrote it once, and every later version opens it.
 *
 *     node write.mjs DIRECTORY_OF_A_BUILT_CHECKOUT
 */

import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';

const { inlineJobs, openStorage } = await import(resolve(process.argv[2], 'packages/lsm-storage/dist/node/index.js'));

const now = Date.UTC(2026, 0, 1);
const keyOf = (i) => `key${100 + i}`;
const store = {};
let checkpoint;
let stepsLeft = Infinity;

function run(job, _control, here) {
  if (job.kind === 'flush' || stepsLeft-- > 0) return here();
  const { runs, runFiles, valueFiles } = storage.stats();
  writeFileSync('contents.json', `${JSON.stringify({ now, stats: { runs, runFiles, valueFiles }, store, checkpoint })}\n`);
  process.kill(process.pid, 'SIGKILL');
}

async function writeLayer(layer) {
  const writes = [{ type: 'delete-range', from: Buffer.from(keyOf(10 * layer)), to: Buffer.from(keyOf(20 * layer)) }];
  for (let i = 10 * layer; i < 20 * layer; i++) store[keyOf(i)] = null;
  for (let i = 0; i < 100; i += layer) {
    const value = `${i} of layer ${layer} `.repeat(i % 40 === 0 ? 20 : 1);
    store[keyOf(i)] = [value, '', 0];
    writes.push({ type: 'put', key: Buffer.from(keyOf(i)), value: Buffer.from(value) });
  }
  await storage.batch(writes);
  await storage.flush();
}

const sizes = { memtableBytes: 1024, blockBytes: 256, separateBytes: 200 };
const storage = await openStorage('store', { ...sizes, jobs: { ...inlineJobs, run } });
await writeLayer(1);
await writeLayer(2);
await storage.compact();
await storage.checkpoint('earlier');
checkpoint = { ...store };
await writeLayer(3);
await storage.put(Buffer.from(keyOf(1)), Buffer.from('last'));
store[keyOf(1)] = ['last', '', 0];
stepsLeft = 2;
await storage.compact();
