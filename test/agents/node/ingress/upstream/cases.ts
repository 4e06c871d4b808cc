/** Ingresses and requests whose answers are recorded from nginx, and replayed against HAProxy. */

export type Shape = {
  /** Without their prefix. */
  readonly annotations?: Readonly<Record<string, string>>;
  /** `[=|~]/path service`, for Exact and ImplementationSpecific. Default `/ a`. */
  readonly paths?: readonly string[];
};

export type Case = Shape & {
  /** A second Ingress of the host. */
  readonly beside?: Shape;
  readonly hasTls?: boolean;
  /** `[METHOD ][scheme://host]target[ | Name: value]...`; `Body` is the body, and the backend answers with the header in `X-Answer`. */
  readonly requests: readonly string[];
  /** Headers to compare: `>` of the backend's request, `?` of the auth service's, `<` of the answer. */
  readonly shows?: readonly string[];
};

export const RECORDING = new URL('./answers.yaml', import.meta.url);
/** The Secret `users`: ann's password is `password`. */
export const PASSWORD_FILE = 'ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n';
export const CONFIG_MAPS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  response: { 'X-Frame-Options': 'DENY' },
  auth: {
    'X-Forwarded-Uri': '$request_uri',
    'X-Site': 'the $host of $service_name',
    'X-Other': '$http_x_given',
  },
};

const ANN = `Authorization: Basic ${btoa('ann:password')}`;
const BASIC = { 'auth-type': 'basic', 'auth-secret': 'users' };
const AUTH = { 'auth-url': 'http://auth.default.svc.cluster.local/check' };
const CORS = ['<access-control-allow-origin', '<access-control-allow-credentials'];
const PREFLIGHT = 'Access-Control-Request-Method: PUT';
const TARGETS = ['/', '/a', '/a/', '/a/?q=1&r=%2F', '/a//b%7e', 'http://HOST:8080/a?q'];
const OWN_HEADERS = [
  ...['X-Real-IP', 'X-Forwarded-For', 'X-Forwarded-Host', 'X-Forwarded-Port', 'X-Forwarded-Proto'],
  ...['X-Forwarded-Scheme', 'X-Scheme', 'X-Original-Forwarded-For', 'X-Original-Forwarded-Host'],
];
const OTHER_HEADERS = [
  ...['X_Real_IP', 'X.Scheme', 'Api_Key', 'Proxy', 'Keep-Alive', 'Connection', 'Forwarded'],
  ...['X-Request-ID', 'X-Forwarded-Prefix', 'X-Original-URI'],
];

const forged = (names: string[]) => names.map((name) => ` | ${name}: forged`).join('');
const atBackend = (names: string[]) => names.map((name) => `>${name.toLowerCase()}`);
const fromOrigins = (...origins: string[]) => origins.map((origin) => `/ | Origin: ${origin}`);

