-- The filters that change headers, the host and the path.

local paths = require("paths")
local Request = require("request")
local template = require("template")

local function change_headers(filter, headers)
  local function remove(name)
    if not Request.FRAMING_HEADERS[name] then headers:remove(name) end
  end
  local function add(name, value)
    if not Request.FRAMING_HEADERS[name] then headers:add(name, value) end
  end
  for _, header in ipairs(filter.set) do
    remove(header[1])
    add(header[1], header[2])
  end
  for _, header in ipairs(filter.add) do add(header[1], header[2]) end
  for _, name in ipairs(filter.remove) do remove(name) end
end

-- Returns the part of the path after the rule's prefix. The client's spelling is kept, unless the
-- path has dot segments that must be resolved first.
local function rest_of(request)
  local prefix = (request.rule.path.value or request.groups[0]):gsub("/$", "")
  local sent, tidy = request.original.uri:match("^[^?]*"), request.original.path
  return paths.behind(sent, prefix) or paths.behind(tidy, prefix)
    or (tidy:sub(1, #prefix) == prefix and tidy or request.normal):sub(#prefix + 1)
end

-- Gateway API's ReplacePrefixMatch: a trailing slash of either prefix makes no difference.
local function replace_prefix(request, replacement)
  local rest = rest_of(request)
  if rest == "" or rest:find("^/") then replacement = replacement:gsub("/$", "") end
  -- Merge leading slashes, because a URL parser would read the `a` of `//a` as a host.
  local path = (replacement .. rest):gsub("^//+", "/")
  return template.escape(template.escape(path), "%?")
end

local function set_host(request, host)
  -- In HTTP/2 the host is part of the request's URI.
  request:set_header("host", template.escape(host, "[^%w.:_%[%]-]"))
end

local changes = {
  request_headers = {}, header_template = {}, response_headers = {}, host = {}, path = {},
}

-- Applies a PathChange; returns the path and the query.
function changes.path_of(change, request)
  local parts = change.type == "full" and change.value
  local uri = parts and template.expand(parts, request) or replace_prefix(request, change.value)
  local path, query = template.with_query(template.escape(uri, "#"), parts or {}, request)
  return path:find("^/") and path or "/" .. path, query
end

function changes.request_headers.on_request(request, filter)
  change_headers(filter, {
    add = function(_, name, value) request:add_header(name, value) end,
    remove = function(_, name) request:remove_header(name) end,
  })
end

function changes.header_template.on_request(request, filter)
  local name, value = filter.header[1], template.fill(filter.header[2], request)
  if name == "host" then return set_host(request, value) end
  if Request.FRAMING_HEADERS[name] then return end
  request:remove_header(name)
  if value ~= "" then request:add_header(name, value) end
end

function changes.response_headers.on_response(_, filter, headers)
  change_headers(filter, headers)
end

function changes.host.on_request(request, filter)
  set_host(request, filter.host)
end

function changes.path.on_request(request, filter)
  local path, query = changes.path_of(filter.path, request)
  -- With `/app(.*)` to `/public/$1`, a request for `/app../secret` would leave `/public`.
  if paths.climbs(path) then return { status = 400 } end
  local http = request.txn.http
  assert(http:req_set_path(path), "no room for the path")
  if query == "" and request.query ~= "" then
    -- `req_set_query` would leave the question mark.
    assert(http:req_set_uri(request.txn.f:url():match("^[^?]*")), "no room for the path")
  elseif query ~= request.query then
    assert(http:req_set_query(query), "no room for the query")
  end
  request.path, request.query = path, query
end

return changes
