-- A script for wrk: requests random paths, and prints the result as one line of JSON.
-- Standard input holds the paths, one on each line, then an empty line, then the body of each request.
-- The only argument is the method.

local heads = {}
local body

function init(args)
  local paths = {}
  for path in io.lines() do
    if path == '' then break end
    paths[#paths + 1] = path
  end
  body = io.read('*a')
  local length = #body > 0 and 'Content-Length: ' .. #body .. '\r\n' or ''
  for index, path in ipairs(paths) do
    heads[index] = string.format('%s %s HTTP/1.1\r\nHost: %s\r\n%s\r\n', args[1], path, wrk.headers['Host'], length)
  end
end

function request()
  return heads[math.random(#heads)] .. body
end

function done(summary, latency)
  local errors = summary.errors
  print(string.format(
    '{"operations":%d,"seconds":%f,"refused":%d,"broken":%d,"p50Us":%d,"p99Us":%d,"p999Us":%d,"cpuSeconds":%f}',
    summary.requests, summary.duration / 1e6, errors.status, errors.connect + errors.read + errors.write + errors.timeout,
    latency:percentile(50), latency:percentile(99), latency:percentile(99.9), os.clock()
  ))
end
