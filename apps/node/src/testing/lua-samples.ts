/** Scripts whose replies must be those of a real Redis. They run with the keys `a` and `b`, and the arguments `7` and `x\xff`. */
export const luaSamples: readonly string[] = String.raw`
return
return nil, 1
return 1, 2
return true
return false
return -3.99
return 2^53 + 2
return {1, 'two', {3, {}}, true, false, 6, nil, 8}
return {KEYS[1], KEYS[2], ARGV[1], ARGV[2], #ARGV}
return {1, 2, name = 'ignored'}
return {ok = 'fine'}
return {err = 'MINE not fine'}
return {err = 'lower case'}
return {1, {err = 'MINE inside'}, {ok = 'inside'}}
return redis.status_reply('fine')
return redis.error_reply('MINE not fine')
return redis.error_reply('word')
return {double = 3.5}
return {big_number = '123456789012345678901234567890'}
return {map = {field = 1}}
return {set = {member = true}}
return {verbatim_string = {format = 'txt', string = 'hello'}}
redis.setresp(3) return true
redis.setresp(3) return false
redis.setresp(3) return redis.call('get', KEYS[1]) == nil
return redis.call('get', KEYS[1]) == false
return redis.call('mget', KEYS[1], KEYS[2])
return redis.call('set', KEYS[1], ARGV[2]).ok
return redis.call('type', KEYS[1])
redis.call('hset', KEYS[1], 'f', ARGV[2]) return {redis.call('hgetall', KEYS[1]), redis.call('hrandfield', KEYS[1], 1, 'withvalues')}
redis.setresp(3) redis.call('hset', KEYS[1], 'f', 1) return redis.call('hgetall', KEYS[1]).map.f
redis.call('hincrby', KEYS[1], 'f', 2) redis.call('copy', KEYS[1], KEYS[2]) return redis.call('hmget', KEYS[2], 'f', 'g')
redis.call('set', KEYS[1], 1) return redis.call('hget', KEYS[1], 'f')
return redis.call('ping')
return #redis.call('time')
return redis.call('echo', 0.1)
return redis.call('echo', 1 / 3)
return redis.call('echo', -17)
return redis.call('echo', 1798329600123)
return redis.call('echo', 1798329600123456)
return redis.call('echo', 1798329600.123456)
return redis.call('echo', 1e15)
return redis.call('echo', 2^53)
return redis.pcall('echo', 123456789012345)
return redis.call('incrby', KEYS[1], '9007199254740993')
return redis.call('incrbyfloat', KEYS[1], 1.5)
redis.call('mset', KEYS[1], 1, KEYS[2], 2) redis.call('rename', KEYS[1], KEYS[2]) return redis.call('mget', unpack(KEYS))
redis.call('set', KEYS[1], 1, 'ex', 100) redis.call('incr', KEYS[1]) return redis.call('ttl', KEYS[1])
redis.call('set', KEYS[1], 1) redis.call('pexpire', KEYS[1], 0) return redis.call('exists', KEYS[1])
redis.call('set', KEYS[1], 'x') return redis.pcall('incr', KEYS[1])
redis.call('set', KEYS[1], 'x') return redis.pcall('incr', KEYS[1]).err
return redis.call('incrby', KEYS[1], 'x')
return redis.call()
return redis.call('nosuch')
return redis.call('get')
return redis.call('get', {})
return redis.call('get', nil)
return redis.call('multi')
return (pcall(redis.call, 'nosuch'))
return select(2, pcall(redis.call, 'incrby', KEYS[1], 'x'))
error('mine')
error({err = 'MINE not fine'})
error(redis.error_reply('MINE not fine'))
return nosuch
global = 1
redis.call = nil
return 1 +
return nil + 1
return redis.sha1hex(ARGV[2])
redis.log(redis.LOG_DEBUG, 'a line') return redis.LOG_WARNING
redis.set_repl(redis.REPL_ALL) return redis.replicate_commands()
return {tostring(10 / 2), tostring(1e15), 7 % -3, _VERSION}
return string.format('%5.2f %d %s %q', 1 / 3, ARGV[1], 1e100, 'a"b')
return string.format('%d %i|%20d|%-18d|%020d %+d %u %% %s', 1798329600123, -2^40, 2^31, -2^31, 2^53, '4294967296.9', 2^32, 'x')
return ('%x %X|%14x|%-14x|%016x %x %x'):format(2^40 + 255, 2^31 + 171, 2^36, 2^36, 2^36, -1, 255)
return (pcall(string.format, '%d', 'x'))
return {tonumber('ffffffffff', 16), tonumber('0xFFFFFFFF', 16), tonumber('777', 8), tonumber('4294967295'), tonumber('x') or 0}
return cmsgpack.unpack(cmsgpack.pack({2^31, 2^32 - 1, 2^40, -2^31 - 1, -2^40, 1798329600123}))
return cjson.decode(cjson.encode({1798329600123}))
return {string.find('hello world', '(o) (w)')}
local t = {3, 1, 2} table.sort(t) return table.concat(t, ',')
return cjson.encode({list = {1, 2.5, 'x/y', cjson.null}})
return cjson.decode('{"a":[1,"\\u00e9"]}').a
return cjson.decode('{')
return cmsgpack.pack({1, 'a', -300, 0.5, 2^40})
return cmsgpack.unpack(cmsgpack.pack({1, {2, 'three'}}))
return {struct.unpack('>I2s', struct.pack('>I2s', 258, 'x'))}
return {bit.band(12, 10), bit.tohex(-1), bit.lshift(1, 31)}
return loadstring('return 5')()
return type(loadstring(string.dump(function() end)))
`
  .trim()
  .split('\n')
  .concat(
    '#!lua\nreturn 1',
    "#!lua flags=no-writes,allow-stale\nreturn redis.call('del', KEYS[1])",
    '#!lua flags=odd\nreturn 1',
    '#!lua name=x\nreturn 1',
    '#!python\nreturn 1',
    '#!lua\n\nreturn nosuch',
  );
