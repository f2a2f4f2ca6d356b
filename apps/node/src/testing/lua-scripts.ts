/**
 * Generates scripts whose replies must be those of a real Redis: numbers, libraries, results and errors. They run with the
 * keys `a` and `b`. None depends on chance or on an address. None fails after a write, which Redis would keep.
 */
import * as fc from 'fast-check';

type Lua = fc.Arbitrary<string>;

/** Returns one of the words. */
const of = (words: string): Lua => fc.constantFrom(...words.trim().split(/\s+/));
/** A template tag for Lua source. Each `${…}` is a separate random value. */
const lua = (texts: TemplateStringsArray, ...parts: Lua[]): Lua =>
  fc.tuple(...parts).map((drawn) => String.raw(texts, ...drawn));
const list = (item: Lua, maxLength: number, separator = ', '): Lua =>
  fc.array(item, { maxLength }).map((items) => items.join(separator));
const mostly = (usual: Lua, rare: Lua): Lua => fc.oneof({ weight: 12, arbitrary: usual }, rare);
const quote = (text: string): string =>
  `"${text.replaceAll(/[^ !#-[\]-~]/g, (byte) => `\\${String(byte.codePointAt(0)).padStart(3, '0')}`)}"`;
const texts = (...all: string[]): Lua => fc.constantFrom(...all.map(quote));
const joined = (parts: Lua, maxLength: number): Lua => list(parts, maxLength, '').map(quote);

const small = fc.integer({ min: -4, max: 12 }).map((number) => `(${number})`);
const finite = fc.oneof(
  small,
  lua`(${of('2^31 -2^31 2^32 -2^32 2^33 2^40 2^53 -2^53 2^62 1798329600123 1e15')} + ${small})`,
  of('0.1 0.5 (-0.4) 2.5 (1/3) 1e-7 0.00001234 1798329600.123456 255 65536 math.ceil(-0.4) (-2^63)'),
  fc.integer({ min: -1e9, max: 1e9 }).map((cents) => `(${cents / 100})`),
  fc.maxSafeInteger().map((number) => `(${number})`),
  fc.maxSafeInteger().map((number) => `(${number} / 7919e6)`),
);
const anyDouble = fc.bigInt(0n, 0x7fefffffffffffffn).map((bits) => new Float64Array(BigUint64Array.of(bits).buffer)[0]);
const extreme = fc.oneof(
  of('2^63 2^64 1e19 1e21 1e300 (-1e30) 5e-324 math.huge (-math.huge) (0/0)'),
  anyDouble.map(String),
);
const number = fc.oneof({ weight: 5, arbitrary: finite }, extreme);
const numeral = texts(
  '10',
  '-1',
  ' 12 ',
  '0x1F',
  '1e3',
  '4294967298',
  'ffffffffff',
  '-zz',
  '1e',
  '18446744073709551617',
  '777',
);
const text = fc.oneof(
  texts('', 'a', 'hello world', 'a,b,,c', 'x\0y', 'line\r\nbreak\n', '\xc3\xa9\xff', '-dash first', ' lead'),
  texts('OUT_OF_STOCK item 7', 'E429 too many', 'ERR mine', 'word', 'r\xc3\xa9serv\xc3\xa9 twice'),
  numeral,
);
const odd = of('nil true false {} cjson.null "x" "2"');
/** Arguments for the functions of Lua's libraries. A few have the wrong type. */
const [n, s] = [mostly(number, fc.oneof(odd, numeral)), mostly(text, fc.oneof(odd, finite))];
const index = fc.oneof(
  small,
  small,
  lua`(${of('2^32 -2^32 2^40')} + ${small})`,
  mostly(of('2^63 math.huge (0/0) 1.9'), odd),
);

const offset = mostly(small, index);

const scalar = fc.oneof(finite, text, of('true false cjson.null'));
const { data } = fc.letrec<{ data: string }>((tie) => ({
  data: fc.oneof(
    { maxDepth: 3 },
    scalar,
    lua`{${list(tie('data'), 4)}}`,
    lua`{${list(lua`[${mostly(fc.oneof(text, small), finite)}] = ${tie('data')}`, 3)}}`,
  ),
}));
const array = lua`{${list(fc.oneof(small, finite, text), 5)}}`;

