/** The commands that read a string, or change a part of it. */
import { type Reply, ReplyError, textOf } from '../protocol/reply.ts';
import type { Entry } from '../store/store.ts';
import { stringEntry } from '../values/entries.ts';
import { isHash } from '../values/hash.ts';
import { readInteger } from '../values/integer.ts';
import { type Command, type Commands, reader, updater } from './command.ts';

const stringOrNull = (entry: Entry | undefined): Reply => (entry === undefined || isHash(entry) ? null : entry.value);

const getRange: Command = reader(4, (key, [, first = '', last = '']) => {
  const [start, end] = [readInteger(first), readInteger(last)];
  return (draft) => {
    const value = draft.getString(key)?.value;
    if (value === undefined || (end < 0n && start < 0n && start > end)) return '';
    const position = (index: bigint): number => Math.max(0, Number(index) + (index < 0n ? value.length : 0));
    return value.subarray(position(start), position(end) + 1);
  };
});

export const stringCommands: Commands = {
  get: reader(2, (key) => (draft) => draft.getString(key)?.value ?? null),
  mget: {
    arity: -2,
    keys: [1, -1, 1],
    writes: false,
    plan: (keys) => ({
      keys,
      effect: 'read',
      rights: ['get'],
      run: (draft) => keys.map((key) => stringOrNull(draft.get(key))),
    }),
    byKey: {
      plan: (key) => ({ keys: [key], effect: 'read', rights: ['get'], run: (draft) => stringOrNull(draft.get(key)) }),
      combine: 'array',
    },
  },
  strlen: reader(2, (key) => (draft) => draft.getString(key)?.value.length ?? 0),
  getrange: getRange,
  substr: getRange,
  getdel: updater(2, ['get', 'delete'], (key) => (draft) => {
    const old = draft.getString(key);
    draft.delete(key);
    return old?.value ?? null;
  }),
  append: updater(3, ['get', 'put'], (key, [, suffix = '']) => (draft) => {
    const old = draft.getString(key);
    const text = (old === undefined ? '' : textOf(old.value)) + suffix;
    draft.checkLength(text.length);
    draft.replace(key, stringEntry(text, old?.deadline));
    return text.length;
  }),
  setrange: updater(4, ['get', 'put'], (key, [, position = '', part = '']) => {
    const offset = Number(readInteger(position));
    if (offset < 0) throw new ReplyError('offset is out of range');
    return (draft) => {
      const old = draft.getString(key);
      if (part === '') return old?.value.length ?? 0;
      draft.checkLength(offset + part.length);
      const before = old === undefined ? '' : textOf(old.value);
      const text = before.slice(0, offset).padEnd(offset, '\0') + part + before.slice(offset + part.length);
      draft.replace(key, stringEntry(text, old?.deadline));
      return text.length;
    };
  }),
};
