# Recorded from nginx/1.22.1 by record.ts.
targets:
  /: "200 | a: GET /"
  /a: "200 | a: GET /a"
  /a/: "200 | a: GET /a/"
  /a/?q=1&r=%2F: "200 | a: GET /a/?q=1&r=%2F"
  /a//b%7e: "200 | a: GET /a//b%7e"
  http://HOST:8080/a?q: "200 | a: GET /a?q"
  /a?: "200 | a: GET /a?"
  //: "200 | a: GET //"
  /fit/https://example.org/a.jpg: "200 | a: GET /fit/https://example.org/a.jpg"
  /%7e%41%2f%2F%3a%25: "200 | a: GET /%7e%41%2f%2F%3a%25"
  /a%20b+c: "200 | a: GET /a%20b+c"
  /a;b=c/d: "200 | a: GET /a;b=c/d"
  /a/./b: "200 | a: GET /a/./b"
  /a/../b: "200 | a: GET /a/../b"
  /a/%2e%2e/b: "200 | a: GET /a/%2e%2e/b"
  /a/..%2Fb: "200 | a: GET /a/..%2Fb"
  /a/..;/b: "200 | a: GET /a/..;/b"
  /a\b: "200 | a: GET /a\\b"
  /.well-known/a: "200 | a: GET /.well-known/a"
  /müller: "200 | a: GET /müller"
  /find?q=müller: "200 | a: GET /find?q=müller"
  /{a}|[b]^"c": '200 | a: GET /{a}|[b]^"c"'
  /?a=100%&b=%zz&c=/../: "200 | a: GET /?a=100%&b=%zz&c=/../"
  /%E9: "200 | a: GET /%E9"
  /..: "400"
  /%2e%2e/a: "400"
  /a/..%2F..%2Fb: "400"
  /100%: "400"
  /%zz: "400"
  /a%00: "400"
  OPTIONS *: "400"
paths:
  /api: "200 | b: GET /api"
  /api/: "200 | b: GET /api/"
  /apiary: "200 | a: GET /apiary"
  /API: "200 | a: GET /API"
  //api//x: "200 | b: GET //api//x"
  /%61pi: "200 | b: GET /%61pi"
  /./api: "200 | b: GET /./api"
  /x/../api: "200 | b: GET /x/../api"
  /api/only: "200 | c: GET /api/only"
  /api/only/: "200 | b: GET /api/only/"
  /api/only?q: "200 | c: GET /api/only?q"
  /imgs: "200 | c: GET /imgs"
  /%40me: "200 | b: GET /%40me"
  /größe: "200 | b: GET /größe"
  /gr%c3%b6%C3%9Fe: "200 | b: GET /gr%c3%b6%C3%9Fe"
  /dir: 301 http://paths.test/dir/
  /dir?q=1: 301 http://paths.test/dir/?q=1
  /dir/: "200 | b: GET /dir/"
  /dirt: "200 | a: GET /dirt"
  /api%2Fx: "200 | b: GET /api%2Fx"
guarded:
  /admin: "401"
  "/admin | Authorization: Basic YW5uOnBhc3N3b3Jk": "200 | a: GET /admin"
  "//admin//x | Authorization: Basic YW5uOnBhc3N3b3Jk": "200 | a: GET //admin//x"
  /%61dmin: "401"
  /x/../admin: "401"
  /x//y: "200 | a: GET /x//y"
  /admin/../x: "200 | a: GET /admin/../x"
  /admin%2Fx: "401"
  /admin;a/x: "200 | a: GET /admin;a/x"
  /x/..;/admin: "200 | a: GET /x/..;/admin"
headers:
  /: "200 | a: GET / | >host: headers.test | >x-real-ip: 127.0.0.1 | >x-forwarded-for: 127.0.0.1 | >x-forwarded-host: headers.test | >x-forwarded-port: 80 | >x-forwarded-proto: http | >x-forwarded-scheme: http | >x-scheme: http"
  https://HOST/: "200 | a: GET / | >host: headers.test | >x-real-ip: 127.0.0.1 | >x-forwarded-for: 127.0.0.1 | >x-forwarded-host: headers.test | >x-forwarded-port: 443 | >x-forwarded-proto: https | >x-forwarded-scheme: https | >x-scheme: https"
  http://HOST:8080/: "200 | a: GET / | >host: headers.test:8080 | >x-real-ip: 127.0.0.1 | >x-forwarded-for: 127.0.0.1 | >x-forwarded-host: headers.test:8080 | >x-forwarded-port: 80 | >x-forwarded-proto: http | >x-forwarded-scheme: http | >x-scheme: http"
  "/ | X-Real-IP: forged | X-Forwarded-For: forged | X-Forwarded-Host: forged | X-Forwarded-Port: forged | X-Forwarded-Proto: forged | X-Forwarded-Scheme: forged | X-Scheme: forged | X-Original-Forwarded-For: forged | X-Original-Forwarded-Host: forged": "200 | a: GET / | >host: headers.test | >x-real-ip: 127.0.0.1 | >x-forwarded-for: 127.0.0.1 | >x-forwarded-host: headers.test | >x-forwarded-port: 80 | >x-forwarded-proto: http | >x-forwarded-scheme: http | >x-scheme: http | >x-original-forwarded-for: forged | >x-original-forwarded-host: forged"
