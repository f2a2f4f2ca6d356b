import type { Receipt } from '@kv/quorum';
import { expect, it } from 'vitest';
import { receiptHeader } from './receipt-header.ts';

it('receiptHeader returns ASCII JSON with every field of the receipt and the names of the members', () => {
  const repairs = { sent: 1, acknowledged: 2, needed: 3, held: 4 };
  const version = { ms: 1, counter: 2, actor: 'ab'.repeat(16) };
  const counts = { mode: 'sloppy', epoch: 7, needed: 2, got: 1 } as const;
  const receipt: Receipt = {
    ...counts,
    replicas: [
      { replica: 'a', role: 'primary', answer: 'refused', reason: 'a "full"\\\ndisk ✓' },
      { replica: 'b', role: 'fallback', hintFor: 'a', answer: 'applied', version, latencyMs: 1.23456 },
    ],
    repairs,
  };
  const header = receiptHeader(receipt, (id) => `nœud-${id}`);
  expect(header).toMatch(/^[ -~]+$/);
  expect(JSON.parse(header)).toEqual({
    ...counts,
    replicas: [
      { name: 'nœud-a', id: 'a', role: 'primary', answer: 'refused', reason: 'a "full"\\\ndisk ✓' },
      {
        ...{ name: 'nœud-b', id: 'b', role: 'fallback', hintFor: 'nœud-a', answer: 'applied' },
        ...{ version: `0000000000010002-${version.actor}`, latencyMs: 1.235 },
      },
    ],
    repairs,
  });
});
