/**
 * The part of the prelude that corrects Lua's libraries. C's `long` has 32 bits in WebAssembly, and a number that does not fit
 * an integer becomes the nearest one. Redis on x86-64 converts it to 64 bits, and an `int` keeps the low 32 of them.
 */
export const libraries: string = String.raw`
local function toLong(number)
  return math.abs(number) < 2^63 and math.modf(number) + 0 or -2^63
end

local function toInt(number)
  return (toLong(number) % 2^32 + 2^31) % 2^32 - 2^31
end

-- Returns a correction that converts the arguments from first to last.
local function converting(convert, first, last)
  local function before(...)
    local values, count = {...}, select('#', ...)
    for index = first, math.min(last, count) do
      local number = tonumber(values[index])
      if number then values[index] = convert(number) end
    end
    return unpack(values, 1, count)
  end
  return {before = before, watched = {first, last}}
end

local all = 2^16
for target, range in pairs({
  [select] = {1, 1}, [unpack] = {2, 3}, [error] = {2, 2}, [math.ldexp] = {2, 2},
  [string.rep] = {2, 2}, [string.char] = {1, all}, [string.gsub] = {4, 4},
  [table.concat] = {3, 4}, [table.remove] = {2, 2},
}) do correct(target, converting(toInt, unpack(range))) end
for target, range in pairs({
  [string.sub] = {2, 3}, [string.byte] = {2, 3}, [string.find] = {3, 3}, [string.match] = {3, 3},
}) do correct(target, converting(toLong, unpack(range))) end
correct(table.insert, {minArguments = 3, watched = {2, 2}, before = converting(toInt, 2, 2).before})

-- The generator of POSIX's lrand48. Its state has 48 bits, so it is multiplied in halves.
local state, drawn = 0, 0
local convertLimits = converting(toInt, 1, 2).before
correct(math.randomseed, {before = function(...)
  local seed = tonumber((...))
  if seed then state = toInt(seed) % 2^32 * 2^16 + 0x330E end
  return ...
end})
correct(math.random, {after = function() return drawn end, before = function(...)
  local high, low = math.floor(state / 2^24), state % 2^24
  state = ((high * 0xECE66D + low * 0x5DE) % 2^24 * 2^24 + low * 0xECE66D + 11) % 2^48
  drawn = math.floor(state / 2^17) % (2^31 - 1) / (2^31 - 1)
  local from, to = convertLimits(...)
  if select('#', ...) == 1 then from, to = 1, from end
  if type(from) == 'number' and type(to) == 'number' then drawn = math.floor(drawn * toInt(to - from + 1)) + from end
  return convertLimits(...)
end})

-- The C library of WebAssembly leaves the exponent of NaN and of infinity unset.
correct(math.frexp, {before = function(...) return ... end, after = function(fraction, exponent)
  return fraction, math.abs(fraction) < 1 and exponent or 0
end})

correct(tostring, {watched = {1, 1}, before = function(value)
  return value == cjson.null and 'userdata: (nil)' or value
end})

correct(tonumber, {minArguments = 2, before = function(...)
  local text, base = ...
  base = tonumber(base)
  if not base then return ... end
  base = toInt(base)
  local isText = type(text) == 'string' or type(text) == 'number'
  if base == 10 or base < 2 or base > 36 or not isText or not tonumber(text, base) then return text, base end
  return host('unsigned', text, base)
end})

correct(string.format, {watched = {2, all}, before = function(pattern, ...)
  if type(pattern) ~= 'string' then return pattern, ... end
  local values, index = {...}, 0
  local function widen(conversion, flags, width, precision, letter)
    if conversion == '%%' then return end
    index = index + 1
    local number = string.find('cdiouxX', letter, 1, true) and tonumber(values[index])
    if not number or (number >= 0 and number < 2^31) or #flags > 5 or #width > 2 or #precision > 3 then return end
    if letter == 'c' then
      -- Here C converts to 32 bits at once, and every number that does not fit has a low byte of 0.
      values[index] = math.abs(number) < 2^31 and number or 0
      return
    end
    values[index] = host('format', conversion, exactly(number))
    return '%s'
  end
  return string.gsub(pattern, '(%%([-+ #0]*)(%d*)(%.?%d*)(.))', widen), unpack(values, 1, select('#', ...))
end})

local function checkLayout(...)
  local layout = type((...)) == 'string' and ... or ''
  if string.find(layout, '[lLT]') or string.find(layout, '[iI]0*[5-9]') or string.find(layout, '[iI]0*[1-9]%d') then
    error('integers of more than 4 bytes are unsupported in struct here', 0)
  end
  return ...
end

local function checkOffset(library, offset)
  if not (math.abs(tonumber(offset) or 0) < 2^31) then
    error('offsets and limits beyond 32 bits are unsupported in ' .. library .. ' here', 0)
  end
end

correct(struct.size, {before = checkLayout})
correct(struct.unpack, {before = function(...)
  local _, _, offset = ...
  checkOffset('struct', offset)
  return checkLayout(...)
end})
correct(struct.pack, {before = function(...)
  local values, index = {checkLayout(...)}, 1
  for letter in string.gmatch(type(values[1]) == 'string' and values[1] or '', '[bBhHiIfdcs]') do
    index = index + 1
    local number = not string.find('fdcs', letter) and tonumber(values[index])
    if number then values[index] = toInt(number >= 2^63 and number - 2^63 or number) end
  end
  return unpack(values, 1, select('#', ...))
end})

local function refuseHuge(value, seen)
  if type(value) == 'number' and (value >= 2^63 or value < -2^63) and math.abs(value) ~= math.huge then
    error('numbers beyond 64-bit integers are unsupported in cmsgpack here', 0)
  end
  if type(value) ~= 'table' or seen[value] then return end
  seen[value] = true
  for key, item in next, value do
    refuseHuge(key, seen)
    refuseHuge(item, seen)
  end
end

correct(cmsgpack.pack, {before = function(...)
  refuseHuge({...}, {})
  return ...
end})

-- Redis reads an unsigned integer with its highest bit set as a negative number.
local mayHaveUnsigned = false
for _, name in ipairs({'unpack', 'unpack_one', 'unpack_limit'}) do
  local function before(...)
    mayHaveUnsigned = type((...)) == 'string' and string.find(..., '\207[\128-\255]')
    local _, first, second = ...
    checkOffset('cmsgpack', first)
    checkOffset('cmsgpack', second)
    return ...
  end
  local function after(...)
    if mayHaveUnsigned then refuseHuge({...}, {}) end
    return ...
  end
  correct(cmsgpack[name], {before = before, after = after})
end
`;