other-headers:
  "/ | X_Real_IP: forged | X.Scheme: forged | Api_Key: forged | Proxy: forged | Keep-Alive: forged | Connection: forged | X-Request-ID: forged | X-Forwarded-Prefix: forged | X-Original-URI: forged": "200 | a: GET / | >x-request-id: forged | >x-forwarded-prefix: forged | >x-original-uri: forged"
  "/ | X-Request-ID: 1 | Forwarded: for=192.0.2.9": "200 | a: GET / | >forwarded: for=192.0.2.9 | >x-request-id: 1"
  "/ | X-Request-ID: 1 | Connection: X-Real-IP, Upgrade | Upgrade: tcp": "200 | a: GET / | >connection: upgrade | >x-request-id: 1 | >upgrade: tcp"
use-regex:
  /v1/a: "200 | b: GET /v1/a"
  /V12/B?q: "200 | b: GET /V12/B?q"
  /v1/a/: "200 | a: GET /v1/a/"
  //v1//a: "200 | b: GET //v1//a"
  /Docs/x: "200 | c: GET /Docs/x"
  /docsify: "200 | c: GET /docsify"
  /gr%C3%B6%C3%9Fe/x: "200 | b: GET /gr%C3%B6%C3%9Fe/x"
rewrite:
  /app: "200 | a: GET / | >x-forwarded-prefix: /app"
  /app/: "200 | a: GET / | >x-forwarded-prefix: /app/"
  /APP/x/?q=1&r=%2F: "200 | a: GET /x/?q=1&r=%2F | >x-forwarded-prefix: /app/"
  /apps: "404"
  /app/a%20b%3F%25: "200 | a: GET /a%20b%3F%25 | >x-forwarded-prefix: /app/"
  /app/a//b: "200 | a: GET /a/b | >x-forwarded-prefix: /app/"
  /app/%7e: "200 | a: GET /~ | >x-forwarded-prefix: /app/"
  /app/müller?q=ü: "200 | a: GET /m%C3%BCller?q=ü | >x-forwarded-prefix: /app/"
  /app/a%2Fb: "200 | a: GET /a/b | >x-forwarded-prefix: /app/"
  /app/a%2Bb: "200 | a: GET /a+b | >x-forwarded-prefix: /app/"
  "/app/x | X-Forwarded-Prefix: forged": "200 | a: GET /x | >x-forwarded-prefix: /app/"
rewrite-fixed:
  /: "200 | a: GET /index"
  /a/b/?q=1: "200 | a: GET /index?q=1"
rewrite-query:
  /: "200 | a: GET /index.php?page="
  /a/b: "200 | a: GET /index.php?page=a/b"
  /a?q=1: "200 | a: GET /index.php?page=a&q=1"
rewrite-no-query:
  /: "200 | a: GET /x"
  /a?q=1: "200 | a: GET /x"
rewrite-url:
  /: 302 https://new.test/
  /a/: 302 https://new.test/a/
  /a?q=1&r=%2F: 302 https://new.test/a?q=1&r=/
app-root:
  /: 302 http://app-root.test/app/
  /?q=1: 302 http://app-root.test/app/
  //: 302 http://app-root.test/app/
  /app/: "200 | a: GET /app/"
  http://HOST:8080/: 302 http://app-root.test:8080/app/
  https://HOST/: 302 https://app-root.test/app/
ssl-redirect:
  /: 308 https://ssl-redirect.test/
  /a: 308 https://ssl-redirect.test/a
  /a/: 308 https://ssl-redirect.test/a
  /a/?q=1&r=%2F: 308 https://ssl-redirect.test/a/?q=1&r=/
  /a//b%7e: 308 https://ssl-redirect.test/a//b%7e
  http://HOST:8080/a?q: 308 https://ssl-redirect.test/a?q
  POST /a: 308 https://ssl-redirect.test/a
  https://HOST/a: "200 | a: GET /a"
