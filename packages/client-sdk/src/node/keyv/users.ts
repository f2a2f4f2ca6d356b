/**
 * The Keyv 5 objects that use one store. Keyv 5 does not tell a store which of them calls. It takes a store in three steps: it adds a
 * listener for `error`, sets `namespace`, and reads `opts`. This file derives the rest from these steps. It serves only programs that
 * share a store; `createKeyv` needs none of it.
 */
import { EventEmitter } from 'node:events';

type Listener = (...values: unknown[]) => void;

export interface User {
  namespace: string | undefined;
  /** The listener with which this Keyv re-emits the errors of the store. */
  readonly listener: Listener;
  isWatched: boolean;
}

export class Users {
  readonly #users: User[] = [];
  readonly #namespaces = new Set<string | undefined>();
  #listeners = 0;
  /** A Keyv that has added its listener and set its namespace, but has not read `opts` yet. */
  #arriving: User | undefined;
  #clearing: User | undefined;
  #areKnown = true;

  get namespaces(): ReadonlySet<string | undefined> {
    return this.#namespaces;
  }

  /** True if the store serves more than one namespace. */
  get isShared(): boolean {
    return this.#namespaces.size > 1;
  }

  /** False once one of several Keyv objects has changed its namespace, because the store cannot see which object did. */
  get areKnown(): boolean {
    return this.#areKnown;
  }

  namespaceWasSet(namespace: string | undefined, listeners: readonly Listener[]): void {
    const ofKeyvs = listeners.filter(forwardsErrors);
    const listener = ofKeyvs.length > this.#listeners ? ofKeyvs.at(-1) : undefined;
    this.#listeners = ofKeyvs.length;
    this.#arriving = listener && { namespace, listener, isWatched: false };
    if (listener !== undefined) return;
    const [first, second] = this.#users;
    if (first !== undefined && second === undefined) {
      first.namespace = namespace;
      this.#namespaces.clear();
    }
    if (first !== undefined) this.#namespaces.add(namespace);
    if (this.isShared) this.#areKnown = false;
  }

  /** Records a read of `opts`. Returns the Keyv that has just attached itself to the store, or undefined. */
  optsWereRead(): User | undefined {
    const user = this.#arriving;
    if (user === undefined) return undefined;
    this.#arriving = undefined;
    this.#users.push(user);
    this.#namespaces.add(user.namespace);
    if (this.isShared) for (const each of this.#users) this.#watch(each);
    return user;
  }

  /** Returns the Keyv whose `clear()` is calling the store, if that is known. */
  takeClearing(): User | undefined {
    const user = this.#clearing;
    this.#clearing = undefined;
    return this.#areKnown ? user : undefined;
  }

  /** Listens for the `clear` event of a Keyv. Keyv emits it in the same tick as it calls the store, so the event identifies the caller. */
  #watch(user: User): void {
    if (user.isWatched) return;
    user.isWatched = true;
    const listeners = listenersOfKeyv(user.listener);
    const onClear = (): void => void (this.#clearing = user);
    listeners?.set('clear', [...(listeners.get('clear') ?? []), onClear]);
  }
}

/**
 * True for the error listener of a Keyv. It inspects the source text, because calling a listener to find out could run the application's
 * own error handler.
 */
function forwardsErrors(listener: Listener): boolean {
  return /\.emit\(\s*["'`]error/.test(Function.prototype.toString.call(listener));
}

/**
 * Finds the listeners of a Keyv, by event. The store has no reference to the Keyv, only a function that emits `error` on it, and that
 * looks the event up in a Map. So `Map.prototype.get` is replaced for this one synchronous call. It finds nothing, so no listener runs.
 * A Keyv that is built on the emitter of Node would call its listeners, so `emit` is replaced too.
 * @returns undefined if built-in objects are frozen, or Keyv keeps its listeners in another way
 */
function listenersOfKeyv(emitError: Listener): Map<string, Listener[]> | undefined {
  const asked: Map<string, Listener[]>[] = [];
  function get(this: Map<string, Listener[]>, event: unknown): void {
    if (event === 'error') asked.push(this);
  }
  const withoutEmit = (): void => whileReplaced(EventEmitter.prototype, 'emit', () => false, emitError);
  whileReplaced(Map.prototype, 'get', get, withoutEmit);
  return asked[0];
}

/** Does not call `run` if the method cannot be replaced. */
function whileReplaced(owner: object, name: string, value: unknown, run: () => void): void {
  const original = Object.getOwnPropertyDescriptor(owner, name);
  if (original?.writable !== true) return;
  try {
    Object.defineProperty(owner, name, { value });
    run();
  } catch {
    // If `run` throws, the store cannot listen to this Keyv, and refuses its `clear()`.
  } finally {
    Object.defineProperty(owner, name, original);
  }
}
