/**
 * A proposer's requests to one acceptor of a key in a strong keyspace, and the replies (CASPaxos, Rystsov 2018).
 * `@kv/quorum` implements the acceptor. It replies once its new state is durable.
 */
import type { Accepted, Ballot, Base, Receipt, RegisterFailure, Version } from '@kv/quorum';
import { longBytes } from '../layout/byte-strings.ts';
import { list, mapped, type MessageLayouts, oneOf, optional, struct, trailing } from '../layout/composites.ts';
import { ballot, key, meta, readVersion, stamp, version, writeVersion } from '../layout/fields.ts';
import type { Layout } from '../layout/layout.ts';
import { boolean, choice, constant, finite, u16, u48 } from '../layout/scalars.ts';
import {
  type Codec,
  type Draft,
  has,
  isGiven,
  readItems,
  straight,
  type StraightLayout,
  writeItems,
} from '../layout/straight.ts';
import { atomicState } from './intent.ts';
import { receipt } from './receipt.ts';
import {
  atomicLayout,
  type ChangeMemory,
  checkShortRegister,
  maxRemembered,
  type RegisterValue,
  sumIn,
  writeShortRegister,
} from './short-register.ts';

export type AcceptedRegister = Accepted<RegisterValue>;

export interface Prepare {
  readonly type: 'prepare';
  readonly partition: number;
  readonly key: Uint8Array;
  readonly ballot: Ballot;
  /** True for a deletion, which an acceptor with a full disk still takes. */
  readonly deletes?: boolean;
  /**
   * The proposer has the value that was accepted under this ballot, so the reply need not carry it. It requires
   * `deletes` to be set.
   */
  readonly known?: Ballot;
}

export type PrepareReply =
  | {
      readonly type: 'prepare-reply';
      readonly outcome: 'promised';
      readonly accepted?: AcceptedRegister;
      /** True if `accepted` is omitted because the last accepted ballot is the request's `known`. */
      readonly hasKnown?: boolean;
    }
  | { readonly type: 'prepare-reply'; readonly outcome: 'outbid'; readonly promised: Ballot };

export interface Accept {
  readonly type: 'accept';
  readonly partition: number;
  readonly key: Uint8Array;
  readonly ballot: Ballot;
  /** The value, or its bytes from `encodeRegisterValue`. Bytes are sent without a check. */
  readonly value: RegisterValue | Uint8Array;
  /** Set if no client waits for it. */
  readonly background?: true;
  /** Makes the accept conditional, see `acceptIfCurrent`. Nodes before release 13 cannot read it. */
  readonly base?: Base;
}

export type AcceptReply =
  | { readonly type: 'accept-reply'; readonly outcome: 'accepted' }
  | { readonly type: 'accept-reply'; readonly outcome: 'outbid'; readonly promised: Ballot };

/** A query asks for the whole accepted value, or only for the ballot that identifies it. */
export type RegisterWant = 'value' | 'ballot';

export interface RegisterQuery {
  readonly type: 'register-query';
  readonly partition: number;
  readonly key: Uint8Array;
  readonly want: RegisterWant;
  /** True if no client waits for it, so its disk reads have low priority. */
  readonly background?: boolean;
}

/** The reported state was durable when it was sent. */
export interface RegisterQueryReply {
  readonly type: 'register-query-reply';
  readonly promised?: Ballot | undefined;
  readonly accepted?: AcceptedState | undefined;
}

interface AcceptedState {
  readonly ballot: Ballot;
  /** The version of the value. */
  readonly version: Version;
  /** The value, if it was requested. */
  readonly value?: RegisterValue | undefined;
}

/** Asks an owner to make a majority agree on the newest value of a key. */
export interface RegisterConfirm {
  readonly type: 'register-confirm';
  readonly partition: number;
  readonly key: Uint8Array;
  /** A time that has certainly passed, in milliseconds since 1970. A value that has expired by then is deleted. */
  readonly nowMs: number;
}

type ConfirmFailure = RegisterFailure | 'busy';

export type RegisterConfirmReply = { readonly type: 'register-confirm-reply'; readonly receipt: Receipt } & (
  | { readonly outcome: 'confirmed'; readonly value?: RegisterValue | undefined }
  | { readonly outcome: 'unavailable'; readonly reason: ConfirmFailure }
);

export type RegisterMessage =
  | Prepare
  | PrepareReply
  | Accept
  | AcceptReply
  | RegisterQuery
  | RegisterQueryReply
  | RegisterConfirm
  | RegisterConfirmReply;

type Remembered = RegisterValue['memory']['recent'][number];

/** A change with a sum has its own code, so that the encoding of the other changes stays the same. */
type LaidMemory =
  | { readonly outcome: 'applied'; readonly version: Version }
  | { readonly outcome: 'conflict'; readonly version?: Version }
  | { readonly outcome: 'added'; readonly version: Version; readonly sum: number };

