-- Builds paths and URLs from a rule's template and values of the request. The resulting paths and
-- URLs contain only visible ASCII.

local template = {}

-- A precomputed table, for speed: a client can send thousands of characters that need escaping.
local ESCAPES = {}
for byte = 0, 255 do ESCAPES[string.char(byte)] = ("%%%02X"):format(byte) end

-- Percent-encodes the characters that match `class`; by default, all but visible ASCII.
function template.escape(text, class)
  return (text:gsub(class or "[^!-~]", ESCAPES))
end

function template.unescape(text)
  return (text:gsub("%%(%x%x)", function(hex) return string.char(tonumber(hex, 16)) end))
end

-- The characters to escape in the value of a query parameter.
template.RESERVED = "[^%w._~-]"

local function backend_of(request)
  local targets = request.rule.action.targets
  return targets and targets[1] and targets[1].backend or {}
end

-- The variables that `request.original` does not hold.
local DERIVED = {
  escapedUri = function(request)
    return template.escape(request.original.uri, template.RESERVED)
  end,
  method = function(request) return request.method end,
  name = function(request) return request.rule.source:match("[^/]*$") end,
  namespace = function(request) return request.rule.source:match("/([^/]*)") end,
  port = function(request) return tostring(request.port) end,
  queryMark = function(request) return request.original.query == "" and "" or "?" end,
  service = function(request) return backend_of(request).service or "" end,
  servicePort = function(request) return ("%d"):format(backend_of(request).port or 0) end,
}

local FIELDS = {
  cookie = function(request, name) return request:cookie(name) end,
  header = function(request, name) return request:header(name) end,
  -- Returns the parameter's value as it was sent, without decoding it.
  query = function(request, name)
    return ("&" .. request.original.query):match("&" .. name:gsub("%W", "%%%0") .. "=([^&]*)")
  end,
}

local function value_of(part, request)
  if part.group then return request.groups[part.group] or "" end
  if part.field then return FIELDS[part.field](request, part.name) or "" end
  return request.original[part.variable] or DERIVED[part.variable](request)
end

-- Fills in a template for a header's value. Nothing is escaped.
function template.fill(parts, request)
  local texts = {}
  for index, part in ipairs(parts) do
    texts[index] = type(part) == "string" and part or value_of(part, request)
  end
  return table.concat(texts)
end

-- Fills in a template for a path or URL. If `query_class` is given, its characters are escaped in
-- the groups and variables that come after a literal `?` in the template.
function template.expand(parts, request, query_class)
  local texts, class = {}, "#"
  for index, part in ipairs(parts) do
    if type(part) == "string" then
      if query_class and part:find("?", 1, true) then class = query_class end
      texts[index] = part
    else
      local is_escaped = part.variable == "escapedUri"
      texts[index] = template.escape(value_of(part, request), is_escaped and "#" or class)
    end
  end
  return template.escape(table.concat(texts))
end

-- Splits `uri` into path and query, and appends the request's query to that query. As in nginx, a
-- template that ends with `?` drops the request's query instead.
function template.with_query(uri, parts, request)
  local last, kept = parts[#parts], request.query
  if type(last) == "string" and last:find("%?$") then uri, kept = uri:sub(1, -2), "" end
  local path, query = uri:match("^([^?]*)%??(.*)$")
  return path, query .. (query ~= "" and kept ~= "" and "&" or "") .. kept
end

return template
