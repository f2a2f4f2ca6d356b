/**
 * Lua that runs once, before any script. It corrects where the library differs from Redis. Most of all, a `long` has 32 bits
 * in WebAssembly, and the library passes numbers with 14 digits: both would change a timestamp without an error.
 */

/** The tables that the prelude changes. The library has made them read-only. */
export const changedTables: readonly string[] = ['_G', 'redis', 'string', 'struct'];

/**
 * Runs a script. The last two items of `ARGV` are its source and a seed for `math.random`; with an empty seed it is only compiled.
 * The result is `{'done', protocol, value}`, `{'failed', message, place}` or `{'invalid', message}`.
 */
export const runScript = "return _G[' run']()";

export const prelude = `
local type, select, unpack, find, format, toNumber = type, select, unpack, string.find, string.format, tonumber
local protocol = 2

local function digitsOf(number)
  if number % 1 == 0 and math.abs(number) < 2^63 then return format('%.0f', number) end
  for precision = 15, 16 do
    local digits = format('%.' .. precision .. 'g', number)
    if toNumber(digits) == number then return digits end
  end
  return format('%.17g', number)
end

for _, name in ipairs({'call', 'pcall'}) do
  local call = redis[name]
  redis[name] = function(...)
    local words, count = {...}, select('#', ...)
    for index = 1, count do
      if type(words[index]) == 'number' then words[index] = digitsOf(words[index]) end
    end
    local reply = call(unpack(words, 1, count))
    if protocol == 2 then return reply end
    -- In RESP3 an absent value is nil, not false.
    for index = type(reply) == 'table' and #reply or 0, 1, -1 do reply[index] = reply[index] or nil end
    return reply or nil
  end
end

local setresp = redis.setresp
function redis.setresp(version)
  setresp(version)
  protocol = toNumber(version)
end

function string.format(pattern, ...)
  local values, index = {...}, 0
  local function widen(flags, width, precision, kind)
    if kind == '%' then return end
    index = index + 1
    local number = find('diuxXo', kind, 1, true) and toNumber(values[index])
    local isSigned = kind == 'd' or kind == 'i'
    if not number or (number < 2^31 and number > (isSigned and -2^31 or -1)) then return end
    number = math.modf(number)
    if precision == '' and (isSigned or (kind == 'u' and number > 0)) then
      values[index] = number
      return '%' .. flags .. width .. '.0f'
    end
    if precision ~= '' or not find(kind, '[xX]') or find(flags, '#') then
      error('this format is unsupported here for a number beyond 32 bits', 0)
    end
    local digits = format('%' .. kind .. '%08' .. kind, math.floor(number / 2^32) % 2^32, number % 2^32):gsub('^0', '')
    local zeros = find(flags, '0') and not find(flags, '-', 1, true) and (toNumber(width) or 0) - #digits or 0
    values[index] = ('0'):rep(zeros) .. digits
    return '%' .. flags .. width .. 's'
  end
  local widened = string.gsub(pattern, '%%([-+ #0]*)(%d*)(%.?%d*)(.)', widen)
  return format(widened, unpack(values, 1, select('#', ...)))
end

function tonumber(text, base)
  local number = toNumber(text, base)
  if number ~= 2^32 - 1 or (base or 10) == 10 then return number end
  number = 0
  for digit in string.gmatch(text, '%w') do number = number * base + (toNumber(digit, base) or 0) end
  return number
end

for _, name in ipairs({'pack', 'unpack', 'size'}) do
  local original = struct[name]
  struct[name] = function(layout, ...)
    if find(layout, '[lLT]') or find(layout, '[iI][5-9]') or find(layout, '[iI]%d%d') then
      error('integers of more than 4 bytes are unsupported in struct here', 2)
    end
    return original(layout, ...)
  end
end

local function describe(problem)
  local message = type(problem) == 'table' and (problem.err or 'unknown error') or problem
  -- Without the library debug, only error tells the line of a caller. After a tail call there is none.
  for level = 3, 12 do
    local place = string.match(select(2, pcall(error, '', level)), '^user_script:%d+')
    if place then return {'failed', tostring(message), place} end
  end
  return {'failed', tostring(message), 'user_script'}
end

_G[' run'] = function()
  local seed = table.remove(ARGV)
  local script, problem = loadstring(table.remove(ARGV), '@user_script')
  if not script then return {'invalid', problem} end
  if seed == '' then return {'done', protocol} end
  math.randomseed(seed)
  local isDone, result = xpcall(script, describe)
  if not isDone then return type(result) == 'table' and result or {'failed', tostring(result), 'user_script'} end
  -- Only in RESP3 does the library encode tables such as {double = 1.5}.
  setresp(3)
  return {'done', protocol, result}
end
`;
