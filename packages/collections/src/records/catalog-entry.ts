/** Merges the declaration of a collection with those of other programs in the catalog. */
import { CollectionError } from '../base/errors.ts';
import type { CatalogCollection, CatalogIndex } from '../store/catalog.ts';
import { type Declared, type DeclaredIndex, isSameShape } from './declaration.ts';

/**
 * Returns what the catalog must say of the collection. Programs of one version can only add indexes, because nothing
 * says which of them is newer. A higher version replaces the indexes, and a lower one changes nothing.
 * @throws CollectionError INVALID_DECLARATION
 */
export function declare(
  name: string,
  { version, indexes: own }: Declared,
  stored: CatalogCollection | undefined,
): CatalogCollection {
  if (stored !== undefined && stored.version > version) return stored;
  const isSameVersion = stored?.version === version;
  const refuse = (index: string, found: string, advice: string): never => {
    const message = `index ${index} of ${name} ${found}: ${advice}, or raise the version of the collection`;
    throw new CollectionError('INVALID_DECLARATION', message, { collection: name, index });
  };
  let rest = stored;
  for (const [index, known] of Object.entries(stored?.indexes ?? {})) {
    if (isSameShape(known, own.get(index)?.shape) || (isSameVersion && !own.has(index))) continue;
    if (isSameVersion) refuse(index, 'is stored with another definition', 'give the new index another name');
    rest &&= withoutIndex(rest, index);
  }
  const indexes = { ...rest?.indexes };
  for (const [index, declared] of own) {
    const known = indexes[index];
    const next = known ? keptIndex(known, declared, version, isSameVersion) : newIndex(index, declared, version, rest);
    const { optionalFields: fields } = declared;
    indexes[index] = { ...next, optional: fields.length === 0 ? undefined : { version, fields } };
  }
  if (isSameVersion && Object.keys(indexes).length === Object.keys(stored.indexes).length) {
    return { ...stored, indexes };
  }
  // If each of two programs lacked a function index of the other, neither could write.
  const foreign = Object.keys(indexes).find((index) => indexes[index]?.fields === null && !own.has(index));
  // A program whose index of fields was dropped must still be able to start again.
  const returns = (index: string): boolean => stored?.dropped?.[index] !== undefined && indexes[index]?.fields !== null;
  if (
    foreign !== undefined &&
    ![...own.keys()].every((index) => stored?.indexes[index] !== undefined || returns(index))
  ) {
    refuse(foreign, 'is stored, but not declared', 'declare it, remove it with dropIndex before you add another index');
  }
  const revision = (stored?.revision ?? 0) + 1;
  return { ...rest, kind: 'collection', version, indexes, revision, filled: stored === undefined };
}

/** The revision stays, because the progress of a fill still holds for the other indexes. */
export function withoutIndex(stored: CatalogCollection, index: string): CatalogCollection {
  const { [index]: removed, ...indexes } = stored.indexes;
  if (removed === undefined) return stored;
  return { ...stored, indexes, dropped: { ...stored.dropped, [index]: removed.since }, removing: true };
}

function newIndex(
  index: string,
  { shape, source }: DeclaredIndex,
  version: number,
  stored: CatalogCollection | undefined,
): CatalogIndex {
  const dropped = stored?.dropped?.[index];
  // No record is written without the catalog, so a new collection is empty.
  if (dropped === undefined) return { ...shape, since: version, ready: stored === undefined };
  const next = { ...shape, since: Math.max(version, dropped + 1), ready: false };
  // Only a program of this version can still write with the function of the dropped index.
  const mayBeMistaken = source !== undefined && stored?.version === version;
  return mayBeMistaken ? { ...next, spread: Number(shape.spread), source } : next;
}

/** A higher version may give records other values. So the index waits for a check, unless the program promises that it is stable. */
function keptIndex(known: CatalogIndex, declared: DeclaredIndex, version: number, isSame: boolean): CatalogIndex {
  const defined = isSame ? known : { ...known, ...declared.shape, source: undefined };
  const kept = known.ready && !isSame ? { ...defined, ready: false, readyUntil: version } : defined;
  return declared.stable && kept.readyUntil === version ? { ...kept, ready: true } : kept;
}
