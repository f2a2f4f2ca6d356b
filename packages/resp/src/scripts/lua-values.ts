/** Converts the replies of commands into Lua's values, and a script's result into a reply, as Redis does. */
import type { ReplyValue } from 'lua-redis-wasm';
import {
  bytesOf,
  encodeReply,
  Fixed,
  maxReplyBytes,
  type Protocol,
  type Reply,
  ReplyError,
  textOf,
} from '../protocol/reply.ts';

/** @param protocol the one that the script has chosen with `redis.setresp` @throws ReplyError */
export function toLua(whole: Reply, protocol: Protocol): ReplyValue {
  let bytes = 0;
  const convert = (reply: Reply): ReplyValue => {
    if (reply === null || typeof reply === 'number' || typeof reply === 'bigint') return reply;
    if (typeof reply === 'string' || reply instanceof Uint8Array) {
      // A command can name one value many times, and each becomes a copy outside the limits of the thread's memory.
      bytes += reply.length;
      if (bytes > maxReplyBytes) throw new ReplyError(`a command in a script returns at most ${maxReplyBytes} bytes`);
      return typeof reply === 'string' ? bytesOf(reply) : Buffer.from(reply.buffer, reply.byteOffset, reply.length);
    }
    if (reply instanceof Fixed) return reply.items?.map(convert) ?? { ok: bytesOf(reply[2].slice(1, -2)) };
    if (reply instanceof ReplyError) return { code: bytesOf(reply.code), err: bytesOf(reply.message) };
    if ('length' in reply) return reply.map(convert);
    const map = [...reply].map(([field, value]): [ReplyValue, ReplyValue] => [convert(field), convert(value)]);
    return protocol === 3 ? { map } : map.flat();
  };
  return convert(whole);
}

/**
 * @param protocol that of the connection
 * @param hasBooleans true if the script has chosen RESP3. Otherwise true is 1, and false is an absent value.
 */
export function encodeResult(value: ReplyValue, protocol: Protocol, hasBooleans: boolean): string {
  const all = (items: readonly ReplyValue[]): string =>
    items.map((item) => encodeResult(item, protocol, hasBooleans)).join('');
  const typed = (type: string, text: string): string => (protocol === 3 ? line(type, text) : encodeReply(text, 2));
  if (typeof value === 'boolean' && !hasBooleans) return encodeReply(value ? 1 : null, protocol);
  if (typeof value === 'boolean') return protocol === 3 ? line('#', value ? 't' : 'f') : line(':', value ? '1' : '0');
  if (value === null || typeof value !== 'object' || value instanceof Uint8Array) return encodeReply(value, protocol);
  if (Array.isArray(value)) return `*${value.length}\r\n${all(value)}`;
  if ('ok' in value) return line('+', textOf(value.ok));
  if ('err' in value) return line('-', (value.code === undefined ? '' : `${textOf(value.code)} `) + textOf(value.err));
  if ('double' in value) return typed(',', String(value.double).toLowerCase().replace('infinity', 'inf'));
  if ('big_number' in value) return typed('(', textOf(value.big_number));
  if ('set' in value) return `${protocol === 3 ? '~' : '*'}${value.set.length}\r\n${all(value.set)}`;
  if ('map' in value) {
    const { length } = value.map;
    return `${protocol === 3 ? `%${length}` : `*${2 * length}`}\r\n${value.map.map(all).join('')}`;
  }
  const { format, string } = value.verbatim_string;
  if (protocol === 2) return encodeReply(string, 2);
  return `=${string.length + 4}\r\n${textOf(format).padEnd(3).slice(0, 3)}:${textOf(string)}\r\n`;
}

/** A line break in the text would end the reply, and the rest would pass for the next one. */
function line(type: string, text: string): string {
  return `${type}${text.replaceAll(/[\r\n]/g, ' ')}\r\n`;
}
