-- Computes the forms of a request's path: the normal form, which rules match; the tidy form, which
-- is passed on; and the "readings", which are the paths that a backend might interpret it as.

local template = require("template")

-- Limits on the number of readings of one path, and on their total size. Only a deliberately
-- crafted path exceeds them.
local READINGS_MAX = 64
local READING_BYTES_MAX = 64 * 1024

-- Builds a table that maps each percent escape to one canonical spelling: the decoded character if
-- that matches `class`, otherwise the escape in upper case.
local function spellings_of(class)
  local spellings, digits = {}, "0123456789abcdefABCDEF"
  for high in digits:gmatch(".") do
    for low in digits:gmatch(".") do
      local escape, character = "%" .. high .. low, string.char(tonumber(high .. low, 16))
      spellings[escape] = character:find(class) and character or escape:upper()
    end
  end
  return spellings
end

local DECODED = spellings_of(".")
local UPPER_CASE = spellings_of("^$")
local UNRESERVED = spellings_of("[%w._~-]")
-- Decodes visible ASCII, except for the characters that would change the structure of a URL.
local NO_DELIMITER = spellings_of('[!"$&-.0-9:->@-Z%[%]^_`a-~]')

local function spell(path, spellings)
  return (path:gsub("%%%x%x", spellings))
end

-- Returns a function that replaces `pattern` in a path. Every match begins with the plain text
-- `start`. Searching for that text first lets most paths skip the much slower pattern.
local function replacing(start, pattern, replacement)
  return function(path)
    return path:find(start, 1, true) and path:gsub(pattern, replacement) or path
  end
end

local merge_slashes = replacing("//", "//+", "/")
local drop_parameters = replacing(";", ";[^/]*", "")

-- RFC 3986, 5.2.4. Nil for a path that climbs above the root.
local function resolve_dots(path)
  if not path:find("/.", 1, true) then return path end
  local segments, last = {}, nil
  for segment in path:gmatch("/([^/]*)") do
    if segment == ".." and not table.remove(segments) then return nil end
    if segment ~= ".." and segment ~= "." then segments[#segments + 1] = segment end
    last = segment
  end
  if last == ".." or last == "." then segments[#segments + 1] = "" end
  return "/" .. table.concat(segments, "/")
end

-- A URL parser reads the `a` of `//a/b` as a host, which leaves the path `/b`.
local function drop_host(path)
  local rest = path:match("^//+[^/]*(.*)$")
  return rest == "" and "/" or rest or path
end

-- A server that reads the request line as Latin-1 treats the bytes 0x85 and 0xA0 as white space,
-- and so may strip them from the end of the path.
local function trim(path)
  return path:match("^.*[^\x85\xA0]")
end

-- The transformations that servers apply to a path, in order. A given server applies only some of
-- them, and may do so before or after percent-decoding. That is why some steps appear twice.
local STEPS = {
  replacing("\\", "\\", "/"),
  drop_host,
  drop_parameters,
  merge_slashes,
  resolve_dots,
  replacing("%2E", "%%2E", "."),
  resolve_dots,
  replacing("%2F", "%%2F", "/"),
  replacing("%5C", "%%5C", "/"),
  replacing("%3B", "%%3B[^/]*", ""),
  drop_parameters,
  merge_slashes,
  resolve_dots,
  drop_host,
}

local paths = {}

-- Returns the normal form, which rules are matched against, or nil if the path is malformed.
-- `withNormalPath` normalizes the rules' own paths in the same way.
function paths.normal(path)
  if path:gsub("%%%x%x", ""):find("%", 1, true) or path:find("%00", 1, true) then return nil end
  return resolve_dots(merge_slashes(spell(template.escape(path), NO_DELIMITER)))
end

-- Returns the tidy form, which is the form to pass on. It is like the normal form, but keeps the
-- escapes that may have a meaning for the backend, such as `%2B`.
function paths.tidy(path)
  return resolve_dots(merge_slashes(spell(template.escape(path), UNRESERVED)))
end

-- True if any kind of server could find a `..` segment in the path.
function paths.climbs(path)
  local decoded = spell(path, DECODED) .. "/"
  return decoded:find("..", 1, true) ~= nil and decoded:find("[/\\]%.%.[/\\;]") ~= nil
end

-- Returns the set of paths that a server might interpret `path` as, with escapes spelled as in the
-- normal form. Returns nil if any of them climbs above the root, or if there are too many.
function paths.readings(path)
  local first = spell(template.escape(path), UPPER_CASE)
  local found, known, bytes = { first }, { [first] = true }, #first
  local trimmed = trim(path)
  if trimmed ~= path then found[2] = spell(template.escape(trimmed), UPPER_CASE) end
  for _, step in ipairs(STEPS) do
    for index = 1, #found do
      local reading = step(found[index])
      if not reading then return nil end
      if not known[reading] then
        found[#found + 1], known[reading], bytes = reading, true, bytes + #reading
        if #found > READINGS_MAX or bytes > READING_BYTES_MAX then return nil end
      end
    end
  end
  local readings = {}
  for _, reading in ipairs(found) do readings[spell(reading, NO_DELIMITER)] = true end
  return readings
end

-- Returns the rest of `path`, in its original spelling, after the leading segments whose normal
-- form is `prefix`. Returns nil if the path does not begin with such segments, or if a server could
-- find a `..` segment in it.
function paths.behind(path, prefix)
  local at = 1
  for _ in prefix:gmatch("/[^/]") do at = path:match("^/+[^/]*()", at) or at end
  local start = path:sub(1, at - 1)
  if paths.normal(start) == prefix and not paths.climbs(path) then return path:sub(at) end
end

return paths
