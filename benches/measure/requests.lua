-- Sends the requests in a file in random order. Arguments: the file, the length of each request in bytes, a seed that
-- no other run has, and any text that each response's body must contain.
-- The file is memory-mapped, because a million requests do not fit in Lua's heap.
local ffi = require("ffi")
ffi.cdef [[
  int open(const char *path, int flags);
  int64_t lseek(int file, int64_t offset, int from);
  void *mmap(void *address, size_t length, int protection, int flags, int file, int64_t offset);
]]
local READ_ONLY, FROM_END, READ, SHARED = 0, 2, 1, 1

local threads = {}
function setup(thread)
  table.insert(threads, thread)
end

-- Replaced with a new string in each request. See UNIQUE in wrk.py.
local UNIQUE = string.rep("#", 16)

local requests, length, last, seed, unique_at
local sent = 0

function init(arguments)
  length = tonumber(arguments[2])
  seed = tonumber(arguments[3])
  math.randomseed(seed)
  local file = ffi.C.open(arguments[1], READ_ONLY)
  local size = tonumber(ffi.C.lseek(file, 0, FROM_END))
  assert(size >= length and size % length == 0, "not a sequence of requests of this length")
  requests = ffi.cast("const char *", ffi.C.mmap(nil, size, READ, SHARED, file, 0))
  last = size / length - 1
  unique_at = ffi.string(requests, length):find(UNIQUE, 1, true)
  local expected = arguments[4]
  unexpected = 0
  if expected ~= "" then
    response = function(_, _, body)
      if not body:find(expected, 1, true) then unexpected = unexpected + 1 end
    end
  end
end

function request()
  local start = requests + math.random(0, last) * length
  if not unique_at then
    return ffi.string(start, length)
  end
  sent = sent + 1
  local before = unique_at - 1
  local after = before + #UNIQUE
  return ffi.string(start, before) .. string.format("%08x%08x", seed, sent) .. ffi.string(start + after, length - after)
end

function done(summary, latency)
  local errors, unexpected = summary.errors, 0
  for _, thread in ipairs(threads) do
    unexpected = unexpected + thread:get("unexpected")
  end
  io.write(string.format(
    '{"requests":%d,"microseconds":%d,"bytes":%d,"refused":%d,"unexpected":%d,"failed":%d,"p50":%d,"p99":%d}\n',
    summary.requests, summary.duration, summary.bytes, errors.status, unexpected,
    errors.connect + errors.read + errors.write + errors.timeout,
    latency:percentile(50), latency:percentile(99)))
end
