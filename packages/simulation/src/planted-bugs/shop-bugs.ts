/** Bugs that break collections. Each leaves something out of the atomic changes that a node gets. */
import { type AtomicPart, decodeFrame, encodeFrame } from '@kv/wire';
import type { PlantedBug } from '../scenario/planted-bug.ts';

function altering(alter: (part: AtomicPart, key: string) => AtomicPart): NonNullable<PlantedBug['clientRequest']> {
  return (frame) => {
    const { header, message } = decodeFrame(frame);
    if (message.type !== 'atomic-change') return frame;
    const parts = message.parts.map((part) => alter(part, String.fromCharCode(...part.key)));
    return encodeFrame(header, { ...message, parts });
  };
}

const unchecked = (part: AtomicPart): AtomicPart => ({ ...part, condition: { type: 'none' } });

export const ignoresBounds: PlantedBug = {
  name: 'ignores-bounds',
  wrong: 'adds to a counter although the sum is below its bound',
  clientRequest: altering((part) => (part.to?.type === 'add' ? { ...part, to: { ...part.to, min: undefined } } : part)),
};

export const ignoresGuards: PlantedBug = {
  name: 'ignores-guards',
  wrong: 'commits the transaction of a program that has missed a new index',
  clientRequest: altering((part, key) => (key.startsWith('~guard/') ? unchecked(part) : part)),
};

export const overwritesEntries: PlantedBug = {
  name: 'overwrites-entries',
  wrong: 'writes the entry of a unique index although another record has it',
  clientRequest: altering((part, key) => (key.startsWith('users.email.') ? unchecked(part) : part)),
};

export const dropsResults: PlantedBug = {
  name: 'drops-results',
  wrong: 'commits a transaction without the result under its idempotency key',
  clientRequest: altering((part, key) => (key.startsWith('~result/') ? { ...part, to: undefined } : part)),
};

export const dropsSignals: PlantedBug = {
  name: 'drops-signals',
  wrong: 'stores a job without the signal that wakes the workers',
  clientRequest: altering((part, key) => (key.startsWith('mail.signal/') ? { ...part, to: undefined } : part)),
};
