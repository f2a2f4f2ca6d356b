/**
 * Makes V8 collect its whole heap less often.
 *
 * V8 counts new buffers towards the limit of its old generation, although the next small collection would free them. A node's heap is
 * small, so this limit is only some megabytes away, and with 10 kB values the buffers of socket reads reach it several times a second.
 */
import { setFlagsFromString } from 'node:v8';

/**
 * Lets the heap grow to three times its live size. For a small heap that is more than the 32 MiB of buffers that cause a small collection.
 * Call it after the start: once a flag has changed, V8 rejects the compiled code of Node's own modules, and each new thread compiles them.
 */
export function spaceOutCollections(): void {
  setFlagsFromString('--heap-growing-percent=200');
}