const outcome = choice<LaidMemory['outcome']>({ applied: 1, conflict: 2, added: 3 });
const changeMemory = mapped<ChangeMemory, LaidMemory>(
  oneOf<LaidMemory, 'outcome'>('outcome', {
    applied: [1, { version }],
    conflict: [2, { version: optional(version) }],
    added: [3, { version, sum: finite }],
  }),
  (result) =>
    result.outcome === 'applied' && result.sum !== undefined
      ? { outcome: 'added', version: result.version, sum: result.sum }
      : result,
  (laid) => (laid.outcome === 'added' ? { ...laid, outcome: 'applied' } : laid),
);

export const remembered: StraightLayout<Remembered> = straight<Remembered>(
  struct<Remembered>({ id: version, result: changeMemory }),
  {
    read(from) {
      const id = readVersion(from);
      const its = outcome.read(from);
      if (its === 'conflict' && !has(from)) return { id, result: { outcome: its } };
      if (its !== 'added') return { id, result: { outcome: its, version: readVersion(from) } };
      return { id, result: { outcome: 'applied', version: readVersion(from), sum: finite.read(from) } };
    },
    write(to, { id, result }) {
      writeVersion(to, id);
      const sum = sumIn(result);
      outcome.write(to, sum === undefined ? result.outcome : 'added');
      if (result.outcome === 'applied') writeVersion(to, result.version);
      else if (isGiven(to, result.version)) writeVersion(to, result.version);
      if (sum !== undefined) finite.write(to, sum);
    },
  },
);

type PlainRegister = Omit<RegisterValue, 'atomic'>;

/** The long form of a register, which cannot hold an atomic state. */
export const registerValue: StraightLayout<PlainRegister> = straight<PlainRegister>(
  struct<PlainRegister>({
    meta,
    memory: struct<RegisterValue['memory']>({
      recent: list(remembered, maxRemembered),
      forgotten: optional(stamp),
    }),
    value: longBytes,
  }),
  {
    read(from) {
      const its = meta.read(from);
      const recent: readonly Remembered[] = readItems(from, maxRemembered, remembered.codec.read);
      const memory = { recent } as Draft<RegisterValue['memory']>;
      if (has(from)) memory.forgotten = stamp.codec.read(from);
      return { meta: its, value: longBytes.read(from), memory };
    },
    write(to, value) {
      meta.write(to, value.meta);
      writeItems(to, maxRemembered, value.memory.recent, remembered.codec.write);
      if (isGiven(to, value.memory.forgotten)) stamp.codec.write(to, value.memory.forgotten);
      longBytes.write(to, value.value);
    },
  },
);

/** A register in a reply. It has the long form, which starts with 0. If there is an atomic state, the byte 3 and that state come first. */
const repliedRegister: Layout<RegisterValue> = {
  minSize: registerValue.minSize,
  write(to, value) {
    if (value.atomic !== undefined) {
      to.u8(atomicLayout);
      atomicState.write(to, value.atomic);
    }
    registerValue.write(to, value);
  },
  read(from) {
    const { remaining } = from;
    if (from.u8() !== atomicLayout) {
      from.backTo(remaining);
      return registerValue.read(from);
    }
    const atomic = atomicState.read(from);
    const plain = registerValue.read(from);
    return { meta: plain.meta, value: plain.value, memory: plain.memory, atomic };
  },
};

const accepted = struct<AcceptedRegister>({ ballot, value: repliedRegister });

const prepareReplyType = constant('prepare-reply');

const prepareReply = oneOf<PrepareReply, 'outcome'>('outcome', {
  promised: [1, { type: prepareReplyType, accepted: optional(accepted), hasKnown: trailing(boolean) }],
  outbid: [2, { type: prepareReplyType, promised: ballot }],
});

/** The first byte distinguishes the short form from the long one. The short form extends to the end of the frame. */
function toAccept(long: Codec<RegisterValue>): Layout<Accept['value']> {
  return {
    minSize: 1,
    write(to, value) {
      if (value instanceof Uint8Array) to.bytes(value);
      else if (value.atomic === undefined) long.write(to, value);
      else writeShortRegister(to, value);
    },
    read(from) {
      const { remaining } = from;
      const isLong = from.u8() === 0;
      from.backTo(remaining);
      if (isLong) return long.read(from);
      checkShortRegister(from);
      from.backTo(remaining);
      return from.bytes(remaining);
    },
  };
}

const offered = toAccept(registerValue.codec);

/** No form of a register begins with this byte. It precedes the register, because the register may extend to the end of the frame. */
const backgroundByte = 255;

const backgroundMark: Layout<true | undefined> = {
  minSize: 0,
  write(to, isSet) {
    if (isSet) to.u8(backgroundByte);
  },
  read(from) {
    const { remaining } = from;
    if (from.u8() === backgroundByte) return true;
    from.backTo(remaining);
    return undefined;
  },
};

/** Like {@link backgroundByte}. */
const baseByte = 254;
const baseOfAccept = struct<Base>({ ballot: optional(ballot) });

