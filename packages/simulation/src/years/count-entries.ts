/** Uses a heap snapshot to count the entries of every map, set and array that is reachable from the given objects. */
import { type HeapEdge, HeapGraph } from './heap-graph.ts';

/**
 * The sizes of collections, by the field that leads to them, such as `Reach.#pingedAt`. If the collection is inside a
 * plain object or a closure, the name of the property or variable is appended, as in `Topology.state former`.
 */
export type Entries = Map<string, number[]>;

/** A snapshot knows an object only by its class, so this class marks the roots. */
class CountedRoots {
  readonly roots: readonly object[];

  constructor(roots: readonly object[]) {
    this.roots = roots;
  }
}

/** Keeps the marker object alive during the snapshot. */
const held = new Set<CountedRoots>();
/** A hash table has this many bytes for each entry that it can hold, and shrinks when less than a quarter is used. */
const bytesPerSlot = { Map: 28, Set: 20 };

/**
 * Returns the entries of each root. Only one call may run at a time.
 * @param boundaries the search stops at objects of these classes, unless such an object is the root
 */
export async function countEntries(
  roots: readonly object[],
  boundaries: readonly { readonly name: string }[],
): Promise<Entries[]> {
  held.add(new CountedRoots(roots));
  const graph = await HeapGraph.take().finally(() => held.clear());
  const outside = new Set(boundaries.map(({ name }) => name));
  return rootsIn(graph).map((root) => entriesFrom(graph, root, outside));
}

function rootsIn(graph: HeapGraph): number[] {
  for (let node = 0; node < graph.size; node += 1) {
    const array = graph.nameOf(node) === CountedRoots.name ? graph.follow(node, 'roots') : undefined;
    if (array !== undefined) return elementsOf(graph, array).map(({ to }) => to);
  }
  throw new TypeError('the heap snapshot lacks the roots');
}

/** Leaves out the slots that hold `undefined`, because they are capacity and not entries. */
function elementsOf(graph: HeapGraph, array: number): HeapEdge[] {
  return graph.edgesOf(array).filter(({ type, to }) => type === 'element' && !isUndefined(graph, to));
}

function isUndefined(graph: HeapGraph, node: number): boolean {
  return graph.typeOf(node) === 'hidden' && graph.nameOf(node) === 'undefined';
}

/**
 * Returns undefined for an object that is no collection. A snapshot omits small integers. So a map or set of only such numbers counts
 * with the least size that its table can have. An array of them looks like an emptied queue, so only a sixteenth of its capacity
 * counts.
 */
function sizeOf(graph: HeapGraph, node: number): number | undefined {
  const kind = graph.typeOf(node) === 'object' ? graph.nameOf(node) : '';
  if (kind !== 'Map' && kind !== 'Set' && kind !== 'Array') return undefined;
  const store = graph.follow(node, kind === 'Array' ? 'elements' : 'table');
  if (store === undefined) return 0;
  if (kind === 'Array') return elementsOf(graph, node).length || Math.floor(graph.bytesOf(store) / 8 / 16);
  // A key and its value are neighbours, and a number separates them from the next entry.
  const slots = new Set(referencesOf(graph, store).map(({ name }) => Number(name)));
  const entries = [...slots].filter((slot) => !slots.has(slot - 1)).length;
  return entries || Math.floor(graph.bytesOf(store) / bytesPerSlot[kind] / 4);
}

function entriesFrom(graph: HeapGraph, root: number, outside: ReadonlySet<string>): Entries {
  const entries: Entries = new Map();
  // The loop also visits the objects that it adds, so the shortest path names each collection.
  const reached = new Map([[root, { field: '', property: '' }]]);
  for (const [node, path] of reached) {
    const size = sizeOf(graph, node);
    const label = `${path.field} ${path.property}`.trim();
    if (size !== undefined) entries.getOrInsert(label, []).push(size);
    const owner = graph.nameOf(node);
    const isInstance = graph.typeOf(node) === 'object' && owner !== 'Object' && !isScope(graph, node);
    for (const { type, name, to } of referencesOf(graph, node)) {
      if (reached.has(to) || outside.has(graph.nameOf(to)) || isModuleScope(graph, to)) continue;
      if (type !== 'property' && type !== 'context') reached.set(to, path);
      else reached.set(to, isInstance ? { field: `${owner}.${name}`, property: '' } : { ...path, property: name });
    }
  }
  return entries;
}

/** The references that a program can follow, without those to prototypes and code. */
function referencesOf(graph: HeapGraph, node: number): HeapEdge[] {
  const kind = graph.typeOf(node);
  if (kind !== 'object' && kind !== 'closure' && kind !== 'array') return [];
  return graph.edgesOf(node).filter(({ type, name }) => {
    if (kind === 'closure') return type === 'internal' && name === 'context';
    // The hash table of a map or a set.
    if (kind === 'array') return type === 'internal' && name !== 'map';
    if (type === 'internal') return name === 'table' || name === 'previous';
    return type === 'element' || type === 'context' || (type === 'property' && name !== '__proto__');
  });
}

function isScope(graph: HeapGraph, node: number): boolean {
  return /^system \/ \w*Context/.test(graph.nameOf(node));
}

/** True for the scope of a module. Its variables belong to no single node, because all nodes and the simulator share them. */
function isModuleScope(graph: HeapGraph, node: number): boolean {
  if (!isScope(graph, node)) return false;
  const outer = graph.follow(node, 'previous');
  return outer === undefined || graph.nameOf(outer).includes('NativeContext');
}
