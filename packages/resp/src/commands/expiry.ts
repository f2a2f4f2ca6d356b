/** The commands that read or change a deadline. The deadline is part of the entry, so a change rewrites the value. */
import type { Draft } from '../execution/draft.ts';
import type { Plan } from '../execution/plan.ts';
import { ReplyError } from '../protocol/reply.ts';
import { withDeadline } from '../values/entries.ts';
import { type Arguments, type Command, type Commands, reader, syntaxError, updater } from './command.ts';
import { isTimeOption, readDeadline, timeUnits, type TimeUnit } from './deadlines.ts';

/** A key without a deadline counts as expiring at infinity. */
const conditions = new Map<string, (present: number, wanted: number) => boolean>([
  ['nx', (present) => present === Infinity],
  ['xx', (present) => present !== Infinity],
  ['gt', (present, wanted) => wanted > present],
  ['lt', (present, wanted) => wanted < present],
]);

function expire(name: string, unit: TimeUnit): Command {
  return updater(-3, ['put'], (key, [, time = '', ...words]) => {
    const unknown = words.find((word) => !conditions.has(word.toLowerCase()));
    if (unknown !== undefined) throw new ReplyError(`Unsupported option ${unknown.slice(0, 128)}`);
    const options = new Set(words.map((word) => word.toLowerCase()));
    if (options.has('nx') && options.size > 1) {
      throw new ReplyError('NX and XX, GT or LT options at the same time are not compatible');
    }
    if (options.has('gt') && options.has('lt')) {
      throw new ReplyError('GT and LT options at the same time are not compatible');
    }
    const deadlineAt = readDeadline(name, time, unit, true);
    return (draft) => {
      const deadline = deadlineAt(draft.now);
      const old = draft.get(key);
      if (old === undefined) return 0;
      if (![...options].every((option) => conditions.get(option)?.(old.deadline ?? Infinity, deadline))) return 0;
      draft.set(key, withDeadline(old, deadline));
      return 1;
    };
  });
}

function timeToLive({ ms, isAbsolute }: TimeUnit): Command {
  return reader(2, (key) => (draft) => {
    const entry = draft.get(key);
    if (entry === undefined) return -2;
    if (entry.deadline === undefined) return -1;
    return Math.round(Math.max(0, entry.deadline - (isAbsolute ? 0 : draft.now)) / Number(ms));
  });
}

/** Returns true if the key had a deadline. */
function persist(draft: Draft, key: string): boolean {
  const old = draft.get(key);
  if (old?.deadline === undefined) return false;
  draft.set(key, withDeadline(old, undefined));
  return true;
}

function planGetEx([key = '', ...words]: Arguments): Plan {
  let option: string | undefined;
  let time: string | undefined;
  for (let at = 0; at < words.length; at++) {
    const word = words[at]?.toLowerCase() ?? '';
    if (isTimeOption(word)) time = words[++at];
    const isComplete = isTimeOption(word) ? time !== undefined : word === 'persist';
    if (!isComplete || (option ?? word) !== word) throw syntaxError();
    option = word;
  }
  const run: Plan['run'] = (draft) => {
    const old = draft.getString(key);
    if (old === undefined) return null;
    if (option === 'persist') persist(draft, key);
    else if (option !== undefined && isTimeOption(option)) {
      draft.set(key, withDeadline(old, readDeadline('getex', time ?? '', timeUnits[option])(draft.now)));
    }
    return old.value;
  };
  if (option === undefined) return { keys: [key], effect: 'read', rights: ['get'], run };
  return { keys: [key], effect: 'update', rights: ['get', 'put'], run };
}

export const expiryCommands: Commands = {
  expire: expire('expire', timeUnits.ex),
  pexpire: expire('pexpire', timeUnits.px),
  expireat: expire('expireat', timeUnits.exat),
  pexpireat: expire('pexpireat', timeUnits.pxat),
  ttl: timeToLive(timeUnits.ex),
  pttl: timeToLive(timeUnits.px),
  expiretime: timeToLive(timeUnits.exat),
  pexpiretime: timeToLive(timeUnits.pxat),
  persist: updater(2, ['put'], (key) => (draft) => Number(persist(draft, key))),
  getex: { arity: -2, writes: true, plan: planGetEx },
};
