-- Asks a service whether a request may pass, with the headers that ingress-nginx sends.

local relay = require("relay")
local Request = require("request")
local template = require("template")

local TIMEOUT_MS = 60000
local RESERVED = template.RESERVED

local function headers_named(response, wanted)
  local found = {}
  for _, header in ipairs(response.headers) do
    if header[1] == wanted then found[#found + 1] = header end
  end
  return found
end

local function url_of(request)
  local original = request.original
  return template.escape(original.scheme .. "://" .. original.authority .. original.uri)
end

local function ask(request, filter)
  local uri = template.escape(template.expand(filter.uri, request), "#")
  local headers = {
    ["host"] = filter.host,
    ["x-original-url"] = url_of(request),
    ["x-original-uri"] = template.escape(request.original.uri),
    ["x-original-method"] = request.method,
    ["x-auth-request-redirect"] = template.escape(request.original.uri),
    ["x-real-ip"] = request.original.client,
    ["x-sent-from"] = "nginx-ingress-controller",
  }
  for _, header in ipairs(filter.headers or {}) do
    headers[header[1]] = template.fill(header[2], request)
  end
  local head = relay.head_of(request, {
    method = assert((filter.method or "GET"):match("^%u+$"), "the method is no word"),
    uri = uri:find("^/") and uri or "/" .. uri,
    backend = filter.backend,
    timeout_ms = TIMEOUT_MS,
    headers = headers,
  })
  return relay.exchange(head, "", TIMEOUT_MS)
end

local function sign_in(request, filter)
  local location = template.expand(filter.signIn, request, RESERVED)
  local parameter = template.escape(filter.signInParameter or "rd", RESERVED) .. "="
  if not location:gsub("%?", "&"):find("&" .. parameter, 1, true) then
    local separator = location:find("?", 1, true) and "&" or "?"
    location = location .. separator .. parameter .. template.escape(url_of(request), RESERVED)
  end
  return { status = 302, headers = { { "location", location } } }
end

local function copy_headers(request, response, name)
  if Request.FRAMING_HEADERS[name] then return end
  -- Remove the client's header in either spelling, because many frameworks treat `x_user` as
  -- `x-user`.
  for sent in pairs(request:headers()) do
    if sent:gsub("_", "-") == name:gsub("_", "-") then request:remove_header(sent) end
  end
  for _, header in ipairs(headers_named(response, name)) do request:add_header(name, header[2]) end
end

local external_auth = {}

function external_auth.on_request(request, filter)
  local response = ask(request, filter)
  local status = response and response.status
  if status == 403 then return { status = 403 } end
  if not status or (status >= 300 and status ~= 401) then return { status = 500 } end
  -- Keep the authentication service's cookies for the response: they may start or renew a session.
  request.auth_cookies = { [filter] = headers_named(response, "set-cookie") }
  if status == 401 then
    if filter.signIn then return sign_in(request, filter) end
    return { status = 401, headers = headers_named(response, "www-authenticate") }
  end
  for _, name in ipairs(filter.responseHeaders) do copy_headers(request, response, name:lower()) end
end

-- When the service is not asked, the headers that it would set are still removed. Otherwise a
-- client could send them, and the backend would trust them as the service's.
function external_auth.on_skip(request, filter)
  for _, name in ipairs(filter.responseHeaders) do
    copy_headers(request, { headers = {} }, name:lower())
  end
end

function external_auth.on_response(request, filter, headers)
  for _, cookie in ipairs(request.auth_cookies and request.auth_cookies[filter] or {}) do
    headers:add("set-cookie", cookie[2])
  end
end

return external_auth
