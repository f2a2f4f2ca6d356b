/** Carries a value through all calls and waits of a function, where the runtime has `AsyncLocalStorage`. Browsers do not. */

interface AsyncStorage<Value> {
  run<Result>(value: Value, work: () => Result): Result;
  getStore(): Value | undefined;
  disable(): void;
}

interface Runtime<Value> {
  readonly process?: {
    getBuiltinModule?(name: string): { AsyncLocalStorage: new () => AsyncStorage<Value> } | undefined;
  };
}

export class CallContext<Value> {
  #storage: AsyncStorage<Value> | undefined;
  #running = 0;

  /** The value of the function that makes this call. */
  get value(): Value | undefined {
    return this.#storage?.getStore();
  }

  async run<Result>(value: Value, work: () => Promise<Result>): Promise<Result> {
    // `getBuiltinModule` is no import, so bundlers for browsers pass over it.
    const hooks = (globalThis as Runtime<Value>).process?.getBuiltinModule?.('node:async_hooks');
    const storage = (this.#storage ??= hooks && new hooks.AsyncLocalStorage());
    if (storage === undefined) return await work();
    this.#running += 1;
    try {
      return await storage.run(value, work);
    } finally {
      if ((this.#running -= 1) === 0) disable(storage);
    }
  }
}

/** Before Node 24, an enabled storage slows down every promise of the process. */
function disable(storage: AsyncStorage<unknown>): void {
  try {
    storage.disable();
  } catch {
    // Cloudflare Workers do not implement it, and do not need it.
  }
}
