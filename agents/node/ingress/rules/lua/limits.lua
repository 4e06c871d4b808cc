-- The filters that admit clients by their address, request rate and number of concurrent requests.
--
-- All threads share a client's entry in a stick table, and only increments of that entry are
-- atomic. So each request is counted by incrementing a counter, which is called taking a ticket. A
-- leaky bucket is stored as a point in time, its origin: the bucket will be empty at the origin
-- plus one interval for each counted request. The origin is changed only while the bucket is empty,
-- and threads that change it at the same time then agree on the new value.

local addresses = require("addresses")

local TABLE = "rules_limits"
-- The number of the sticky counter that haproxy.cfg uses (`track-sc1`).
local TRACKER = 1
-- The indexes of the entry's two counters. A refund cancels the ticket of a request that was
-- refused after it had been counted.
local TICKETS, REFUNDS = 0, 1
-- Must match the number of origins in a stick table entry (`gpt(2)`), and the number of lines in
-- haproxy.cfg that set them.
local RATES_MAX = 2
-- A field of the stick table has 32 bits, so a time in ticks wraps around after 12 hours. An entry
-- expires well before that, after 3 hours.
local FIELD_MASK = 0xFFFFFFFF
local TICKS_PER_MS = 100
local BUCKET_TICKS_MAX = 3 * 3600 * 1000 * TICKS_PER_MS
-- The threads' clocks can differ, since each thread reads the time once per turn of its event loop.
local SKEW_TICKS_MAX = 1000 * TICKS_PER_MS

local function ticks_now()
  local now = core.now()
  return (now.sec * 1000000 + now.usec) * TICKS_PER_MS // 1000
end

-- Returns how many more requests the bucket accepts. If it is empty, also returns its new origin.
local function room_in(rate, origin, count, now)
  local interval = math.ceil(rate.periodMs * TICKS_PER_MS / rate.requests)
  local capacity = math.min(rate.burst * interval, BUCKET_TICKS_MAX)
  local level = (origin + count * interval - now) & FIELD_MASK
  -- If the bucket became empty in the past, `level` is negative, and has wrapped around into the
  -- upper half of the range.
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

-- Refuses the request if a bucket is full. Otherwise pauses the request, so that haproxy.cfg can
-- track the client in the stick table and store the new origins, which Lua cannot do.
function limits.rates.on_request(request, filter)
  if addresses.contain(filter.exempt, request.original.client) then return end
  assert(not request.is_tracked and #filter.rates <= RATES_MAX, "too many rate limits")
  local convert, key = request.txn.c, filter.key .. request.original.client
  -- Other threads change the entry meanwhile, so the order of the reads matters. With refunds read
  -- before tickets, no refund is counted without its ticket. With the origins read last, they are
  -- at least as new as the counts.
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

-- Takes the request's ticket after the pause. Other threads may have used up the room in the bucket
-- since `limits.rates` read it. In that case the ticket is refunded and the request is refused.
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
