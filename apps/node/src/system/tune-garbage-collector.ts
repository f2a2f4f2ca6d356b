/** Makes V8's garbage collector cheaper for a process with a small heap and many buffers, such as a node. */
import { availableParallelism } from 'node:os';
import { setFlagsFromString } from 'node:v8';

/** Call it after the start: once a flag has changed, V8 rejects the compiled code of Node's own modules, and each new thread compiles them. */
export function tuneGarbageCollector(): void {
  // V8 counts new buffers towards the limit of its old generation, although the next small collection would free them. A node's heap is
  // small, so with 10 kB values the buffers of socket reads would reach that limit several times a second. Three times the live size is
  // more than the 32 MiB of buffers that cause a small collection.
  setFlagsFromString('--heap-growing-percent=200');
  // Five threads share each small collection. On two busy processors they wait for each other, and the pause is hardly shorter.
  if (availableParallelism() <= 2) setFlagsFromString('--no-parallel-scavenge');
}
