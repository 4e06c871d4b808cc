-- The state of a request while a rule processes it. Every change of its headers is validated here.

local template = require("template")

local Request = {}
Request.__index = Request

-- Changing these headers would make the proxy and its peer disagree on where a message ends.
Request.FRAMING_HEADERS = { ["content-length"] = true, ["transfer-encoding"] = true }

function Request.new(txn)
  local fetch = txn.f
  local uri = fetch:pathq() or ""
  local path, query = uri:match("^([^?]*)%??(.*)$")
  local authority = fetch:req_fhdr("host") or ""
  return setmetatable({
    txn = txn,
    method = fetch:method(),
    -- The path that rules match. For an unusual path, screen.lua replaces this field with the
    -- normal form, and `original.path` with the tidy form.
    normal = path,
    -- The path and query that the backend gets. Filters may change them.
    path = path,
    query = query,
    -- The values as the client sent them, except that `path` is in tidy form (paths.lua).
    original = {
      scheme = fetch:req_fhdr("x-forwarded-proto") == "https" and "https" or "http",
      authority = authority,
      host = (authority:match("^%[.-%]") or authority:match("^[^:]*")):lower(),
      path = path,
      query = query,
      uri = uri,
      origin = fetch:req_fhdr("origin"),
      client = txn:get_var("txn.client"),
    },
    filters = {},
    filters_done = 0,
  }, Request)
end

-- Returns its arguments; raises an error if they would break a header.
function Request.check_header(name, value)
  assert(name:find("^[%w!#$%%&'*+.^_`|~-]+$"), "a header's name is not a token")
  assert(value:find("^[\t -~\128-\255]*$"), "a header's value has a control character")
  return name, value
end

-- Adds a header to the request ("req") or the response ("res"). HAProxy reports no error if its
-- buffer is full, so the headers are counted before and after.
function Request:add_header_to(side, name, value)
  local http, fetch = self.txn.http, self.txn.f
  local count = fetch[side .. "_fhdr_cnt"]
  local before = count(fetch, name)
  http[side .. "_add_header"](http, Request.check_header(name, value))
  assert(count(fetch, name) > before, "no room for a header")
end

-- Returns each header's list of values, keyed by lower-case name. The lists start at index 0.
function Request:headers()
  self.known_headers = self.known_headers or self.txn.http:req_get_headers()
  return self.known_headers
end

-- The values of a repeated header are joined (RFC 9110, 5.3).
function Request:header(name)
  local values = self:headers()[name]
  return values and table.concat(values, name == "cookie" and "; " or ",", 0, #values)
end

function Request:add_header(name, value)
  self.known_headers = nil
  self:add_header_to("req", name, value)
end

function Request:remove_header(name)
  self.known_headers = nil
  self.txn.http:req_del_header(name)
end

function Request:set_header(name, value)
  self:remove_header(name)
  self:add_header(name, value)
end

local function decode_query(text)
  return template.unescape((text:gsub("%+", " ")))
end

-- The first value of a query parameter, decoded.
function Request:parameter(name)
  if not self.parameters then
    self.parameters = {}
    for pair in self.original.query:gmatch("[^&]+") do
      local key, value = pair:match("^([^=]*)=?(.*)$")
      key = decode_query(key)
      self.parameters[key] = self.parameters[key] or decode_query(value)
    end
  end
  return self.parameters[name]
end

-- The first value of a cookie.
function Request:cookie(name)
  for pair in (self:header("cookie") or ""):gmatch("[^; \t][^;]*") do
    local key, value = pair:match("^([^=]*)=(.*)$")
    if key == name then return value end
  end
end

function Request:is_grpc()
  local media_type = (self:header("content-type") or ""):match("^[^+;]*")
  return media_type == "application/grpc"
end

function Request:set_var(name, value)
  assert(self.txn:set_var("txn." .. name, value), "no room for a variable")
end

return Request
