-- Limits the size of request bodies, and collects bodies for mirrors, without delaying the request.
--
-- A Lua action sees only the part of the body that has already arrived. If the rest is needed, the
-- request is sent to the backend `rules_body`, whose Lua filter sees every byte. From there it
-- reaches its real backend through the relay (relay.lua).

local mirror = require("mirror")
local relay = require("relay")
local Request = require("request")

-- An HAProxy filter cannot read the stream's private data, where the request object is stored. So
-- the filter looks the request up in this table, by the id in the variable `txn.watched`.
local watched = setmetatable({}, { __mode = "v" })
local last_id = 0

local function has_whole_body(request)
  local has_end = request.txn.f:internal_htx_has_eom()
  return has_end == 1 or has_end == true
end

-- Returns the body's length, or nil if it is not known yet. Content-Length can be trusted, because
-- HAProxy enforces it.
local function length_of(request)
  local fetch = request.txn.f
  if has_whole_body(request) then return fetch:req_body_len() end
  return tonumber(fetch:req_fhdr("content-length") or "")
end

local body = { limit = {} }

function body.limit.on_request(request, filter)
  local length = length_of(request)
  if not length then
    request.body_bytes_max = math.min(filter.bytes, request.body_bytes_max or filter.bytes)
  elseif length > filter.bytes then
    return { status = 413 }
  end
end

-- Sends the request to the backend that `variables` name. If the rest of the body must still be
-- counted or collected, the request goes through `rules_body` first.
function body.dispatch(request, variables)
  if request.mirror_heads and has_whole_body(request) then
    mirror.send(request.mirror_heads, request.txn.f:req_body() or "")
    request.mirror_heads = nil
  elseif request.mirror_heads and (length_of(request) or 0) > mirror.BODY_BYTES_MAX then
    request.mirror_heads = nil
  end
  if request.body_bytes_max or request.mirror_heads then
    relay.instruct(request, variables)
    last_id = last_id + 1
    watched[last_id] = request
    variables = { backend = "rules_body", watched = last_id, h2 = request.target.backend.h2 }
  end
  for name, value in pairs(variables) do
    -- haproxy.cfg writes some of the variables into headers, so each must be a valid header value.
    Request.check_header(name, tostring(value))
    request:set_var(name, value)
  end
end

local Filter = { id = "rules_body", flags = filter.FLT_CFG_FL_HTX }
Filter.__index = Filter
body.Filter = Filter

function Filter.new()
  return setmetatable({ bytes = 0, chunks = {} }, Filter)
end

function Filter:http_headers(txn, message)
  if not message:is_resp() then
    local request = watched[txn:get_var("txn.watched")]
    if not request then return filter.ERROR end
    self.bytes_max, self.mirror_heads = request.body_bytes_max, request.mirror_heads
  end
  -- Register for the response's data too. Otherwise HAProxy 3.0 holds back the response's chunks
  -- until the request has ended.
  filter.register_data_filter(self, message.channel)
  return filter.CONTINUE
end

function Filter:http_payload(txn, message)
  if message:is_resp() then return end
  -- `message:input()` would count trailers and the end of the message too.
  local chunk = message:body() or ""
  self.bytes = self.bytes + #chunk
  if self.bytes_max and self.bytes > self.bytes_max then
    txn:set_var("txn.too_large", 1)
    -- Raise an error instead of returning filter.ERROR. In this callback HAProxy would read that
    -- value as a number of bytes, and forward all the data.
    error("a request body exceeds its limit", 0)
  end
  if self.bytes > mirror.BODY_BYTES_MAX then self.mirror_heads, self.chunks = nil, nil end
  if self.mirror_heads and chunk ~= "" then table.insert(self.chunks, chunk) end
end

function Filter:http_end(_, message)
  if self.mirror_heads and not message:is_resp() then
    mirror.send(self.mirror_heads, table.concat(self.chunks))
  end
  return filter.CONTINUE
end

return body