const baseMark: Layout<Base | undefined> = {
  minSize: 0,
  write(to, base) {
    if (base === undefined) return;
    to.u8(baseByte);
    baseOfAccept.write(to, base);
  },
  read(from) {
    const { remaining } = from;
    if (from.u8() === baseByte) return baseOfAccept.read(from);
    from.backTo(remaining);
    return undefined;
  },
};

const accept = straight<Accept>(
  struct<Accept>({
    type: constant('accept'),
    partition: u16,
    key,
    ballot,
    background: backgroundMark,
    base: baseMark,
    value: toAccept(registerValue),
  }),
  {
    read(from) {
      const partition = from.u16();
      const itsKey = key.read(from);
      const itsBallot = ballot.codec.read(from);
      const background = backgroundMark.read(from);
      const base = baseMark.read(from);
      const value = offered.read(from);
      const message: Draft<Accept> = { type: 'accept', partition, key: itsKey, ballot: itsBallot, value };
      if (background) message.background = background;
      if (base !== undefined) message.base = base;
      return message;
    },
    write(to, message) {
      to.u16(message.partition);
      key.write(to, message.key);
      ballot.codec.write(to, message.ballot);
      backgroundMark.write(to, message.background);
      baseMark.write(to, message.base);
      offered.write(to, message.value);
    },
  },
);

const acceptReplyType = constant('accept-reply');
const acceptOutcome = choice<AcceptReply['outcome']>({ accepted: 1, outbid: 2 });

const acceptReply = straight<AcceptReply>(
  oneOf<AcceptReply, 'outcome'>('outcome', {
    accepted: [1, { type: acceptReplyType }],
    outbid: [2, { type: acceptReplyType, promised: ballot }],
  }),
  {
    read(from) {
      const type = 'accept-reply';
      const its = acceptOutcome.read(from);
      return its === 'accepted' ? { type, outcome: its } : { type, outcome: its, promised: ballot.codec.read(from) };
    },
    write(to, message) {
      acceptOutcome.write(to, message.outcome);
      if (message.outcome === 'outbid') ballot.codec.write(to, message.promised);
    },
  },
);

const acceptedState = struct<AcceptedState>({ ballot, version, value: optional(repliedRegister) });

const want = choice<RegisterWant>({ value: 1, ballot: 2 });

const query = straight<RegisterQuery>(
  struct<RegisterQuery>({ type: constant('register-query'), partition: u16, key, want, background: trailing(boolean) }),
  {
    read(from) {
      const type = 'register-query';
      const message: Draft<RegisterQuery> = { type, partition: from.u16(), key: key.read(from), want: want.read(from) };
      if (from.remaining > 0) message.background = boolean.read(from);
      return message;
    },
    write(to, message) {
      to.u16(message.partition);
      key.write(to, message.key);
      want.write(to, message.want);
      if (message.background !== undefined) boolean.write(to, message.background);
    },
  },
);

const queryReply = straight<RegisterQueryReply>(
  struct<RegisterQueryReply>({
    type: constant('register-query-reply'),
    promised: optional(ballot),
    accepted: optional(acceptedState),
  }),
  {
    read(from) {
      const message: Draft<RegisterQueryReply> = { type: 'register-query-reply' };
      if (has(from)) message.promised = ballot.codec.read(from);
      if (!has(from)) return message;
      const state: Draft<AcceptedState> = { ballot: ballot.codec.read(from), version: readVersion(from) };
      if (has(from)) state.value = repliedRegister.read(from);
      message.accepted = state;
      return message;
    },
    write(to, { promised, accepted: state }) {
      if (isGiven(to, promised)) ballot.codec.write(to, promised);
      if (!isGiven(to, state)) return;
      ballot.codec.write(to, state.ballot);
      writeVersion(to, state.version);
      if (isGiven(to, state.value)) repliedRegister.write(to, state.value);
    },
  },
);

const ofConfirm = { type: constant('register-confirm-reply'), receipt };
const confirmFailure = choice<ConfirmFailure>({ 'too-few-voters': 1, deadline: 2, busy: 3, outbid: 4 });

const confirmReply = oneOf<RegisterConfirmReply, 'outcome'>('outcome', {
  confirmed: [1, { value: optional(repliedRegister), ...ofConfirm }],
  unavailable: [2, { reason: confirmFailure, ...ofConfirm }],
});

export const registerMessages: MessageLayouts<RegisterMessage> = {
  prepare: [50, { partition: u16, key, ballot, deletes: trailing(boolean), known: trailing(ballot) }],
  'prepare-reply': [51, prepareReply],
  accept: [52, accept],
  'accept-reply': [53, acceptReply],
  'register-query': [54, query],
  'register-query-reply': [55, queryReply],
  'register-confirm': [56, { partition: u16, key, nowMs: u48 }],
  'register-confirm-reply': [57, confirmReply],
};
