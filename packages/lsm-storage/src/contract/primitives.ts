/** The subset of vitest's API that the contract suites use. Similar test runners fit too. */

export interface Matchers {
  toBe(expected: unknown): void;
  toEqual(expected: unknown): void;
}

export interface TestPrimitives {
  readonly describe: (name: string, body: () => void) => void;
  readonly it: (name: string, body: () => Promise<void> | void) => void;
  readonly expect: (actual: unknown) => Matchers;
}

/** A fresh implementation to test, with its cleanup. */
export interface Subject<T> {
  readonly subject: T;
  dispose?(): PromiseLike<void> | void;
}

export type SubjectFactory<T> = () => Promise<Subject<T>> | Subject<T>;

/** Runs a test on a fresh subject. */
export async function withSubject<T>(factory: SubjectFactory<T>, body: (subject: T) => Promise<void>): Promise<void> {
  const made = await factory();
  try {
    await body(made.subject);
  } finally {
    await made.dispose?.();
  }
}

/** Returns the `code` of the error that `work` fails with, or `undefined` if it succeeds. */
export async function codeOf(work: () => unknown): Promise<unknown> {
  try {
    await work();
    return undefined;
  } catch (error) {
    return error instanceof Error && 'code' in error ? error.code : error;
  }
}
