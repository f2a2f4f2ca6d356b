/** Lua that runs once, before any script. It names the corrections (corrections.ts), and defines how a script is run. */
import { libraries } from './prelude-libraries.ts';
import { redisLibrary } from './prelude-redis.ts';
import { resultEncoding } from './prelude-result.ts';

/** The tables that the prelude changes. The library has made them read-only. */
export const changedTables: readonly string[] = ['_G', 'redis'];

/**
 * Runs a script. The last four items of `ARGV` are its source, its SHA-1, the protocol of the connection, and a seed for
 * `math.random`; with an empty seed it is only compiled. The result is `done` or `failed`, and then the pieces of the reply.
 */
export const runScript = "return _G[' run']()";

/** Returns the addresses of `pcall` and `error`, and the fields of each correction. */
export const prelude: string = String.raw`
-- Within a correction this calls Interpreter's #serve.
local host = redis.pcall
local corrections = {}

local function correct(target, correction)
  corrections[target] = correction
end

-- The library would pass only 14 digits to the host.
local function exactly(number)
  return string.format('%.17g', number)
end

-- Redis treats many texts as strings of C.
local function upToZero(text)
  return (string.match(text, '^%Z*'))
end

${libraries}
${redisLibrary}
${resultEncoding}

local function describe(problem)
  local message = type(problem) ~= 'table' and 'ERR ' .. tostring(problem)
    or select(2, xpcall(function() return problem.err end, function() end))
  if type(message) ~= 'string' and type(message) ~= 'number' then message = 'ERR unknown error' end
  -- Without the library debug, only error tells the line of a caller.
  for level = 3, 12 do
    local place = string.match(select(2, pcall(error, '', level)), '^user_script:%d+')
    if place then return {message, place} end
  end
  return {message, 'user_script'}
end

_G[' run'] = function()
  -- The garbage collector does not see that the host uses the corrections.
  local _ = corrections
  local seed, version, sha, source = table.remove(ARGV), table.remove(ARGV), table.remove(ARGV), table.remove(ARGV)
  local script, problem = loadstring(source, '@user_script')
  if not script then return {'failed', {errorLine('ERR Error compiling script (new function): ' .. problem)}} end
  if seed == '' then return {'done', {''}} end
  math.randomseed(seed)
  local isDone, result = xpcall(script, describe)
  if not isDone then
    local message, place = unpack(type(result) == 'table' and result or {'ERR ' .. tostring(result), 'user_script'})
    return {'failed', {errorLine(upToZero(message) .. ' script: ' .. sha .. ', on @' .. place .. '.')}}
  end
  isDone, result = pcall(encodeResult, result, version == '3')
  return isDone and {'done', result} or {'failed', {errorLine('ERR ' .. result .. '; nothing was changed')}}
end

local function addressOf(closure)
  return closure and tonumber(string.match(tostring(closure), '0x%x+')) or false
end

local list = {}
for target, each in pairs(corrections) do
  local before, instead, after = addressOf(each.before), addressOf(each.instead), addressOf(each.after)
  list[#list + 1] = {addressOf(target), before, instead, after, each.minArguments or 0, each.watched}
end
return {addressOf(pcall), addressOf(error), list}
`;