force-ssl-redirect:
  /: 308 https://force-ssl-redirect.test/
  /a: 308 https://force-ssl-redirect.test/a
  /a/: 308 https://force-ssl-redirect.test/a/
  /a/?q=1&r=%2F: 308 https://force-ssl-redirect.test/a/?q=1&r=/
  /a//b%7e: 308 https://force-ssl-redirect.test/a//b%7e
  http://HOST:8080/a?q: 308 https://force-ssl-redirect.test/a?q
  "/a | X-Forwarded-Proto: https": 308 https://force-ssl-redirect.test/a
permanent-redirect:
  /: 301 https://new.test/
  /a: 301 https://new.test/a
  /a/: 301 https://new.test/a/
  /a/?q=1&r=%2F: 301 https://new.test/a/?q=1&r=/
  /a//b%7e: 301 https://new.test/a//b%7e
  http://HOST:8080/a?q: 301 https://new.test/a?q
permanent-redirect-code:
  /a: 308 http://permanent-redirect-code.test/new?id=
  /a?aq=1&q=%26: 308 http://permanent-redirect-code.test/new?id=%26
temporal-redirect:
  /: 307 http://temporal-redirect.test/new/
  /a: 307 http://temporal-redirect.test/new/a
  /a/: 307 http://temporal-redirect.test/new/a/
  /a/?q=1&r=%2F: 307 http://temporal-redirect.test/new/a/?q=1&r=/
  /a//b%7e: 307 http://temporal-redirect.test/new/a/b~
  http://HOST:8080/a?q: 307 http://temporal-redirect.test/new/a?q
other-names:
  http://www.HOST/a?q=1: 308 http://other-names.test/a?q=1
  https://www.HOST/a//b: 308 https://other-names.test/a//b
  http://alias.test/a: "200 | a: GET /a"
  http://HOST./a: "200 | a: GET /a"
allowlist:
  /: "200 | a: GET /"
whitelist:
  /: "403"
  "/ | X-Forwarded-For: 10.0.0.1 | X-Real-IP: 10.0.0.1": "403"
denylist:
  /: "403"
basic:
  /: '401 | <www-authenticate: Basic realm="Staff only"'
  "/ | Authorization: Basic YW5uOnBhc3N3b3Jk": "200 | a: GET /"
  "/ | Authorization: Basic YW5uOndyb25n": '401 | <www-authenticate: Basic realm="Staff only"'
auth-url:
  /: "401 | auth: GET /check | ?host: auth.default.svc.cluster.local | ?x-original-url: http://auth-url.test/ | ?x-original-method: GET | ?x-auth-request-redirect: / | ?x-sent-from: nginx-ingress-controller"
  "/ | X-Token: forbidden": "403 | auth: GET /check | ?host: auth.default.svc.cluster.local | ?x-original-url: http://auth-url.test/ | ?x-original-method: GET | ?x-auth-request-redirect: / | ?x-sent-from: nginx-ingress-controller"
  "/ | X-Token: broken": "500 | auth: GET /check | ?host: auth.default.svc.cluster.local | ?x-original-url: http://auth-url.test/ | ?x-original-method: GET | ?x-auth-request-redirect: / | ?x-sent-from: nginx-ingress-controller"
  "POST http://HOST:8080/a//b?q=%2F | X-Token: good | X-User: eve | X-Groups: root | Body: 1": "200 | auth: GET /check | a: POST /a//b?q=%2F | ?host: auth.default.svc.cluster.local | ?x-original-url: http://auth-url.test:8080/a//b?q=%2F | ?x-original-method: POST | ?x-auth-request-redirect: /a//b?q=%2F | ?x-sent-from: nginx-ingress-controller | >x-user: ann"
auth-details:
  "/ | X-Other: forged": "401 | auth: POST /check?m=GET&c=&h=auth-details.test&n=default | ?x-auth-request-redirect: https://back.test/ | ?x-forwarded-uri: / | ?x-site: the auth-details.test of a | ?x-scheme: http"
  "PUT /a?q | Cookie: c=1 | X-Given: 2 | X-Token: good": "200 | auth: POST /check?m=PUT&c=1&h=auth-details.test&n=default | a: PUT /a?q | ?x-auth-request-redirect: https://back.test/ | ?x-forwarded-uri: /a?q | ?x-site: the auth-details.test of a | ?x-other: 2 | ?x-scheme: http"
