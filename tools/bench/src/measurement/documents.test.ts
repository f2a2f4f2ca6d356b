import { expect, it } from 'vitest';
import { compressDocuments } from './compressed-documents.ts';
import { documentBytes, makeDocument } from './documents.ts';
import { Random } from './random.ts';

it('documents are JSON of one size, and all differ', () => {
  const random = new Random(3);
  const documents = Array.from({ length: 100 }, () => makeDocument(random).toString());
  expect(new Set(documents).size).toBe(100);
  for (const document of documents) {
    expect(document).toHaveLength(documentBytes);
    expect(JSON.parse(document)).toHaveProperty('events.5.actor.login');
  }
});

it('a node compresses each document to between 1.2 and 1.7 kB', () => {
  const sizes = compressDocuments().values.map(({ length }) => length);
  expect(Math.min(...sizes)).toBeGreaterThanOrEqual(1200);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(1700);
});
