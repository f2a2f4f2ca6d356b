/** The part of the prelude that encodes the result of a script as a reply. Like Redis, it runs no metamethods. */

const maxResultBytes = 4 * 1024 * 1024;
const maxDepth = 1000;

export const resultEncoding: string = String.raw`
local function oneLine(text)
  return (string.gsub(text, '[\r\n]', ' '))
end

local function errorLine(text)
  return '-' .. oneLine(string.match(upToZero(text), '^(.-)[\r\n]*$')) .. '\r\n'
end

local function field(value, name, kind)
  local found = rawget(value, name)
  return type(found) == kind and found
end

-- Returns encoded text and the digits of doubles in turn: only the host prints doubles as Redis does.
local function encodeResult(result, isResp3)
  local pieces, parts, bytes = {}, {}, 0
  local null = isResp3 and '_\r\n' or '$-1\r\n'
  local function add(text)
    bytes = bytes + #text
    if bytes > ${maxResultBytes} then error('the result of the script has more than ${maxResultBytes} bytes', 0) end
    parts[#parts + 1] = text
  end
  local function addBulk(text)
    add('$' .. #text .. '\r\n' .. text .. '\r\n')
  end
  local function addHeader(kind, count)
    add((isResp3 and kind .. count or '*' .. count * (kind == '%' and 2 or 1)) .. '\r\n')
  end

  local addValue
  local function addEntries(kind, entries, depth)
    local count = 0
    for _ in next, entries do count = count + 1 end
    addHeader(kind, count)
    for key, item in next, entries do
      addValue(key, depth)
      if kind == '%' then addValue(item, depth) end
    end
  end

  local function addTable(value, depth)
    if depth > ${maxDepth} then error('the result of the script nests more than ${maxDepth} tables', 0) end
    local verbatim = field(value, 'verbatim_string', 'table')
    if field(value, 'err', 'string') then
      add(errorLine(value.err))
    elseif field(value, 'ok', 'string') then
      add('+' .. oneLine(upToZero(value.ok)) .. '\r\n')
    elseif field(value, 'double', 'number') then
      local count = #pieces
      pieces[count + 1], pieces[count + 2] = table.concat(parts), exactly(value.double)
      parts, bytes = {}, bytes + #pieces[count + 2]
      add('')
    elseif field(value, 'big_number', 'string') then
      if isResp3 then add('(' .. oneLine(value.big_number) .. '\r\n') else addBulk(oneLine(value.big_number)) end
    elseif verbatim and field(verbatim, 'format', 'string') and field(verbatim, 'string', 'string') then
      local text = string.format('%-3.3s:', upToZero(verbatim.format)) .. verbatim.string
      if isResp3 then add('=' .. #text .. '\r\n' .. text .. '\r\n') else addBulk(verbatim.string) end
    elseif field(value, 'map', 'table') then
      addEntries('%', value.map, depth)
    elseif field(value, 'set', 'table') then
      addEntries('~', value.set, depth)
    else
      local count = 0
      while rawget(value, count + 1) ~= nil do count = count + 1 end
      addHeader('*', count)
      for index = 1, count do addValue(value[index], depth) end
    end
  end

  function addValue(value, depth)
    local kind = type(value)
    if kind == 'string' then
      addBulk(value)
    elseif kind == 'number' then
      add(string.format(':%.0f\r\n', toLong(value)))
    elseif kind == 'table' then
      addTable(value, depth + 1)
    elseif kind == 'boolean' and protocol == 3 then
      add(isResp3 and (value and '#t\r\n' or '#f\r\n') or (value and ':1\r\n' or ':0\r\n'))
    else
      add(value == true and ':1\r\n' or null)
    end
  end

  addValue(result, 0)
  pieces[#pieces + 1] = table.concat(parts)
  return pieces
end
`;
