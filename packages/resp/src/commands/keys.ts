/** The commands that delete, find, rename and copy keys. */
import type { Plan } from '../execution/plan.ts';
import { ok, ReplyError, status } from '../protocol/reply.ts';
import type { Entry } from '../store/store.ts';
import { isHash } from '../values/hash.ts';
import { type Arguments, type Command, type Commands, reader, syntaxError, wrongArity } from './command.ts';
import { hasValue, refuseDigest } from './set.ts';

export function typeOf(entry: Pick<Entry, 'contentType'> | undefined): 'none' | 'hash' | 'string' {
  if (entry === undefined) return 'none';
  return isHash(entry) ? 'hash' : 'string';
}

function planDelete(keys: Arguments): Plan {
  return { keys, effect: 'delete', rights: ['delete'], run: (draft) => keys.filter((key) => draft.delete(key)).length };
}

function planDeleteIf(args: Arguments): Plan {
  if (args.length === 1) return planDelete(args);
  if (args.length !== 3) throw wrongArity('delex');
  const [key = '', word = '', compared = ''] = args;
  const condition = word.toLowerCase();
  const run: Plan['run'] = (draft) => {
    const old = draft.get(key);
    if (old === undefined) return 0;
    if (isHash(old)) throw new ReplyError('Key should be of string type if conditions are specified');
    if (condition !== 'ifeq' && condition !== 'ifne') throw new ReplyError('Invalid condition. Use IFEQ or IFNE');
    return Number(hasValue(old, compared) === (condition === 'ifeq') && draft.delete(key));
  };
  refuseDigest(condition);
  return { keys: [key], effect: 'update', rights: ['get', 'delete'], run };
}

function planExists(keys: Arguments): Plan {
  const run: Plan['run'] = (draft) => keys.filter((key) => draft.get(key) !== undefined).length;
  return { keys, effect: 'read', rights: ['get'], run };
}

function rename(replaces: boolean): Command {
  const plan = ([from = '', to = '']: Arguments): Plan => ({
    keys: [from, to],
    effect: 'update',
    rights: ['get', 'put', 'delete'],
    run: (draft) => {
      const entry = draft.get(from);
      if (entry === undefined) throw new ReplyError('no such key');
      if (!replaces && draft.get(to) !== undefined) return 0;
      if (from !== to) {
        draft.delete(from);
        draft.replace(to, entry);
      }
      return replaces ? ok : 1;
    },
  });
  return { arity: 3, keys: [1, 2, 1], writes: true, plan };
}

function planCopy([from = '', to = '', ...words]: Arguments): Plan {
  const other = words.find((word) => word.toLowerCase() !== 'replace');
  if (other?.toLowerCase() === 'db') throw new ReplyError('COPY with DB is unsupported here');
  if (other !== undefined) throw syntaxError();
  if (from === to) throw new ReplyError('source and destination objects are the same');
  const replaces = words.length > 0;
  const run: Plan['run'] = (draft) => {
    const entry = draft.get(from);
    if (entry === undefined || (!replaces && draft.get(to) !== undefined)) return 0;
    draft.replace(to, entry);
    return 1;
  };
  const source: Plan = { keys: [from], effect: 'read', rights: ['get'], run };
  const target: Plan = { keys: [to], effect: 'update', rights: ['put'], run };
  return { keys: [from, to], effect: 'update', rights: ['get', 'put'], parts: [source, target], run };
}

function counting(plan: (keys: Arguments) => Plan, writes: boolean): Command {
  return { arity: -2, keys: [1, -1, 1], writes, plan, byKey: { plan: (key) => plan([key]), combine: 'sum' } };
}

const deleteKeys = counting(planDelete, true);
const countKeys = counting(planExists, false);

export const keyCommands: Commands = {
  del: deleteKeys,
  unlink: deleteKeys,
  delex: { arity: -2, writes: true, plan: planDeleteIf },
  exists: countKeys,
  touch: countKeys,
  type: reader(2, (key) => (draft) => status(typeOf(draft.get(key)))),
  rename: rename(true),
  renamenx: rename(false),
  copy: { arity: -3, keys: [1, 2, 1], writes: true, plan: planCopy },
};
