/** `SET` and its relatives. */
import type { Draft } from '../execution/draft.ts';
import type { Plan } from '../execution/plan.ts';
import { bytesOf, ok, ReplyError } from '../protocol/reply.ts';
import type { Entry } from '../store/store.ts';
import { stringEntry } from '../values/entries.ts';
import { type Arguments, type Command, type Commands, syntaxError, updater, wrongArity } from './command.ts';
import { isTimeOption, readDeadline, timeUnits, type TimeUnit } from './deadlines.ts';

interface SetOptions {
  /** `nx`, `xx`, `ifeq` or `ifne`. */
  condition?: string;
  compared?: string;
  /** `keepttl`, or a time option. */
  expiry?: string;
  time?: string;
  returnsOld?: boolean;
}

function readSetOptions(args: Arguments): SetOptions {
  const options: SetOptions = {};
  const choose = (group: 'condition' | 'expiry', option: string): void => {
    if ((options[group] ?? option) !== option) throw syntaxError();
    options[group] = option;
  };
  for (let at = 2; at < args.length; at++) {
    const option = args[at]?.toLowerCase() ?? '';
    const next = args[at + 1];
    refuseDigest(option);
    if (option === 'get') options.returnsOld = true;
    else if (option === 'nx' || option === 'xx') choose('condition', option);
    else if (option === 'keepttl') choose('expiry', option);
    else if (next === undefined) throw syntaxError();
    else if (option === 'ifeq' || option === 'ifne') {
      choose('condition', option);
      options.compared = next;
      at += 1;
    } else if (isTimeOption(option)) {
      choose('expiry', option);
      options.time = next;
      at += 1;
    } else throw syntaxError();
  }
  return options;
}

/** @throws ReplyError for the conditions that compare a hash of the value */
export function refuseDigest(option: string): void {
  if (option !== 'ifdeq' && option !== 'ifdne') return;
  throw new ReplyError(`${option.toUpperCase()} is unsupported here: compare the value with IFEQ or IFNE`);
}

export function hasValue(entry: Entry | undefined, text: string): boolean {
  return entry !== undefined && bytesOf(text).equals(entry.value);
}

function holds({ condition, compared = '' }: SetOptions, old: Entry | undefined): boolean {
  if (condition === undefined) return true;
  if (condition === 'nx' || condition === 'xx') return (old === undefined) === (condition === 'nx');
  return hasValue(old, compared) === (condition === 'ifeq');
}

function planSet(args: Arguments): Plan {
  const [key = '', value = ''] = args;
  const options = readSetOptions(args);
  const { condition, compared, expiry = '', time = '', returnsOld = false } = options;
  const deadlineAt = isTimeOption(expiry) ? readDeadline('set', time, timeUnits[expiry]) : undefined;
  const keepsDeadline = expiry === 'keepttl';
  const readsValue = returnsOld || compared !== undefined;
  const needsOld = readsValue || condition !== undefined || keepsDeadline;
  return {
    keys: [key],
    effect: needsOld ? 'update' : 'overwrite',
    rights: readsValue ? ['put', 'get'] : ['put'],
    run: (draft) => {
      const old = readsValue ? draft.getString(key) : needsOld ? draft.get(key) : undefined;
      const deadline = deadlineAt?.(draft.now);
      const isSet = holds(options, old);
      if (isSet && keepsDeadline) draft.replace(key, stringEntry(value, old?.deadline));
      else if (isSet) draft.set(key, stringEntry(value, deadline));
      if (returnsOld) return old?.value ?? null;
      return isSet ? ok : null;
    },
  };
}

function setWithExpiry(name: string, unit: TimeUnit): Command {
  const plan = ([key = '', time = '', value = '']: Arguments): Plan => {
    const deadlineAt = readDeadline(name, time, unit);
    const run: Plan['run'] = (draft) => {
      draft.set(key, stringEntry(value, deadlineAt(draft.now)));
      return ok;
    };
    return { keys: [key], effect: 'overwrite', rights: ['put'], run };
  };
  return { arity: 4, writes: true, plan };
}

function setMany(name: 'mset' | 'msetnx'): Command {
  const plan = (args: Arguments): Plan => {
    if (args.length % 2 !== 0) throw wrongArity(name);
    const keys = args.filter((_, index) => index % 2 === 0);
    const setAll = (draft: Draft): void =>
      keys.forEach((key, index) => draft.set(key, stringEntry(args[2 * index + 1] ?? '')));
    const run: Plan['run'] = (draft) => {
      if (name === 'msetnx' && keys.some((key) => draft.get(key) !== undefined)) return 0;
      setAll(draft);
      return name === 'mset' ? ok : 1;
    };
    return { keys, effect: name === 'mset' ? 'overwrite' : 'update', rights: ['put'], run };
  };
  return { arity: -3, keys: [1, -1, 2], writes: true, plan };
}

export const setCommands: Commands = {
  set: { arity: -3, writes: true, plan: planSet },
  setex: setWithExpiry('setex', timeUnits.ex),
  psetex: setWithExpiry('psetex', timeUnits.px),
  setnx: updater(3, ['put'], (key, [, value = '']) => (draft) => {
    if (draft.get(key) !== undefined) return 0;
    draft.set(key, stringEntry(value));
    return 1;
  }),
  getset: { arity: 3, writes: true, plan: (args) => planSet([...args, 'get']) },
  mset: setMany('mset'),
  msetnx: setMany('msetnx'),
};
