import { Problem } from '../../../base/problem-details.ts';

/** Excludes the characters that commands use as separators around these names. */
const nameForm = /^[^\s\p{C},=/@]+$/u;
const maxNameBytes = 64;

/** @throws Problem INVALID_PARAMETER */
export function checkPlaceName(kind: 'data centre' | 'rack', name: string): void {
  if (nameForm.test(name) && Buffer.byteLength(name) <= maxNameBytes) return;
  const form = `the name of a ${kind} must have at most ${maxNameBytes} bytes, and no space, comma, =, / or @`;
  throw new Problem('INVALID_PARAMETER', `${form}, got ${JSON.stringify(name)}`);
}
