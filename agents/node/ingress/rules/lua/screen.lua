-- Screens a request with an unusual path or header name, before HAProxy looks up its route.
--
-- Rules match the normal form of a path, and the backend gets the path as it was sent. So the
-- backend may read it as a path that belongs to another rule: `/admin%2Fusers`, `/admin/../docs`.

local match = require("match")
local paths = require("paths")
local rule_file = require("rule-file")

-- The map that haproxy.cfg reads too, with the same changes at run time. tables.ts has its format.
local ROUTES = Map.new(os.getenv("SKEIN_RULES_ROUTES"), Map._beg)
-- No rule's path is longer.
local KEY_BYTES_MAX = 8193
local BAD_REQUEST = { status = 400 }
-- Every other kind of filter may keep a client out.
local ADMITS_ALL = {
  ["affinity"] = true, ["body-limit"] = true, ["cors"] = true, ["mirror"] = true,
  ["request-header-template"] = true, ["request-headers"] = true, ["response-headers"] = true,
  ["rewrite-cookie"] = true, ["rewrite-host"] = true, ["rewrite-location"] = true,
  ["rewrite-path"] = true, ["timeout"] = true,
}

local function key_of(request, path)
  return request.txn.c:hex(path:sub(1, KEY_BYTES_MAX))
end

-- The rule that this request would get with another path, or nil.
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
  -- That of `app-root`, or to a trailing slash, hides nothing.
  if other.action.type == "redirect-to" and other.path.type == "exact" then return false end
  if slots_of(other) == "" then return true end
  return guards_of(other) > (other.source == rule.source and guards_of(rule) or 0)
end

-- What a backend that `rule` sends `path` to might reach: "guarded" for the path of a stricter
-- rule, "elsewhere" for one that is not served by this backend, nil for neither.
local function risk_of(request, rule, path)
  local readings = paths.readings(path)
  if not readings then return "guarded" end
  local climbs, risk = paths.climbs(path), nil
  for reading in pairs(readings) do
    local other = reading == request.normal and rule or rule_for(request, reading)
    if other and other ~= rule and is_stricter(other, rule) then return "guarded" end
    if climbs and not (other and slots_of(other) == slots_of(rule)) then risk = "elsewhere" end
  end
  -- An authentication service has rules for paths too, which are not known here.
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
    -- Such as `//docs`, beside a guarded `/`: it is served, in a form that has one meaning.
    local tidy = request.original.path
    if risk_of(request, rule, tidy) then return BAD_REQUEST end
    assert(request.txn.http:req_set_path(tidy), "no room for the path")
    request.path, request.original.uri = tidy, tidy .. request.original.uri:sub(#sent + 1)
  end
  assert(request.txn:set_var("req.key", key_of(request, normal)), "no room for a variable")
end

-- CGI and its heirs take `x_user` and `x.user` for `x-user`, so ingress-nginx drops such headers.
-- Gateway API lets routes match and set them.
function screen.header_names(request)
  local rule = rule_for(request, request.normal)
  if not (rule and rule.source:find("^Ingress/")) then return end
  for name in pairs(request:headers()) do
    if name:find("[^%w-]") then request:remove_header(name) end
  end
end

return screen
