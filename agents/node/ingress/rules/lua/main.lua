-- The entry points that haproxy.cfg calls. Each thread has its own copy of the program.

local actions = require("actions")
local body = require("body")
local filters = require("filters")
local match = require("match")
local Request = require("request")
local rule_file = require("rule-file")
local screen = require("screen")

local GRPC_UNKNOWN = 2
-- Gateway API wants UNAVAILABLE for an invalid backend, which is a 500 in HTTP.
local GRPC_STATUSES = {
  [400] = 13, [401] = 16, [403] = 7, [404] = 12, [413] = 8,
  [429] = 14, [500] = 14, [502] = 14, [503] = 14, [504] = 14,
}

local last_warning_at

-- Logs at most one warning a second, because a broken rule fails every request.
local function warn(request, problem)
  local now = core.now().sec
  if now == last_warning_at then return end
  last_warning_at = now
  core.Warning(("%s: %s"):format(request.rule and request.rule.source or "rules", problem))
end

-- Returns an answer, { status, headers, body }, or nothing if the request goes on or has paused.
local function route(request)
  local txn = request.txn
  if not request.rule then
    local file = rule_file.load(txn:get_var("txn.rules"))
    request.port = file.port
    request.rule, request.groups = match.first(file.rules, request, request.normal)
    if not request.rule then return { status = 404 } end
    request:set_var("source", request.rule.source)
    filters.append(request, request.rule.filters)
  end

  local answer = filters.run(request)
  if not (answer or request.is_paused or request.target) then
    -- A `forward` action chooses a target and appends that target's filters, so run those too.
    answer = actions.run(request) or filters.run(request)
  end
  if answer or request.is_paused then return answer end

  body.dispatch(request, actions.variables(request))
  if filters.edit_responses(request) then request:set_var("unedited", 1) end
  request:set_var("admitted", 1)
end

local function reply_of(request, answer)
  local reply = request.txn:reply()
  local headers = {
    add = function(_, name, value) reply:add_header(Request.check_header(name, value)) end,
    remove = function(_, name) reply:del_header(name) end,
    present = function() return reply.headers end,
  }
  for _, header in ipairs(answer.headers or {}) do headers:add(header[1], header[2]) end
  if answer.status >= 400 and request:is_grpc() then
    reply:set_status(200)
    headers:add("content-type", "application/grpc")
    headers:add("grpc-status", tostring(GRPC_STATUSES[answer.status] or GRPC_UNKNOWN))
  else
    reply:set_status(answer.status)
    if answer.body then reply:set_body(answer.body) end
  end
  filters.edit_response(request, headers)
  return reply
end

local function handle(step, request)
  local answer = step(request)
  return answer and reply_of(request, answer)
end

-- Registers `step` as an HAProxy action. `step` receives the request object, which all actions of
-- one HTTP request share, and may return an answer.
local function register_request_action(name, step)
  core.register_action(name, { "http-req" }, function(txn)
    local request = txn:get_priv()
    if not request then
      request = Request.new(txn)
      txn:set_priv(request)
    end
    request.txn, request.is_paused = txn, false
    local ok, result = pcall(handle, step, request)
    if not ok then
      warn(request, result)
      return txn:done({ status = 500 })
    end
    -- `txn:done` exits by raising a Lua error, so it must be called outside of pcall.
    if result then txn:done(result) end
  end)
end

register_request_action("rules_request", route)

for name, step in pairs(screen) do
  register_request_action("screen_" .. name, function(request)
    return step(request) or request:set_var("screened_" .. name, 1)
  end)
end

core.register_action("rules_response", { "http-res" }, function(txn)
  local request = txn:get_priv()
  request.txn = txn
  local ok, problem = pcall(filters.edit_response, request, {
    add = function(_, name, value) request:add_header_to("res", name, value) end,
    remove = function(_, name) txn.http:res_del_header(name) end,
    present = function() return txn.http:res_get_headers() end,
  })
  if ok then txn:unset_var("txn.unedited") else warn(request, problem) end
end)

core.register_filter("rules_body", body.Filter, function(class) return class end)
