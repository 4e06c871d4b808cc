-- The action that ends a rule: it either answers the request or chooses a target to forward it to.

local changes = require("changes")
local filters = require("filters")
local template = require("template")

local DEFAULT_PORTS = { http = 80, https = 443 }
-- HAProxy's timers cannot exceed 24 days, and it reads a timeout of 0 as "leave unchanged". So a
-- rule's timeout of 0 (no timeout) is replaced by this value.
local TIMEOUT_MS_MAX = 23 * 24 * 3600 * 1000

-- An affinity cookie is `<id of the backend>.<name of the server>`.
local function remembered(request)
  local value = request.affinity and request:cookie(request.affinity.cookie)
  return (value or ""):match("^(%x+)%.([%w_.:-]+)$")
end

local function remembered_target(request, targets)
  local id = remembered(request)
  if not id then return nil end
  for _, target in ipairs(targets) do
    local backend = target.backend
    if backend and backend.id == id and request.txn.c:nbsrv(backend.slot) > 0 then return target end
  end
end

local function weighted_target(targets)
  local total = 0
  for _, target in ipairs(targets) do total = total + target.weight end
  local point = math.random() * total
  for _, target in ipairs(targets) do
    point = point - target.weight
    if point < 0 then return target end
  end
end

-- Returns `:<port>` for a redirect's URL, or an empty string if the URL needs no port.
local function port_of(action, request, scheme)
  if action.port then return action.port == DEFAULT_PORTS[scheme] and "" or ":" .. action.port end
  -- Behind a balancer that terminates TLS, a request for https arrives at port 80.
  if action.scheme or request.port == 80 or request.port == 443 then return "" end
  return ":" .. request.port
end

local ACTIONS = {}

function ACTIONS.forward(request, action)
  local target = remembered_target(request, action.targets) or weighted_target(action.targets)
  if target and target.redirect then
    filters.append(request, target.filters)
    return ACTIONS.redirect(request, target.redirect)
  end
  if not (target and target.backend) then return { status = 500 } end
  request.target = target
  filters.append(request, target.filters)
end

function ACTIONS.redirect(request, action)
  local scheme, host = action.scheme or request.original.scheme, request.original.host
  local path, query = request.path, request.query
  if action.path then path, query = changes.path_of(action.path, request) end
  local location = table.concat({
    scheme, "://", template.escape(action.hostname or host, "[/\\@?#]"),
    port_of(action, request, scheme), path, query == "" and "" or "?", query,
  })
  return { status = action.status, headers = { { "location", template.escape(location) } } }
end

ACTIONS["redirect-to"] = function(request, action)
  local location = template.expand(action.location, request)
  if action.keepsQuery then
    local start, query = template.with_query(location, action.location, request)
    location = query == "" and start or start .. "?" .. template.escape(query)
  end
  return { status = action.status, headers = { { "location", location } } }
end

-- Answers an ACME HTTP-01 challenge. The response echoes the token from the client's path, so the
-- token may contain only the characters that RFC 8555, 8.3 allows.
ACTIONS["key-authorization"] = function(request, action)
  local token = request.normal:match("^/[^/]+/[^/]+/([%w_-]+)$")
  if not token then return { status = 404 } end
  local headers = { { "content-type", "application/octet-stream" } }
  return { status = 200, headers = headers, body = token .. "." .. action.thumbprint }
end

function ACTIONS.respond(_, action)
  return { status = action.status }
end

local actions = {}

-- Runs the rule's action. Returns an answer, or sets `request.target` if the request is forwarded.
function actions.run(request)
  local action = request.rule.action
  return ACTIONS[action.type](request, action)
end

-- Returns the HAProxy variables that haproxy.cfg uses to send the request to its target.
function actions.variables(request)
  local backend, affinity, timeout_ms = request.target.backend, request.affinity, request.timeout_ms
  local variables = { backend = backend.slot, sni = backend.sni }
  if timeout_ms then
    variables.timeout = timeout_ms == 0 and TIMEOUT_MS_MAX
      or math.min(math.ceil(timeout_ms), TIMEOUT_MS_MAX)
  end
  if affinity then
    local id, server = remembered(request)
    variables.server = id == backend.id and server or nil
    variables.cookie = ("%s=%s."):format(affinity.cookie, backend.id)
    if #affinity.attributes > 0 then
      variables.cookie_attributes = "; " .. table.concat(affinity.attributes, "; ")
    end
  end
  return variables
end

return actions
