-- The filters that rewrite the backend's own address, path or domain in redirects and cookies.

local template = require("template")

-- `change` takes a value of the header, and returns the new one or nil.
local function edit(request, headers, name, change)
  -- Edit only a backend's response. The proxy's own answers already have the right address.
  local values = request.txn:get_var("txn.admitted") and headers:present()[name]
  if not values then return end
  headers:remove(name)
  for index = 0, #values do headers:add(name, change(values[index]) or values[index]) end
end

local function replace_start(text, from, to)
  return text:sub(1, #from) == from and to .. text:sub(#from + 1) or nil
end

local ATTRIBUTES = {
  domain = function(value, from, to)
    return value:lower():gsub("^%.", "") == from:lower():gsub("^%.", "") and to or nil
  end,
  path = replace_start,
}

local responses = { cookie = {}, location = {} }

function responses.location.on_response(request, filter, headers)
  local function replace(url)
    return replace_start(url, filter.from, template.expand(filter.to, request))
  end
  edit(request, headers, "location", replace)
  edit(request, headers, "refresh", function(value)
    local start, url = value:match("^(.-[Uu][Rr][Ll]=)(.*)$")
    return start and start .. (replace(url) or url)
  end)
end

function responses.cookie.on_response(request, filter, headers)
  edit(request, headers, "set-cookie", function(cookie)
    return cookie:gsub("(; *)(%a+)=([^;]*)", function(separator, name, value)
      local new = name:lower() == filter.attribute
        and ATTRIBUTES[filter.attribute](value, filter.from, filter.to)
      return new and separator .. name .. "=" .. new
    end)
  end)
end

return responses
