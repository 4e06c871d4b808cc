-- Runs the filters of a request in order.
--
-- Each kind of filter may define these functions:
--   on_request(request, filter)            May return an answer, which ends the request.
--   on_response(request, filter, headers)  Edits the headers of the backend's response or of the
--                                          proxy's own answer, with `add`, `remove`, `present`.
--   on_skip(request, filter)               Only for authentication. Runs instead of `on_request`
--                                          once the request has passed a filter with `suffices`.

local changes = require("changes")
local limits = require("limits")
local responses = require("responses")

local KINDS = {
  ["affinity"] = { on_request = function(request, filter) request.affinity = filter end },
  ["basic-auth"] = require("basic-auth"),
  ["body-limit"] = require("body").limit,
  ["client-certificate"] = require("client-certificate"),
  ["connection-limit"] = limits.connections,
  ["cors"] = require("cors"),
  ["external-auth"] = require("external-auth"),
  ["mirror"] = require("mirror"),
  ["rate-limit"] = limits.rates,
  ["rate-ticket"] = limits.tickets,
  ["request-header-template"] = changes.header_template,
  ["request-headers"] = changes.request_headers,
  ["response-headers"] = changes.response_headers,
  ["rewrite-cookie"] = responses.cookie,
  ["rewrite-host"] = changes.host,
  ["rewrite-location"] = responses.location,
  ["rewrite-path"] = changes.path,
  ["sources"] = limits.sources,
  ["timeout"] = { on_request = function(request, filter) request.timeout_ms = filter.ms end },
}

local filters = {}

function filters.append(request, list)
  table.move(list, 1, #list, #request.filters + 1, request.filters)
end

-- Runs the filters that have not run yet, until a filter answers or pauses the request.
function filters.run(request)
  while request.filters_done < #request.filters and not request.is_paused do
    request.filters_done = request.filters_done + 1
    local filter = request.filters[request.filters_done]
    local kind = KINDS[filter.type]
    local step = request.is_satisfied and kind.on_skip or kind.on_request
    local answer = step and step(request, filter)
    if filter.suffices then request.is_satisfied, answer = not answer, nil end
    if answer then return answer end
  end
end

function filters.edit_responses(request)
  for _, filter in ipairs(request.filters) do
    if KINDS[filter.type].on_response then return true end
  end
  return false
end

-- All filters edit the response, including those after the filter that answered the request. For
-- example, a 401 still needs its CORS and HSTS headers.
function filters.edit_response(request, headers)
  for _, filter in ipairs(request.filters) do
    local on_response = KINDS[filter.type].on_response
    if on_response then on_response(request, filter, headers) end
  end
end

return filters
