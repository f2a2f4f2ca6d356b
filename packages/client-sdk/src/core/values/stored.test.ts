/** The compiler checks these tests: the read type differs from the written type exactly where storage changes the value. */
import { expectTypeOf, it } from 'vitest';
import type { Keyspace, KvClient, Stored } from '../index.ts';

interface Tree {
  readonly name: string;
  readonly children: readonly Tree[];
  parent?: Tree;
}
/** Recursive types, each recursive in a different way. */
interface Node {
  readonly byName: Record<string, Node>;
  readonly pair?: [Node, ...Node[]];
  readonly some: Partial<Node> | null;
}
type List = [number, List | null];
type Json = string | number | boolean | null | Json[] | { [key: string]: Json };
type Shape = { kind: 'circle'; r: number } | { kind: 'square'; side: number; label?: string | undefined };
type Id = string & { readonly brand: unique symbol };

class Account {
  owner = '';
  opened: Date = new Date(0);
  close(): void {
    this.owner = '';
  }
}

/** Only the compiler checks this function. It is never called. */
function types(kv: KvClient): void {
  it('a type that JSON preserves is read back as the same type', () => {
    expectTypeOf(kv.keyspace()).toEqualTypeOf<Keyspace>();
    expectTypeOf(kv.keyspace<Tree>('trees')).toEqualTypeOf<Keyspace<Tree>>();
    expectTypeOf(kv.keyspace<Json>()).toEqualTypeOf<Keyspace<Json>>();
    expectTypeOf(kv.keyspace<Node>()).toEqualTypeOf<Keyspace<Node>>();
    expectTypeOf(kv.keyspace<List>()).toEqualTypeOf<Keyspace<List>>();
    expectTypeOf(kv.keyspace<{ a: unknown; b: object; c: never }>()).toEqualTypeOf<
      Keyspace<{ a: unknown; b: object; c: never }>
    >();
    expectTypeOf(kv.keyspace<Shape>()).toEqualTypeOf<Keyspace<Shape>>();
    expectTypeOf(kv.keyspace<Uint8Array>()).toEqualTypeOf<Keyspace<Uint8Array>>();
    expectTypeOf(kv.keyspace<Uint8Array<ArrayBuffer>>()).toEqualTypeOf<Keyspace<Uint8Array<ArrayBuffer>>>();
    expectTypeOf(kv.keyspace<[Id, number?]>()).toEqualTypeOf<Keyspace<[Id, number?]>>();
    expectTypeOf(kv.keyspace<Record<string, Id[]>>()).toEqualTypeOf<Keyspace<Record<string, Id[]>>>();
    // oxlint-disable-next-line typescript/no-explicit-any
    expectTypeOf(kv.keyspace<any>()).toEqualTypeOf<Keyspace<any>>();
    expectTypeOf(kv.keyspace<string[]>('carts', { resolve: (all) => all.flat() })).toEqualTypeOf<Keyspace<string[]>>();
    const annotated: Keyspace<Tree> = kv.keyspace('trees');
    expectTypeOf(annotated.get('a')).resolves.toEqualTypeOf<Tree | undefined>();
  });
  it('a generic class can use its type parameter as the value type', () => {
    class Repository<Entity> {
      readonly #entities: Keyspace<Entity> = kv.keyspace<Entity>('entities');
      find(id: string): Promise<Entity | undefined> {
        return this.#entities.get(id);
      }
      async save(id: string, entity: Entity): Promise<void> {
        await this.#entities.set(id, entity);
      }
    }
    expectTypeOf(new Repository<Tree>().find('a')).resolves.toEqualTypeOf<Tree | undefined>();
  });
  it('a type that storage changes, such as Date, is read back as its stored type', async () => {
    const events = kv.keyspace<{ at: Date; readonly note?: string }>('events');
    await events.set('a', { at: new Date() });
    expectTypeOf(events.get('a')).resolves.toEqualTypeOf<{ at: string; readonly note?: string } | undefined>();
    await events.update('a', (event) => event && { ...event, note: 'read and written again' });
    // @ts-expect-error a Date is text once it was stored
    const annotated: Keyspace<{ at: Date }> = kv.keyspace('events');
    expectTypeOf(annotated).not.toBeAny();
    expectTypeOf<Stored<Account>>().toEqualTypeOf<{ owner: string; opened: string }>();
    expectTypeOf<Stored<Buffer>>().toEqualTypeOf<Uint8Array>();
    expectTypeOf<Stored<Float32Array | DataView | ArrayBuffer>>().toEqualTypeOf<Uint8Array>();
    expectTypeOf<Stored<{ tags: Set<string> }>>().toEqualTypeOf<{ tags: never }>();
    expectTypeOf<Stored<[URL, bigint]>>().toEqualTypeOf<[string, bigint | number]>();
  });
}

it('the tests of Stored are checked by the compiler alone', () => {
  expectTypeOf(types).toBeFunction();
});
