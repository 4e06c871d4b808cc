-- Sends requests to a backend through the internal frontend `rules_relay`. That way they get load
-- balancing, retries, TLS and HTTP/2 like any other request. The routing variables are passed in
-- `x-skein-relay-*` headers ("instructions"), which the relay removes.

local Request = require("request")

local ADDRESS = "unix@" .. os.getenv("SKEIN_RULES_RELAY")
local PREFIX = "x-skein-relay-"
local RESPONSE_HEADERS_MAX = 200
-- These headers describe the client's connection or body, so a copy of the request omits them.
local NOT_COPIED = {
  ["connection"] = true, ["content-length"] = true, ["expect"] = true, ["keep-alive"] = true,
  ["transfer-encoding"] = true, ["upgrade"] = true,
}

local function is_instruction(name) return name:sub(1, #PREFIX) == PREFIX end

-- Returns the headers that instruct the relay. They include the addresses of the client's
-- connection, for backends that use the PROXY protocol.
local function instructions_of(request, variables)
  local fetch = request.txn.f
  local headers = {
    [PREFIX .. "src"] = fetch:src(), [PREFIX .. "src-port"] = fetch:src_port(),
    [PREFIX .. "dst"] = fetch:dst(), [PREFIX .. "dst-port"] = fetch:dst_port(),
  }
  for name, value in pairs(variables) do headers[PREFIX .. name] = value end
  return headers
end

local function read_head(socket)
  local status = tonumber((socket:receive("*l") or ""):match("^HTTP/1%.%d (%d%d%d)") or "")
  if not status then return nil end
  local headers = {}
  for _ = 0, RESPONSE_HEADERS_MAX do
    local line = socket:receive("*l")
    if line == "" then return { status = status, headers = headers } end
    local name, value = (line or ""):match("^([^:]+): ?(.*)$")
    if not name then return nil end
    headers[#headers + 1] = { name:lower(), value }
  end
end

local relay = {}

-- Adds the relay's instructions to the original request, and removes any that the client sent.
function relay.instruct(request, variables)
  for name in pairs(request:headers()) do
    if is_instruction(name) then request:remove_header(name) end
  end
  for name, value in pairs(instructions_of(request, variables)) do
    request:add_header(name, tostring(value))
  end
end

-- Builds the request line and headers for a copy of `request`, without Content-Length and the final
-- empty line. `copy` is { method, uri, backend, timeout_ms, headers }. The headers in `copy`
-- replace the request's headers of the same name.
function relay.head_of(request, copy)
  local lines = { ("%s %s HTTP/1.1"):format(copy.method, copy.uri), "connection: close" }
  local function add(name, value)
    lines[#lines + 1] = ("%s: %s"):format(Request.check_header(name, tostring(value)))
  end
  local backend = copy.backend
  local variables = { backend = backend.slot, sni = backend.sni, timeout = copy.timeout_ms }
  for name, value in pairs(instructions_of(request, variables)) do add(name, value) end
  for name, value in pairs(copy.headers) do
    if value ~= "" and not (NOT_COPIED[name] or is_instruction(name)) then add(name, value) end
  end
  for name, values in pairs(request:headers()) do
    if not (NOT_COPIED[name] or copy.headers[name] or is_instruction(name)) then
      for index = 0, #values do add(name, values[index]) end
    end
  end
  return table.concat(lines, "\r\n") .. "\r\n"
end

-- Returns the response's { status, headers }, or nil if there is none. Its body is not read.
function relay.exchange(head, body, timeout_ms)
  local length = body == "" and "" or ("content-length: %d\r\n"):format(#body)
  local socket = core.tcp()
  socket:settimeout(timeout_ms / 1000)
  local response
  if socket:connect(ADDRESS) and socket:send(head .. length .. "\r\n" .. body) then
    repeat response = read_head(socket) until not response or response.status >= 200
  end
  socket:close()
  return response
end

return relay
