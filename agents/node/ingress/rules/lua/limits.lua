-- The filters that admit clients by their address, rate and number of requests.
--
-- All threads share a client's entry in a stick table, where only increments are atomic. So a
-- request is counted by a ticket, and a leaky bucket is an origin: it will be empty at the origin
-- plus one interval for each request. The origin moves only while the bucket is empty, and all
-- threads that move it then agree on it.

local addresses = require("addresses")

local TABLE = "rules_limits"
-- The number of haproxy.cfg's `track-sc`.
local TRACKER = 1
-- The entry's counters. A refund is a ticket whose request was refused after all.
local TICKETS, REFUNDS = 0, 1
-- As many as the entry has origins, and as haproxy.cfg has lines to set them.
local RATES_MAX = 2
-- A field has 32 bits, so time wraps around after 12 hours. An entry expires after 3.
local FIELD_MASK = 0xFFFFFFFF
local TICKS_PER_MS = 100
local BUCKET_TICKS_MAX = 3 * 3600 * 1000 * TICKS_PER_MS
-- Each thread reads the clock once in a turn of its event loop.
local SKEW_TICKS_MAX = 1000 * TICKS_PER_MS

local function ticks_now()
  local now = core.now()
  return (now.sec * 1000000 + now.usec) * TICKS_PER_MS // 1000
end

-- Returns how many more requests a bucket takes, and its new origin if it is empty.
local function room_in(rate, origin, count, now)
  local interval = math.ceil(rate.periodMs * TICKS_PER_MS / rate.requests)
  local capacity = math.min(rate.burst * interval, BUCKET_TICKS_MAX)
  local level = (origin + count * interval - now) & FIELD_MASK
  -- A time in the past has wrapped around into the upper half.
  if origin == 0 or level > FIELD_MASK // 2 then
    return capacity // interval + 1, (now - count * interval) & FIELD_MASK
  end
  -- The origin may be from a thread whose clock is ahead.
  local tolerance = math.min(interval // 10, SKEW_TICKS_MAX)
  return (capacity + tolerance - level) // interval + 1
end

local limits = { sources = {}, rates = {}, tickets = {}, connections = {} }

function limits.sources.on_request(request, filter)
  local client = request.original.client
  local is_allowed = #filter.allow == 0 or addresses.contain(filter.allow, client)
  if not is_allowed or addresses.contain(filter.deny, client) then return { status = 403 } end
end

-- Pauses a request for which there is room, so that haproxy.cfg tracks it and stores new origins.
function limits.rates.on_request(request, filter)
  if addresses.contain(filter.exempt, request.original.client) then return end
  assert(not request.is_tracked and #filter.rates <= RATES_MAX, "too many rate limits")
  local convert, key = request.txn.c, filter.key .. request.original.client
  -- Read in this order, the count lacks no refund's ticket, and the origins are as new as it is.
  local refunds = convert:table_gpc(key, REFUNDS, TABLE) or 0
  local tickets = convert:table_gpc(key, TICKETS, TABLE) or 0
  local room, now = math.maxinteger, ticks_now()
  for index, rate in ipairs(filter.rates) do
    local origin = convert:table_gpt(key, index - 1, TABLE) or 0
    local places, new_origin = room_in(rate, origin, (tickets - refunds) & FIELD_MASK, now)
    if places <= 0 then return { status = 503 } end
    if new_origin then request:set_var("origin" .. index, new_origin) end
    room = math.min(room, places)
  end
  request:set_var("limit_key", key)
  request.tickets_before, request.room = tickets, room
  request.is_tracked, request.is_paused = true, true
end

-- Other threads may have used up the room since it was read.
function limits.tickets.on_request(request)
  if not request.is_tracked then return end
  local fetch = request.txn.f
  local place = (fetch:sc_inc_gpc(TICKETS, TRACKER) - request.tickets_before) & FIELD_MASK
  if place <= request.room then return end
  fetch:sc_inc_gpc(REFUNDS, TRACKER)
  return { status = 503 }
end

-- The count includes this request.
function limits.connections.on_request(request, filter)
  if request.is_tracked and request.txn.f:sc_conn_cur(TRACKER) > filter.connections then
    return { status = 503 }
  end
end

return limits
