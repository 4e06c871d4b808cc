-- Basic authentication (RFC 7617), against the stored passwords that passwords.ts prepares.

-- A longer password takes longer to hash, so the length is limited.
local PASSWORD_BYTES_MAX = 256
-- Each filter may spend a tenth of a thread's time on hashing. Unused time is saved, up to a limit,
-- so that a burst of sign-ins can pass.
local HASH_MS_PER_SECOND = 100
local HASH_MS_SAVED_MAX = 500

local CRYPT_ALPHABET = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
-- The bytes of the digest, in the groups in which MD5-crypt writes them.
local APR1_GROUPS = {
  { 1, 7, 13 }, { 2, 8, 14 }, { 3, 9, 15 }, { 4, 10, 16 }, { 5, 11, 6 }, { 12 },
}

-- Compares two strings by their digests and without an early exit, so that the time taken reveals
-- nothing about either string.
local function equal(convert, one, other)
  one, other = convert:sha2(one), convert:sha2(other)
  local difference = 0
  for index = 1, #one do difference = difference | (one:byte(index) ~ other:byte(index)) end
  return difference == 0
end

local function apr1_text(digest)
  local text = ""
  for _, group in ipairs(APR1_GROUPS) do
    local bits = 0
    for _, index in ipairs(group) do bits = bits << 8 | digest:byte(index) end
    for _ = 0, #group do
      text, bits = text .. CRYPT_ALPHABET:sub((bits & 63) + 1, (bits & 63) + 1), bits >> 6
    end
  end
  return text
end

-- Apache's variant of MD5-crypt.
local function apr1(convert, password, salt)
  local function md5(text) return convert:digest(text, "md5") end
  local filler = md5(password .. salt .. password):rep(#password // 16 + 1):sub(1, #password)
  local seed, length = password .. "$apr1$" .. salt .. filler, #password
  while length > 0 do
    seed, length = seed .. (length & 1 == 1 and "\0" or password:sub(1, 1)), length >> 1
  end
  local digest = md5(seed)
  for round = 0, 999 do
    local middle = (round % 3 > 0 and salt or "") .. (round % 7 > 0 and password or "")
    digest = md5(round & 1 == 1 and password .. middle .. digest or digest .. middle .. password)
  end
  return apr1_text(digest)
end

local SCHEMES = {}

function SCHEMES.plain(request, stored, password)
  return equal(request.txn.c, password, stored.text)
end

function SCHEMES.sha1(request, stored, password)
  return equal(request.txn.c, request.txn.c:sha1(password .. stored.salt), stored.digest)
end

function SCHEMES.apr1(request, stored, password)
  return equal(request.txn.c, apr1(request.txn.c, password, stored.salt), stored.digest)
end

-- Lets HAProxy check the password against its userlist. `http_auth` reads the credentials from the
-- Authorization header, so that header is rewritten with the user's name in the userlist, and
-- restored afterwards.
function SCHEMES.crypt(request, stored, password)
  local txn, sent = request.txn, request:header("authorization")
  request:set_header("authorization", "Basic " .. txn.c:base64(stored.user .. ":" .. password))
  -- The configuration has no userlist if there are no users for it, so the call may fail.
  local ok, is_valid = pcall(txn.f.http_auth, txn.f, "rules_passwords")
  request:set_header("authorization", sent)
  return ok and (is_valid == 1 or is_valid == true)
end

-- Takes `cost_ms` from the filter's token bucket of CPU time, or returns false if too little is
-- left. This keeps password guessing at one site from stalling the other sites.
local function maybe_spend(filter, cost_ms)
  local now = core.now()
  local seconds = now.sec + now.usec / 1e6
  local earned_ms = math.max(0, seconds - (filter.spent_at or 0)) * HASH_MS_PER_SECOND
  local saved_ms = math.min((filter.saved_ms or 0) + earned_ms, HASH_MS_SAVED_MAX)
  if saved_ms < cost_ms then return false end
  filter.saved_ms, filter.spent_at = saved_ms - cost_ms, seconds
  return true
end

local function credentials_of(request)
  local scheme, token = (request:header("authorization") or ""):match("^(%a+) +([%w+/]+)=*$")
  if not scheme or scheme:lower() ~= "basic" then return nil end
  local decoded = request.txn.c:b64dec(token .. ("="):rep(-#token % 4)) or ""
  -- Reject a password that contains a NUL, because crypt(3) would ignore everything after it.
  return decoded:match("^([^:]*):([^\0]*)$")
end

local function challenge(filter)
  local value = ('Basic realm="%s"'):format((filter.realm:gsub('["\\]', "\\%0")))
  return { status = 401, headers = { { "www-authenticate", value } } }
end

local basic_auth = {}

function basic_auth.on_request(request, filter)
  local name, password = credentials_of(request)
  local stored = name and #password <= PASSWORD_BYTES_MAX and filter.users[name]
  if not stored then return challenge(filter) end
  local convert = request.txn.c
  -- The digest of the user's last accepted password is cached, which skips the expensive hash. The
  -- cache is part of the rule, so it is dropped when the rule changes.
  local digest = convert:sha2(password)
  if stored.verified and equal(convert, digest, stored.verified) then return end
  if not maybe_spend(filter, stored.costMs) then return { status = 503 } end
  if not SCHEMES[stored.scheme](request, stored, password) then return challenge(filter) end
  stored.verified = digest
end

function basic_auth.on_skip() end

return basic_auth
