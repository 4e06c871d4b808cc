-- Cross-origin resource sharing, as Gateway API's HTTPCORSFilter describes it.

local DEFAULT_PORTS = { http = "80", https = "443" }

-- Returns the scheme, the host and the port; nothing for `null` and malformed text.
local function parse_origin(origin)
  local scheme, authority = origin:lower():match("^(%a[%w+.-]*)://([%w.*:_%[%]-]*)$")
  if not scheme then return nil end
  local host, port = authority:match("^(.*):(%d+)$")
  return scheme, host or authority, port or DEFAULT_PORTS[scheme]
end

local function host_matches(pattern, host)
  if pattern == "" or pattern == "*" then return true end
  if pattern:find("^%*%.") then return host:match("^[^.]+(%..*)$") == pattern:sub(2) end
  if pattern:find("^%.") then return #host > #pattern and host:sub(-#pattern) == pattern end
  return host == pattern
end

local function has_wildcard(list)
  for _, item in ipairs(list) do
    if item == "*" then return true end
  end
  return false
end

-- The value for Access-Control-Allow-Origin, or nil. Browsers refuse `*` with credentials.
local function allowed_origin(filter, origin)
  if not origin then return nil end
  if has_wildcard(filter.origins) then return filter.credentials and origin or "*" end
  local scheme, host, port = parse_origin(origin)
  for _, allowed in ipairs(filter.origins) do
    if allowed == "null" and origin == "null" then return origin end
    local its_scheme, pattern, its_port = parse_origin(allowed)
    if scheme and its_scheme == scheme and its_port == port and host_matches(pattern, host) then
      return origin
    end
  end
end

-- If the list has a wildcard, returns the names that the client asked for. Unlike `*`, that also
-- works for a request with credentials.
local function allowed_names(list, requested)
  if has_wildcard(list) then return requested or "" end
  return table.concat(list, ", ")
end

-- For a request with credentials, browsers read `*` as a literal header name. So a wildcard is
-- replaced by the names of the response's headers.
local function exposed_names(filter, headers)
  local names = filter.exposeHeaders
  if filter.credentials and has_wildcard(names) then
    names = {}
    for name in pairs(headers:present()) do names[#names + 1] = name end
    table.sort(names)
  end
  return table.concat(names, ", ")
end

local function preflight_of(request)
  local method = request.method == "OPTIONS" and request:header("access-control-request-method")
  return method and { method = method, headers = request:header("access-control-request-headers") }
end

local cors = {}

function cors.on_request(request)
  request.preflight = request.original.origin and preflight_of(request)
  if request.preflight then return { status = 204 } end
end

function cors.on_response(request, filter, headers)
  local function set(name, value)
    headers:remove("access-control-" .. name)
    if value ~= "" then headers:add("access-control-" .. name, value) end
  end
  local origin = allowed_origin(filter, request.original.origin)
  headers:add("vary", "Origin")
  -- The rule's CORS headers replace any that the backend has sent.
  set("allow-origin", origin or "")
  set("allow-credentials", origin and filter.credentials and "true" or "")
  if not origin then return end
  set("expose-headers", exposed_names(filter, headers))
  local preflight = request.preflight
  if preflight then
    set("allow-methods", allowed_names(filter.methods, preflight.method))
    set("allow-headers", allowed_names(filter.headers, preflight.headers))
    set("max-age", tostring(filter.maxAgeSeconds))
  end
end

return cors
