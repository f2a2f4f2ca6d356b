/** The sizes for the cold workloads. Each system gets the same documents, and memory for a tenth of them as it caches them. */
import { compressDocuments } from '../../measurement/compressed-documents.ts';
import { documentBytes } from '../../measurement/documents.ts';
import { formatMiB } from '../../report/formatting.ts';

/** Cold data is at least so many times as large as the memory of a node. */
export const coldBudgets = 10;

const MIB = 2 ** 20;
/** A node refuses less. */
const minBudgetMib = 16;

/** The size of a compressed document. */
let meanBytes: number | undefined;

export interface ColdData {
  readonly documents: number;
  /** The size of all documents, as one of our nodes stores and caches them. */
  readonly compressedBytes: number;
  readonly ourBudgetMib: number;
}

/** @param cacheMib the cache of MongoDB, which holds documents uncompressed */
export function coldDataFor(cacheMib: number): ColdData {
  meanBytes ??= compressDocuments().meanBytes;
  const ourBudgetMib = Math.max(minBudgetMib, Math.floor((cacheMib * meanBytes) / documentBytes));
  const documentsInMemory = Math.max((cacheMib * MIB) / documentBytes, (ourBudgetMib * MIB) / meanBytes);
  const documents = Math.ceil(coldBudgets * documentsInMemory);
  return { documents, compressedBytes: documents * meanBytes, ourBudgetMib };
}

export function describeColdData(cacheMib: number): string {
  const { documents, compressedBytes, ourBudgetMib } = coldDataFor(cacheMib);
  return (
    `Each node holds ${formatMiB(documents * documentBytes)}, or ${formatMiB(compressedBytes)} after compression. ` +
    `Our memory budget is ${ourBudgetMib} MiB, and the cache of MongoDB ${cacheMib} MiB.`
  );
}
