/** Converts entries for their way to and from the thread that runs scripts. */
import { bytesOf, textOf } from '../protocol/reply.ts';
import type { KeyCopy } from '../store/script-runner.ts';
import type { Entry } from '../store/store.ts';

export function copyOf(key: string, entry: Entry | undefined): KeyCopy {
  return entry === undefined ? [key] : [key, textOf(entry.value), entry.contentType, entry.deadline];
}

export function entryOf(copy: KeyCopy): Entry | undefined {
  return copy.length === 1 ? undefined : { value: bytesOf(copy[1]), contentType: copy[2], deadline: copy[3] };
}
