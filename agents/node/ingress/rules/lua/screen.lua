-- Screens a request with an unusual path or header name, before HAProxy looks up its route.
--
-- Rules match the normal form of a path, but the backend gets the path as it was sent. So the
-- backend may interpret it as a path that belongs to another rule, which would let the client
-- bypass that rule's access checks. Examples are `/admin%2Fusers` and `/admin/../docs`.

local match = require("match")
local paths = require("paths")
local rule_file = require("rule-file")

-- The same route map that haproxy.cfg reads, including its updates at run time. tables.ts describes
-- the format.
local ROUTES = Map.new(os.getenv("SKEIN_RULES_ROUTES"), Map._beg)
-- No rule has a longer path, so a lookup needs only this many bytes of the request's path.
local KEY_BYTES_MAX = 8193
local BAD_REQUEST = { status = 400 }
-- The kinds of filters that do no access control. Any other kind counts as a guard, which may keep
-- a client out.
local ADMITS_ALL = {
  ["affinity"] = true, ["body-limit"] = true, ["cors"] = true, ["mirror"] = true,
  ["request-header-template"] = true, ["request-headers"] = true, ["response-headers"] = true,
  ["rewrite-cookie"] = true, ["rewrite-host"] = true, ["rewrite-location"] = true,
  ["rewrite-path"] = true, ["timeout"] = true,
}

local function key_of(request, path)
  return request.txn.c:hex(path:sub(1, KEY_BYTES_MAX))
end

-- Returns the rule that would match this request if it had the given path, or nil.
local function rule_for(request, path)
  local name = request.txn:get_var("req.table")
  local route = name and ROUTES:lookup(("%s:%s$"):format(name, key_of(request, path)))
  local slot, source, file = (route or ""):match("^([^|]*)|([^|]*)|?(.*)$")
  if not slot then return nil end
  if slot == "" then return (match.first(rule_file.load(file).rules, request, path)) end
  return {
    source = request.txn.c:b64dec(source),
    filters = {},
    action = { type = "forward", targets = { { backend = { slot = slot } } } },
  }
end

local function count_filters(rule, counts)
  local count = 0
  for _, filter in ipairs(rule.filters) do
    if counts(filter.type) then count = count + 1 end
  end
  return count
end

local function guards_of(rule)
  return count_filters(rule, function(kind) return not ADMITS_ALL[kind] end)
end

local function slots_of(rule)
  local slots = {}
  for _, target in ipairs(rule.action.targets or {}) do
    slots[#slots + 1] = target.backend and target.backend.slot
  end
  return table.concat(slots, " ")
end

-- True if `other` keeps out clients whom `rule` admits.
local function is_stricter(other, rule)
  -- A redirect of one exact path, as for `app-root` or to add a trailing slash, protects nothing.
  if other.action.type == "redirect-to" and other.path.type == "exact" then return false end
  if slots_of(other) == "" then return true end
  return guards_of(other) > (other.source == rule.source and guards_of(rule) or 0)
end

-- Judges the risk of forwarding `path` to the backend of `rule`. Returns "guarded" if the backend
-- might interpret it as a path of a stricter rule, or if `paths.readings` rejects it. Returns
-- "elsewhere" if `..` might lead to a path that is not routed to this backend, and otherwise nil.
local function risk_of(request, rule, path)
  local readings = paths.readings(path)
  if not readings then return "guarded" end
  local climbs, risk = paths.climbs(path), nil
  for reading in pairs(readings) do
    local other = reading == request.normal and rule or rule_for(request, reading)
    if other and other ~= rule and is_stricter(other, rule) then return "guarded" end
    if climbs and not (other and slots_of(other) == slots_of(rule)) then risk = "elsewhere" end
  end
  -- An external authentication service may have its own rules for paths, which are not known here.
  -- So with such a service, any `..` is a risk.
  local asks = count_filters(rule, function(kind) return kind == "external-auth" end) > 0
  return climbs and asks and "elsewhere" or risk
end

local screen = {}

-- Sets `req.key` and the forms of the path. Returns an answer if the request is refused.
function screen.path(request)
  local sent = request.path
  local normal = paths.normal(sent)
  if not normal then return BAD_REQUEST end
  request.normal, request.original.path = normal, paths.tidy(sent)
  local rule = rule_for(request, normal)
  local risk = rule and rule.action.type == "forward" and risk_of(request, rule, sent)
  if risk == "guarded" and paths.climbs(sent) then return BAD_REQUEST end
  if risk then
    -- An example is `//docs` when `/` is guarded. The request is still served if its tidy path
    -- carries no risk, and the backend then gets that path.
    local tidy = request.original.path
    if risk_of(request, rule, tidy) then return BAD_REQUEST end
    assert(request.txn.http:req_set_path(tidy), "no room for the path")
    request.path, request.original.uri = tidy, tidy .. request.original.uri:sub(#sent + 1)
  end
  assert(request.txn:set_var("req.key", key_of(request, normal)), "no room for a variable")
end

-- CGI and interfaces derived from it treat `x_user` and `x.user` as `x-user`, so ingress-nginx
-- drops headers with such names. They are dropped here only for an Ingress, because Gateway API
-- lets routes match and set them.
function screen.header_names(request)
  local rule = rule_for(request, request.normal)
  if not (rule and rule.source:find("^Ingress/")) then return end
  for name in pairs(request:headers()) do
    if name:find("[^%w-]") then request:remove_header(name) end
  end
end

return screen
