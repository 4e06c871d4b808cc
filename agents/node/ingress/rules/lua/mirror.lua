-- Sends copies of requests to mirror backends, from background tasks. If the queue is full, the
-- copy is dropped, so that the original request never waits.

local relay = require("relay")
local template = require("template")

-- Both limits apply to each thread separately.
local WORKERS_MAX = 64
local QUEUED_MAX = 128
local TIMEOUT_MS = 10000
-- Lua has no way to wake a sleeping task, and HAProxy 2.6 leaks a little memory for each new task.
-- So an idle worker polls the queue for a while before it exits.
local POLL_MS = 20
local LINGER_MS = 5000

local queue, workers, busy_workers = {}, 0, 0

local function work()
  local idle_ms = 0
  while idle_ms < LINGER_MS do
    local copy = table.remove(queue, 1)
    if copy then
      busy_workers = busy_workers + 1
      pcall(relay.exchange, copy.head, copy.body, TIMEOUT_MS)
      busy_workers, idle_ms = busy_workers - 1, 0
    else
      core.msleep(POLL_MS)
      idle_ms = idle_ms + POLL_MS
    end
  end
  workers = workers - 1
end

local mirror = { BODY_BYTES_MAX = 64 * 1024 }

-- Records the request's line and headers as they are when this filter runs. body.lua calls `send`
-- later, when the body has arrived.
function mirror.on_request(request, filter)
  if math.random() >= filter.share then return end
  local uri = request.query == "" and request.path or request.path .. "?" .. request.query
  request.mirror_heads = request.mirror_heads or {}
  table.insert(request.mirror_heads, relay.head_of(request, {
    method = request.method,
    uri = template.escape(uri),
    backend = filter.backend,
    timeout_ms = TIMEOUT_MS,
    headers = {},
  }))
end

function mirror.send(heads, body)
  for _, head in ipairs(heads) do
    if #queue >= QUEUED_MAX then return end
    queue[#queue + 1] = { head = head, body = body }
    if workers - busy_workers < #queue and workers < WORKERS_MAX then
      workers = workers + 1
      core.register_task(work)
    end
  end
end

return mirror
