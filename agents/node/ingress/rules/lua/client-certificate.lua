-- Checks the client certificate of a request's connection, and passes the result to the backend in
-- the same headers as ingress-nginx. OpenSSL has already verified the certificate in the handshake.
-- The name of the listening socket identifies the CAs that it was verified against.

local regex = require("regex")
local template = require("template")

local PREFIX = "ssl-client-"
local REGEX_STEPS_MAX = 100000
local TOO_DEEP = 22
-- The messages for OpenSSL's X509_V_ERR_ codes.
local REASONS = {
  [2] = "unable to get issuer certificate",
  [3] = "unable to get certificate CRL",
  [7] = "certificate signature failure",
  [9] = "certificate is not yet valid",
  [10] = "certificate has expired",
  [12] = "CRL has expired",
  [18] = "self-signed certificate",
  [19] = "self-signed certificate in certificate chain",
  [20] = "unable to get local issuer certificate",
  [21] = "unable to verify the first certificate",
  [TOO_DEEP] = "certificate chain too long",
  [23] = "certificate revoked",
  [26] = "unsuitable certificate purpose",
  [27] = "certificate not trusted",
}
local UNKNOWN_ISSUER = { [18] = true, [19] = true, [20] = true, [21] = true, [27] = true }

-- Converts a boolean sample of HAProxy, which is the number 0 or 1 before HAProxy 3.1.
local function holds(sample) return sample == 1 or sample == true end

-- Returns where the content of the DER element at `at` begins, and where the next element does.
local function element_at(der, at)
  local length = der:byte(at + 1)
  if length < 0x80 then return at + 2, at + 2 + length end
  local value, content = string.unpack(">I" .. (length - 0x80), der, at + 2)
  return content, content + value
end

local function is_self_issued(der, certificate)
  local at = element_at(der, (element_at(der, certificate)))
  local function take()
    local start = at
    at = select(2, element_at(der, at))
    return der:sub(start, at - 1)
  end
  if der:byte(at) == 0xA0 then take() end -- The version.
  local _, _, issuer, _, subject = take(), take(), take(), take(), take()
  return issuer == subject
end

-- Counts the CA certificates that the client sent with its own. One self-issued certificate is
-- taken to be the root, and is not counted.
local function intermediates_of(chain)
  local at, count, has_root = 1, 0, false
  while at <= #chain do
    if not has_root and is_self_issued(chain, at) then has_root = true else count = count + 1 end
    at = select(2, element_at(chain, at))
  end
  return count
end

-- Returns the verification errors of the client's certificate. OpenSSL keeps only the last error
-- and HAProxy keeps the first ones, so both sources are read.
local function errors_of(fetch, filter)
  local errors = {}
  for _, name in ipairs({ "ssl_c_ca_err", "ssl_c_err", "ssl_c_verify" }) do
    local code = assert(fetch[name](fetch), "no result of the verification")
    if code ~= 0 then errors[#errors + 1] = code end
  end
  local is_limited = #errors == 0 and filter.depthMax
  if is_limited and intermediates_of(fetch:ssl_c_chain_der() or "") > filter.depthMax then
    return { TOO_DEEP }
  end
  return errors
end

local function is_admitted(admits, errors)
  if not errors then return admits ~= "verified" end
  for _, code in ipairs(errors) do
    local is_pardoned = admits == "all" or admits == "any-issuer" and UNKNOWN_ISSUER[code]
    if not is_pardoned then return false end
  end
  return true
end

local function result_of(errors)
  if not errors then return "NONE" end
  local code = errors[#errors]
  return code and "FAILED:" .. (REASONS[code] or "error " .. code) or "SUCCESS"
end

local function escaped_pem(txn)
  local lines = txn.c:base64(txn.f:ssl_c_der()):gsub(("."):rep(64), "%0\n"):gsub("\n$", "")
  local pem = "-----BEGIN CERTIFICATE-----\n" .. lines .. "\n-----END CERTIFICATE-----\n"
  return template.escape(pem, "[^%w._~-]")
end

local function tell_backend(request, facts)
  for name in pairs(request:headers()) do
    -- Remove such headers from the client in any spelling, because many frameworks treat
    -- `ssl_client_verify` as `ssl-client-verify`.
    if name:gsub("%W", "-"):sub(1, #PREFIX) == PREFIX then request:remove_header(name) end
  end
  for name, value in pairs(facts) do request:add_header(PREFIX .. name, value) end
end

local client_certificate = {}

function client_certificate.on_request(request, filter)
  local fetch = request.txn.f
  local was_asked = fetch:so_name() == filter.trust
  -- The TLS handshake was for another host name, so it did not check this rule's CAs.
  if not was_asked and holds(fetch:ssl_fc_has_sni()) then return { status = 421 } end
  -- A resumed TLS session may have been verified against other CAs, so it counts as no certificate.
  local has_one = was_asked and holds(fetch:ssl_c_used()) and not holds(fetch:ssl_fc_is_resumed())
  local errors = has_one and errors_of(fetch, filter)
  if not is_admitted(filter.admits, errors) then
    if not filter.errorPage then return { status = 400 } end
    return { status = 302, headers = { { "location", filter.errorPage } } }
  end
  local facts = { verify = result_of(errors) }
  if has_one then
    facts["subject-dn"] = fetch:ssl_c_s_dn("", 0, "rfc2253")
    facts["issuer-dn"] = fetch:ssl_c_i_dn("", 0, "rfc2253")
    facts.cert = filter.passesCertificate and escaped_pem(request.txn) or nil
  end
  local subject, budget = facts["subject-dn"] or "", { steps = REGEX_STEPS_MAX }
  if filter.subject and not regex.find(filter.subject.regex, subject, budget) then
    return { status = 403 }
  end
  tell_backend(request, facts)
end

return client_certificate