/** By the first label of their host, `<name>.test`, for which a request may write `HOST`. */
export const CASES: Readonly<Record<string, Case>> = {
  targets: {
    requests: [
      ...TARGETS,
      ...[
        '/a?',
        '//',
        '/fit/https://example.org/a.jpg',
        '/%7e%41%2f%2F%3a%25',
        '/a%20b+c',
        '/a;b=c/d',
      ],
      ...['/a/./b', '/a/../b', '/a/%2e%2e/b', '/a/..%2Fb', '/a/..;/b', '/a\\b', '/.well-known/a'],
      ...['/müller', '/find?q=müller', '/{a}|[b]^"c"', '/?a=100%&b=%zz&c=/../', '/%E9'],
      ...['/..', '/%2e%2e/a', '/a/..%2F..%2Fb', '/100%', '/%zz', '/a%00', 'OPTIONS *'],
    ],
  },
  paths: {
    paths: ['/ a', '/api b', '=/api/only c', '~/img c', '~/dir/ b', '/@me b', '/größe b'],
    requests: [
      ...['/api', '/api/', '/apiary', '/API', '//api//x', '/%61pi', '/./api', '/x/../api'],
      ...[
        '/api/only',
        '/api/only/',
        '/api/only?q',
        '/imgs',
        '/%40me',
        '/größe',
        '/gr%c3%b6%C3%9Fe',
      ],
      ...['/dir', '/dir?q=1', '/dir/', '/dirt', '/api%2Fx'],
    ],
  },
  guarded: {
    beside: { annotations: BASIC, paths: ['/admin a'] },
    requests: [
      ...['/admin', `/admin | ${ANN}`, `//admin//x | ${ANN}`, '/%61dmin', '/x/../admin', '/x//y'],
      ...['/admin/../x', '/admin%2Fx', '/admin;a/x', '/x/..;/admin'],
    ],
  },
  headers: {
    hasTls: true,
    annotations: { 'ssl-redirect': 'false' },
    shows: atBackend(['Host', ...OWN_HEADERS]),
    requests: ['/', 'https://HOST/', 'http://HOST:8080/', `/${forged(OWN_HEADERS)}`],
  },
  'other-headers': {
    shows: atBackend([...OTHER_HEADERS, 'Upgrade']),
    requests: [
      `/${forged(OTHER_HEADERS.filter((name) => name !== 'Forwarded'))}`,
      '/ | X-Request-ID: 1 | Forwarded: for=192.0.2.9',
      '/ | X-Request-ID: 1 | Connection: X-Real-IP, Upgrade | Upgrade: tcp',
    ],
  },
  'use-regex': {
    annotations: { 'use-regex': 'true' },
    paths: ['~/v[0-9]+/(a|b)$ b', '~/größe/.+ b'],
    beside: { paths: ['/ a', '/docs c'] },
    requests: [
      '/v1/a',
      '/V12/B?q',
      '/v1/a/',
      '//v1//a',
      '/Docs/x',
      '/docsify',
      '/gr%C3%B6%C3%9Fe/x',
    ],
  },
  rewrite: {
    annotations: { 'rewrite-target': '/$2', 'x-forwarded-prefix': '/app$1' },
    paths: ['~/app(/|$)(.*) a'],
    shows: ['>x-forwarded-prefix'],
    requests: [
      ...[
        '/app',
        '/app/',
        '/APP/x/?q=1&r=%2F',
        '/apps',
        '/app/a%20b%3F%25',
        '/app/a//b',
        '/app/%7e',
      ],
      ...['/app/müller?q=ü', '/app/a%2Fb', '/app/a%2Bb', '/app/x | X-Forwarded-Prefix: forged'],
    ],
  },
  'rewrite-fixed': { annotations: { 'rewrite-target': '/index' }, requests: ['/', '/a/b/?q=1'] },
  'rewrite-query': {
    annotations: { 'rewrite-target': '/index.php?page=$1' },
    paths: ['~/(.*) a'],
    requests: ['/', '/a/b', '/a?q=1'],
  },
  'rewrite-no-query': { annotations: { 'rewrite-target': '/x?' }, requests: ['/', '/a?q=1'] },
  'rewrite-url': {
    annotations: { 'rewrite-target': 'https://new.test/$1' },
    paths: ['~/(.*) a'],
    requests: ['/', '/a/', '/a?q=1&r=%2F'],
  },
  'app-root': {
    annotations: { 'app-root': '/app/' },
    requests: ['/', '/?q=1', '//', '/app/', 'http://HOST:8080/', 'https://HOST/'],
  },
  'ssl-redirect': { hasTls: true, requests: [...TARGETS, 'POST /a', 'https://HOST/a'] },
  'force-ssl-redirect': {
    annotations: { 'force-ssl-redirect': 'true', 'preserve-trailing-slash': 'true' },
    requests: [...TARGETS, '/a | X-Forwarded-Proto: https'],
  },
  'permanent-redirect': {
    annotations: { 'permanent-redirect': 'https://new.test$request_uri' },
    requests: TARGETS,
  },
  'permanent-redirect-code': {
    annotations: { 'permanent-redirect': '/new?id=$arg_q', 'permanent-redirect-code': '308' },
    requests: ['/a', '/a?aq=1&q=%26'],
  },
  'temporal-redirect': {
    annotations: {
      'temporal-redirect': '$scheme://$host:$server_port/new$uri$is_args$args',
      'temporal-redirect-code': '307',
    },
    requests: TARGETS,
  },
  'other-names': {
    annotations: { 'from-to-www-redirect': 'true', 'server-alias': 'alias.test' },
    requests: [
      'http://www.HOST/a?q=1',
      'https://www.HOST/a//b',
      'http://alias.test/a',
      'http://HOST./a',
    ],
  },
  allowlist: {
    annotations: { 'allowlist-source-range': '10.0.0.0/8, 127.0.0.1' },
    requests: ['/'],
  },
  whitelist: {
    annotations: { 'whitelist-source-range': '10.0.0.0/8' },
    requests: ['/', '/ | X-Forwarded-For: 10.0.0.1 | X-Real-IP: 10.0.0.1'],
  },
  denylist: { annotations: { 'denylist-source-range': '127.0.0.0/8' }, requests: ['/'] },
  basic: {
    annotations: { ...BASIC, 'auth-realm': 'Staff only' },
    shows: ['>authorization', '<www-authenticate'],
    requests: ['/', `/ | ${ANN}`, `/ | Authorization: Basic ${btoa('ann:wrong')}`],
  },
  'auth-url': {
    annotations: { ...AUTH, 'auth-response-headers': 'X-User, X-Groups' },
    shows: [
      ...['?host', '?x-original-url', '?x-original-method', '?x-auth-request-redirect'],
      ...['?x-sent-from', '>x-user', '>x-groups'],
    ],
    requests: [
      ...['/', '/ | X-Token: forbidden', '/ | X-Token: broken'],
      'POST http://HOST:8080/a//b?q=%2F | X-Token: good | X-User: eve | X-Groups: root | Body: 1',
    ],
  },
  'auth-details': {
    annotations: {
      'auth-url': `${AUTH['auth-url']}?m=$request_method&c=$cookie_c&h=$http_host&n=$namespace`,
      'auth-method': 'POST',
      'auth-request-redirect': 'https://back.test/',
      'auth-proxy-set-headers': 'auth',
    },
    shows: ['?x-auth-request-redirect', '?x-forwarded-uri', '?x-site', '?x-other', '?x-scheme'],
    requests: ['/ | X-Other: forged', 'PUT /a?q | Cookie: c=1 | X-Given: 2 | X-Token: good'],
  },
  'auth-signin': {
    annotations: { ...AUTH, 'auth-signin': 'https://sso.test/start' },
    requests: ['/', 'http://HOST:8080/a/?q=1&r=%2F', '/ | X-Token: forbidden'],
  },
  'auth-signin-variables': {
    annotations: {
      ...AUTH,
      'auth-signin': 'https://$host/start?rm=$request_method&next=$escaped_request_uri',
      'auth-signin-redirect-param': 'next',
    },
    requests: ['/', 'POST /a?q=1&r=%2F'],
  },
  'satisfy-source': {
    annotations: {
      ...AUTH,
      'auth-response-headers': 'X-User',
      'allowlist-source-range': '127.0.0.1',
      satisfy: 'any',
    },
    shows: ['>x-user'],
    requests: ['/ | X-User: eve'],
  },
  'satisfy-any': {
    annotations: { ...AUTH, ...BASIC, 'allowlist-source-range': '10.0.0.0/8', satisfy: 'any' },
    requests: ['/', `/ | ${ANN}`, '/ | X-Token: good'],
  },
  'satisfy-all': {
    annotations: { ...AUTH, ...BASIC, satisfy: 'all' },
    requests: [`/ | ${ANN}`, `/ | ${ANN} | X-Token: good`],
  },
  'cors-default': {
    annotations: { 'enable-cors': 'true' },
    shows: ['<access-control-allow-origin'],
    requests: [...fromOrigins('https://a.test', 'null'), 'OPTIONS / | Origin: https://a.test'],
  },
  'cors-origins': {
    annotations: {
      'enable-cors': 'true',
      'cors-allow-origin': 'https://a.test, bare.test,https://*.b.test:8443, null, app://c',
    },
    shows: CORS,
    requests: fromOrigins(
      ...['https://a.test', 'http://a.test', 'https://a.test:444', 'https://bare.test', 'null'],
      ...['https://x.b.test:8443', 'https://x.y.b.test:8443', 'https://b.test:8443', 'app://c'],
    ),
  },
  'cors-preflight': {
    annotations: {
      ...BASIC,
      'enable-cors': 'true',
      'cors-allow-origin': 'https://a.test',
      'cors-allow-methods': 'PUT, GET',
      'cors-allow-headers': 'X-A, X_B',
      'cors-expose-headers': '*, X-C',
      'cors-allow-credentials': 'false',
      'cors-max-age': '-1',
    },
    shows: [
      ...CORS,
      ...['allow-methods', 'allow-headers', 'expose-headers', 'max-age'].map(
        (name) => `<access-control-${name}`,
      ),
    ],
    requests: [`OPTIONS / | Origin: https://a.test | ${PREFLIGHT}`],
  },
  'features-off': {
    annotations: {
      'cors-allow-origin': 'bare.test',
      'auth-method': 'CONNECT',
      'auth-signin': 'https://sso.test/$geoip_city',
      'enable-owasp-core-rules': 'true',
      'proxy-ssl-name': '$host',
    },
    shows: CORS,
    requests: fromOrigins('https://bare.test'),
  },
  'limit-rpm': {
    annotations: { 'limit-rpm': '1', 'limit-burst-multiplier': '2' },
    requests: ['/1', '/2', '/3', '/4'],
  },
  'body-size': {
    annotations: { 'proxy-body-size': '4' },
    requests: ['POST / | Body: 1234', 'POST / | Body: 12345'],
  },
  'upstream-vhost': {
    annotations: {
      'upstream-vhost': '$service_name.$namespace:$service_port',
      'custom-headers': 'response',
    },
    shows: ['>host', '>x-forwarded-host', '<x-frame-options'],
    requests: ['http://HOST:8080/'],
  },
  'upstream-vhost-host': {
    annotations: { 'upstream-vhost': 'inner.$host' },
    shows: ['>host'],
    requests: ['http://HOST:8080/'],
  },
  'proxy-redirect': {
    annotations: {
      'proxy-redirect-from': 'http://inner:8080/',
      'proxy-redirect-to': 'https://$host/app/',
    },
    shows: ['<refresh'],
    requests: [
      '/ | X-Answer: Location: http://inner:8080/a/?q=1',
      '/ | X-Answer: Location: http://inner:8081/a',
      '/ | X-Answer: Refresh: 5; url=http://inner:8080/a',
    ],
  },
  'proxy-cookie': {
    annotations: { 'proxy-cookie-domain': 'inner outer.test', 'proxy-cookie-path': '/a/ /b/' },
    shows: ['<set-cookie'],
    requests: [
      '/ | X-Answer: Set-Cookie: path=/a/; Domain=INNER; Path=/a/x; Secure',
      '/ | X-Answer: Set-Cookie: c=1; domain=x.inner; path=/x/a/',
    ],
  },
  https: { annotations: { 'backend-protocol': 'https' }, requests: ['/'] },
  'auto-http': {
    annotations: { 'backend-protocol': 'AUTO_HTTP' },
    requests: ['/', 'https://HOST/'],
  },
  'other-protocol': { annotations: { 'backend-protocol': 'ws' }, requests: ['/'] },
};

/** The Ingresses of a case, the older first. */
export const shapesOf = (one: Case): Shape[] => (one.beside ? [one, one.beside] : [one]);