const arithmetic = fc.oneof(
  lua`${number} ${of('+ - * / % < == ..')} ${finite}`,
  lua`-${n}`,
  lua`math.${of('floor ceil abs modf frexp sqrt deg rad')}(${n})`,
  lua`math.${of('min max fmod')}(${n}, ${finite})`,
  lua`math.ldexp(${finite}, ${index})`,
  // The last digit of these functions, and the sign of their NaN, depend on the C library with which Redis was built.
  lua`('%.10g'):format(math.${of('sin cos tan atan exp log log10 sinh tanh')}(math.abs(${finite}) % 100))`,
  lua`math.randomseed(${number}), math.random(${list(n, 2)})`,
  lua`math.randomseed(${finite}), math.random(), math.random(100000, 999999), math.random(6)`,
  lua`bit.${of('band bor bxor lshift rshift arshift rol ror tohex')}(${n}, ${n})`,
  lua`bit.${of('tobit bnot bswap tohex')}(${n})`,
  lua`${of('tostring tonumber type')}(${fc.oneof(number, text, of('nil true cjson.null'))})`,
  lua`tonumber(${fc.oneof(numeral, s)}, ${fc.oneof(of('2 8 10 16 16 36'), index)})`,
);

const flags = list(fc.constantFrom(...'-+ #0'), 2, '');
const conversion = lua`%${flags}${fc.constantFrom('', '', '3', '22')}${fc.constantFrom('', '', '.0', '.2', '.17')}`;
const pattern = joined(of('a l o . %a %d %s %w %z + * - ? ^ $ ( ) () (.) [a-m] [^,] %b() %f[%w] %1 % ['), 4);
const strings = fc.oneof(
  lua`string.format('${conversion}${of('d d i u x X o c e f g G')}|%%|${conversion}${of('s q d')}', ${n}, ${fc.oneof(finite, numeral)})`,
  lua`('${conversion}${of('d x s')}'):format(${n})`,
  lua`string.${of('sub byte')}(${s}, ${index}, ${index})`,
  lua`(${text}):${of('sub byte rep')}(${index})`,
  lua`string.${of('upper lower reverse len')}(${s})`,
  lua`string.char(${list(index, 3)})`,
  lua`string.${of('find match')}(${s}, ${pattern}, ${index})`,
  lua`string.gsub(${s}, ${pattern}, ${fc.oneof(texts('%0%0', '%1', '%2', ''), of('string.upper {a=1} tonumber'))}, ${index})`,
);

const tables = fc.oneof(
  lua`unpack(${array}, ${index}, ${index})`,
  lua`select(${index}, ${list(scalar, 3)})`,
  lua`table.concat(${array}, ${s}, ${index}, ${index})`,
  lua`(function(t) table.insert(t, ${fc.oneof(scalar, lua`${index}, ${scalar}`)}) return #t, t end)(${array})`,
  lua`(function(t) return table.remove(t, ${index}), t end)(${array})`,
  lua`(function(t) table.sort(t) return table.maxn(t), t end)(${array})`,
  lua`(function(t) local r = {} for k in pairs(t) do r[#r + 1] = k end return r end)({${list(lua`[${fc.oneof(finite, text)}] = 1`, 6)}})`,
);

const json = fc.oneof(
  fc.json({ maxDepth: 2 }).map((source) => quote(Buffer.from(source).toString('latin1'))),
  texts('[1798329600123456,-0,1e400,4294967296]', '{"a":null}', '"\\ud83d\\ude00"', '[1,', '0x10', 'nan'),
);
const packed = fc.oneof(
  lua`cmsgpack.pack(${list(data, 3)})`,
  lua`string.char(${of('202 203 204 206 207 208 210 211 147 130 163')}) .. struct.pack('>I4I4', ${finite}, ${finite})`,
);
const layout = joined(mostly(of('> < ! !4 b B h H i I i3 I2 I4 f d x s c2'), of('i0 z')), 3);
const encodings = fc.oneof(
  lua`cjson.encode(${fc.oneof(data, data, number)})`,
  lua`cjson.decode(${json})`,
  lua`cjson.encode(cjson.decode(${json}))`,
  lua`cmsgpack.pack(${mostly(data, number)})`,
  lua`cmsgpack.unpack(${packed})`,
  lua`cmsgpack.${of('unpack_one unpack_limit')}(${packed}, ${offset})`,
  lua`struct.pack(${mostly(layout, texts('>i8', 'l'))}, ${n}, ${n}, ${n})`,
  lua`struct.unpack(${layout}, ${text} .. ${text}, ${offset})`,
  lua`struct.size(${layout})`,
);

