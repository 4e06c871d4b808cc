-- Reads and caches the rule files that serialize.ts writes. A file name always stands for the same
-- content, so the cache is never stale.

local DIRECTORY = os.getenv("SKEIN_RULES_DIRECTORY")
-- The cache has two generations, `young` and `old`. When the files in `young` exceed this total
-- size, `old` is dropped and `young` takes its place.
local GENERATION_BYTES_MAX = 2 * 1024 * 1024

local unpack = string.unpack

-- Returns the value at `at`, and the position behind it.
local function decode(bytes, at)
  local tag = bytes:sub(at, at)
  if tag == "s" then return unpack("<s4", bytes, at + 1) end
  if tag == "t" or tag == "f" then return tag == "t", at + 1 end
  if tag == "n" then
    local number, after = unpack("<d", bytes, at + 1)
    return math.tointeger(number) or number, after
  end
  assert(tag == "[" or tag == "{", "the rule file is damaged")
  local result = {}
  local count, after = unpack("<I4", bytes, at + 1)
  for index = 1, count do
    local key = index
    if tag == "{" then key, after = decode(bytes, after) end
    result[key], after = decode(bytes, after)
  end
  return result, after
end

local function read(name)
  local handle = assert(io.open(DIRECTORY .. "/" .. name, "rb"))
  local bytes = handle:read("a")
  handle:close()
  local file = decode(bytes, 1)
  file.bytes = #bytes
  return file
end

local young, old, young_bytes = {}, {}, 0

local rule_file = {}

-- Returns { port, rules }; raises an error if the file is missing or damaged.
function rule_file.load(name)
  local file = young[name]
  if file then return file end
  file = old[name] or read(name)
  if young_bytes > GENERATION_BYTES_MAX then young, old, young_bytes = {}, young, 0 end
  young[name], young_bytes = file, young_bytes + file.bytes
  return file
end

return rule_file
