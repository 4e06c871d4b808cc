-- Checks whether a client's address lies in one of a list of address ranges (spans). The first and
-- last address of a span are hexadecimal strings: 8 digits for IPv4, 32 for IPv6.

local IPV4_MAPPED = "00000000000000000000ffff"

local function ipv4_digits(address)
  local a, b, c, d = address:match("^(%d+)%.(%d+)%.(%d+)%.(%d+)$")
  return a and ("%02x%02x%02x%02x"):format(tonumber(a), tonumber(b), tonumber(c), tonumber(d))
end

local function group_digits(groups)
  local digits = ""
  for group in groups:gmatch("[^:]+") do
    digits = digits .. (ipv4_digits(group) or ("%04x"):format(tonumber(group, 16)))
  end
  return digits
end

local function ipv6_digits(address)
  local head, tail = address:match("^(.-)::(.*)$")
  head, tail = group_digits(head or address), group_digits(tail or "")
  local digits = head .. ("0"):rep(32 - #head - #tail) .. tail
  return digits:sub(1, #IPV4_MAPPED) == IPV4_MAPPED and digits:sub(-8) or digits
end

local addresses = {}

-- An IPv4-mapped address counts as IPv4. Raises an error if the text is no address.
function addresses.contain(spans, address)
  local digits = address:find(":") and ipv6_digits(address) or ipv4_digits(address)
  assert(digits and (#digits == 8 or #digits == 32), "the client has no IP address")
  for _, span in ipairs(spans) do
    if #span.first == #digits and span.first <= digits and digits <= span.last then return true end
  end
  return false
end

return addresses