const argument = mostly(fc.oneof(number, text), odd);
const calls = fc.oneof(
  lua`redis.${of('call pcall')}('echo', ${argument})`,
  lua`redis.call('echo', ${fc.oneof(finite, extreme)})`,
  lua`redis.${of('call pcall')}(${of('"incrby" "decrby" "append" "getrange"')}, KEYS[1], ${argument})`,
  lua`redis.pcall('set', KEYS[1], ${argument}), redis.pcall(${of('"get" "incr" "strlen" "hgetall" "type"')}, KEYS[1])`,
  lua`redis.setresp(${mostly(of('2 3'), n)}), redis.call('mget', KEYS[1], KEYS[2]), redis.call('get', KEYS[1]), true`,
  lua`redis.${of('error_reply status_reply sha1hex')}(${mostly(s, list(s, 2))})`,
  lua`redis.${of('log set_repl')}(${list(fc.oneof(of('0 1 4'), n), 2)})`,
);

const raised = fc.oneof(scalar, lua`{err = ${scalar}}`, lua`redis.error_reply(${text})`, of('nil {}'));
const errors = fc
  .oneof(
    lua`error(${raised}${fc.constantFrom('', '', ', 0', ', 2')})`,
    lua`assert(${of('nil false 1')}, ${s})`,
    lua`${of('nosuch _G[1] _G[{}] KEYS.x.y (nil)() #5 {}..1 {}<{} rawset(_G,1,1) setmetatable(_G,{}) redis.call()')}`,
  )
  // Redis 8.8 sends the line breaks of a raised error as they are, which breaks its protocol.
  .filter((source) => !source.includes('\\013'));

const expression = fc.oneof(
  arithmetic,
  arithmetic,
  strings,
  strings,
  tables,
  encodings,
  encodings,
  calls,
  calls,
  errors,
);

const trap = 'function() redis.call("set", KEYS[2], 1) return 1 end';
const { result } = fc.letrec<{ result: string }>((tie) => ({
  result: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(number, text, of('nil true false cjson.null type _G redis coroutine.create(function()end)')),
    lua`{${list(tie('result'), 4)}}`,
    lua`{${list(lua`${of('err ok big_number double map set')} = ${fc.oneof(text, number, tie('result'))}`, 2)}}`,
    lua`{double = ${number}}`,
    lua`{${of('map set')} = {${list(lua`[${text}] = ${tie('result')}`, 3)}}}`,
    lua`{verbatim_string = {format = ${s}, string = ${s}}}`,
    lua`setmetatable({${list(tie('result'), 1)}}, {__index = ${fc.constant(trap)}, __len = error})`,
  ),
})) as { result: Lua };

/** Shows all digits and the type of each value, which a reply would lose. */
const show = `local function show(...) local all = {} for i = 1, select('#', ...) do local v = select(i, ...)
all[i] = type(v) == 'number' and ('%.17g'):format(v) or type(v) == 'table' and {show(unpack(v)), v.err, v} or {type(v), v} end return all end`;

export const luaScript: Lua = fc.oneof(
  lua`return ${expression}`,
  lua`${fc.constant(show)} return show(${expression})`,
  lua`${fc.constant(show)} return show(${expression})`,
  lua`${fc.constant(show)} return show(pcall(function() return ${expression} end))`,
  lua`${fc.constant(show)} return show(xpcall(function() return ${expression} end, function(e) return e end))`,
  lua`${fc.constant(show)} return show(coroutine.resume(coroutine.create(function() return ${expression} end)))`,
  lua`redis.setresp(${of('2 3')}) return ${result.filter((source) => !/(map|set) = (_G|redis)/.test(source))}`,
);
