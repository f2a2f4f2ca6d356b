import { expect, it } from 'vitest';
import { documentBytes } from '../../measurement/documents.ts';
import { coldDataFor } from './cold-data.ts';

it.each([16, 256, 4096])(
  'cold data is ten times our budget after compression, and ten times a cache of %d MiB',
  (mib) => {
    const { documents, compressedBytes, ourBudgetMib } = coldDataFor(mib);
    expect(ourBudgetMib).toBeGreaterThanOrEqual(16);
    expect(compressedBytes / (ourBudgetMib * 2 ** 20)).toSatisfy((times: number) => times >= 10 && times < 10.5);
    expect((documents * documentBytes) / (mib * 2 ** 20)).toBeGreaterThanOrEqual(10);
  },
);
