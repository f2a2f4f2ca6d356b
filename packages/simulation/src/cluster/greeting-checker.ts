/** Checks the greeting before each frame. An admitted sender is not checked again while its greeting stays the same. */
import type { ClusterNode } from '@kv/cluster-node';
import { copyBytes, type Hello } from '@kv/wire';
import { decodeGreeting, endOfGreeting } from './greeted-frame.ts';

interface AdmittedSender {
  readonly greeting: Uint8Array;
  readonly hello: Hello;
}

export class GreetingChecker {
  readonly #node: Pick<ClusterNode, 'checkHello'>;
  readonly #admitted = new Map<string, AdmittedSender>();

  constructor(node: Pick<ClusterNode, 'checkHello'>) {
    this.#node = node;
  }

  /**
   * Returns the sender's hello, or `undefined` if the node refuses the sender. Its frames are then dropped, as its
   * connection would be.
   */
  check(from: string, bytes: Uint8Array): Hello | undefined {
    const known = this.#admitted.get(from);
    if (known !== undefined && beginsWith(bytes, known.greeting)) return known.hello;
    const greeting = copyBytes(bytes.subarray(0, endOfGreeting(bytes)));
    const hello = this.#judge(greeting);
    // Refusals are not cached: the sender may be a member next time.
    if (hello !== undefined) this.#admitted.set(from, { greeting, hello });
    return hello;
  }

  #judge(greeting: Uint8Array): Hello | undefined {
    const hello = decodeGreeting(greeting);
    try {
      this.#node.checkHello(hello);
      return hello;
    } catch {
      return undefined;
    }
  }
}

/** A greeting begins with its length, so no greeting is a prefix of another. */
function beginsWith(bytes: Uint8Array, greeting: Uint8Array): boolean {
  for (let index = 0; index < greeting.length; index += 1) if (bytes[index] !== greeting[index]) return false;
  return true;
}