auth-signin:
  /: "302 https://sso.test/start?rd=http://auth-signin.test/ | auth: GET /check"
  http://HOST:8080/a/?q=1&r=%2F: "302 https://sso.test/start?rd=http://auth-signin.test:8080/a/%3Fq%3D1%26r%3D%252F | auth: GET /check"
  "/ | X-Token: forbidden": "403 | auth: GET /check"
auth-signin-variables:
  /: "302 https://auth-signin-variables.test/start?rm=GET&next=/ | auth: GET /check"
  POST /a?q=1&r=%2F: "302 https://auth-signin-variables.test/start?rm=POST&next=/a%3Fq%3D1%26r%3D%252F | auth: GET /check"
satisfy-source:
  "/ | X-User: eve": "200 | a: GET /"
satisfy-any:
  /: "401 | auth: GET /check"
  "/ | Authorization: Basic YW5uOnBhc3N3b3Jk": "200 | a: GET /"
  "/ | X-Token: good": "200 | auth: GET /check | a: GET /"
satisfy-all:
  "/ | Authorization: Basic YW5uOnBhc3N3b3Jk": "401 | auth: GET /check"
  "/ | Authorization: Basic YW5uOnBhc3N3b3Jk | X-Token: good": "200 | auth: GET /check | a: GET /"
cors-default:
  "/ | Origin: https://a.test": "200 | a: GET / | <access-control-allow-origin: *"
  "/ | Origin: null": "200 | a: GET / | <access-control-allow-origin: *"
  "OPTIONS / | Origin: https://a.test": "204 | <access-control-allow-origin: *"
cors-origins:
  "/ | Origin: https://a.test": "200 | a: GET / | <access-control-allow-origin: https://a.test | <access-control-allow-credentials: true"
  "/ | Origin: http://a.test": "200 | a: GET /"
  "/ | Origin: https://a.test:444": "200 | a: GET /"
  "/ | Origin: https://bare.test": "200 | a: GET /"
  "/ | Origin: null": "200 | a: GET / | <access-control-allow-origin: null | <access-control-allow-credentials: true"
  "/ | Origin: https://x.b.test:8443": "200 | a: GET / | <access-control-allow-origin: https://x.b.test:8443 | <access-control-allow-credentials: true"
  "/ | Origin: https://x.y.b.test:8443": "200 | a: GET /"
  "/ | Origin: https://b.test:8443": "200 | a: GET /"
  "/ | Origin: app://c": "200 | a: GET / | <access-control-allow-origin: app://c | <access-control-allow-credentials: true"
cors-preflight:
  "OPTIONS / | Origin: https://a.test | Access-Control-Request-Method: PUT": "204 | <access-control-allow-origin: https://a.test | <access-control-allow-methods: PUT, GET | <access-control-allow-headers: X-A, X_B | <access-control-expose-headers: *, X-C | <access-control-max-age: -1"
features-off:
  "/ | Origin: https://bare.test": "200 | a: GET /"
limit-rpm:
  /1: "200 | a: GET /1"
  /2: "200 | a: GET /2"
  /3: "200 | a: GET /3"
  /4: "503"
body-size:
  "POST / | Body: 1234": "200 | a: POST /"
  "POST / | Body: 12345": "413"
upstream-vhost:
  http://HOST:8080/: "200 | a: GET / | >host: a.default:80 | >x-forwarded-host: upstream-vhost.test:8080 | <x-frame-options: DENY"
upstream-vhost-host:
  http://HOST:8080/: "200 | a: GET / | >host: inner.upstream-vhost-host.test"
proxy-redirect:
  "/ | X-Answer: Location: http://inner:8080/a/?q=1": "200 https://proxy-redirect.test/app/a/?q=1 | a: GET /"
  "/ | X-Answer: Location: http://inner:8081/a": "200 http://inner:8081/a | a: GET /"
  "/ | X-Answer: Refresh: 5; url=http://inner:8080/a": "200 | a: GET / | <refresh: 5; url=https://proxy-redirect.test/app/a"
proxy-cookie:
  "/ | X-Answer: Set-Cookie: path=/a/; Domain=INNER; Path=/a/x; Secure": "200 | a: GET / | <set-cookie: path=/a/; Domain=outer.test; Path=/b/x; Secure"
  "/ | X-Answer: Set-Cookie: c=1; domain=x.inner; path=/x/a/": "200 | a: GET / | <set-cookie: c=1; domain=x.inner; path=/x/a/"
https:
  /: "200 | a by TLS: GET /"
auto-http:
  /: "200 | a: GET /"
  https://HOST/: "200 | a by TLS: GET /"
other-protocol:
  /: "200 | a: GET /"
