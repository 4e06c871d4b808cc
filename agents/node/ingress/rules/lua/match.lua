-- Finds the first rule whose path and conditions match a request.

local regex = require("regex")

-- The budget for all regexes of one request. It lasts about 0.2 s, during which HAProxy still
-- serves other requests.
local REGEX_STEPS_MAX = 1000000
local NO_GROUPS = {}

local SUBJECTS = {
  method = function(request) return request.method end,
  header = function(request, name) return request:header(name) end,
  query = function(request, name) return request:parameter(name) end,
  cookie = function(request, name) return request:cookie(name) end,
}

local function holds(condition, request, budget)
  local subject, wanted = SUBJECTS[condition.on](request, condition.name), condition.match
  if subject and wanted.regex then return regex.find(wanted.regex, subject, budget) ~= nil end
  return subject ~= nil and subject == wanted.value
end

local PATHS = {
  exact = function(path, value) return path == value end,
  begins = function(path, value) return path:sub(1, #value) == value end,
  prefix = function(path, value)
    return value == "/" or path == value or path:sub(1, #value + 1) == value .. "/"
  end,
}

local function groups_of(rule, request, subject)
  local path, budget = rule.path, request.regex_budget
  if not path.regex and not PATHS[path.type](subject, path.value) then return nil end
  for _, condition in ipairs(rule.conditions) do
    if not holds(condition, request, budget) then return nil end
  end
  if not path.regex then return NO_GROUPS end
  local groups, tidy = regex.find(path.regex, subject, budget), request.original.path
  -- Captured groups end up in rewrites and redirects, so they should keep the client's percent
  -- escapes. They are therefore taken from the tidy path (paths.lua) if the regex matches it too.
  return groups and tidy ~= subject and regex.find(path.regex, tidy, budget) or groups
end

local match = {}

-- Returns the first rule that matches the request and `path`, and the groups captured from the
-- path, or nothing. `path` must be in normal form (paths.lua).
function match.first(rules, request, path)
  request.regex_budget = request.regex_budget or { steps = REGEX_STEPS_MAX }
  for _, rule in ipairs(rules) do
    local groups = groups_of(rule, request, path)
    if groups then return rule, groups end
  end
end

return match
