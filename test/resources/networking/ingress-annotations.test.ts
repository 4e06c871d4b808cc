import { readFile } from 'node:fs/promises';
import t from 'tap';
import {
  ANNOTATION_PREFIX,
  ANNOTATIONS,
  RENAMED,
  readAnnotations,
} from '../../../src/resources/networking/ingress-annotations.ts';

const read = (name: string, text: string) => readAnnotations({ [ANNOTATION_PREFIX + name]: text });

t.test("ingress annotations: the users' page lists exactly those of the table", async (t) => {
  const page = await readFile(
    new URL('../../../docs/reference/ingress-annotations.md', import.meta.url),
    'utf8',
  );
  const firstCells = page.match(/^\|[^|]+/gm)?.join() ?? '';
  const listed = [...firstCells.matchAll(/`([^`]+)`/g)].map(([, name]) => name);
  t.same(listed.sort(), [...Object.keys(ANNOTATIONS), ...RENAMED.keys()].sort());
});

t.test('ingress annotations: values are read as ingress-nginx spells them', async (t) => {
  const cases: [string, string, unknown][] = [
    ['ssl-redirect', 'False', false],
    ['proxy-body-size', '8M', 8 * 2 ** 20],
    ['proxy-read-timeout', '120s', 120],
    ['proxy-read-timeout', '99999999', 24 * 86_400],
    ['backend-protocol', 'grpc', 'GRPC'],
    [
      'denylist-source-range',
      '10.1.2.3/8,\n 192.0.2.1, FD00::1\n',
      ['10.0.0.0/8', '192.0.2.1/32', 'fd00::1/128'],
    ],
    ['rewrite-target', '/v1/$2$10', ['/v1/', { group: 2 }, { group: 1 }, '0']],
    ['permanent-redirect', 'https://a.test$request_uri', ['https://a.test', { variable: 'uri' }]],
    ['auth-url', 'http://a.b.svc:81', { isTls: false, host: 'a.b.svc', port: 81, uri: ['/'] }],
    ['auth-secret', 'team/users', { namespace: 'team', name: 'users' }],
    ['auth-url', ' ', undefined],
  ];
  for (const [name, text, value] of cases)
    t.strictSame(
      read(name, text),
      { settings: value === undefined ? {} : { [name]: value }, findings: [] },
      name,
    );
});

t.test(
  'ingress annotations: a fault is named, and closes only what it was to protect',
  async (t) => {
    const cases: [string, string, string, string?][] = [
      ['proxy-body-size', '8mb', 'InvalidAnnotation'],
      ['permanent-redirect', 'https://a.test/$geoip_city', 'InvalidAnnotation'],
      ['permanent-redirect', '/$constructor', 'InvalidAnnotation'],
      ['x-forwarded-prefix', '/a\r\nb: c', 'InvalidAnnotation'],
      ['app-root', '/', 'InvalidAnnotation'],
      ['auth-realm', 'a\0b', 'InvalidAnnotation'],
      ['whitelist-source-range', '10.0.0.0/8, office', 'InvalidAnnotation', 'ingress'],
      ['whitelist-source-range', ',', 'InvalidAnnotation', 'ingress'],
      ['auth-type', 'digest', 'InvalidAnnotation', 'ingress'],
      ['backend-protocol', 'FCGI', 'InvalidAnnotation', 'ingress'],
      ['whitelist-source-ranges', '10.0.0.0/8', 'UnsupportedAnnotation', 'ingress'],
      ['enable-modsecurity', 'true', 'UnsupportedAnnotation', 'ingress'],
      ['enable-modsecurity', 'false', 'UnsupportedAnnotation'],
      ['auth-cache-key', '$remote_user', 'UnsupportedAnnotation'],
      ['auth-tls-secret', 'a/b/c', 'InvalidAnnotation', 'host'],
      ['auth-tls-error-page', '/sorry', 'UnsupportedAnnotation'],
      ['constructor', 'x', 'UnsupportedAnnotation'],
      ['proxy-buffer-size', '128k', 'UnsupportedAnnotation'],
      ['proxy-next-upstream', 'error http_429', 'UnsupportedAnnotation'],
      ['configuration-snippet', 'deny all;', 'Snippet', 'ingress'],
      ['server-snippet', 'deny all;', 'Snippet', 'host'],
    ];
    for (const [name, text, reason, closes] of cases) {
      const found = read(name, text).findings.map((one) => [one.key, one.reason, one.closes]);
      t.strictSame(
        found,
        [[ANNOTATION_PREFIX + name, reason, closes]],
        `${name}: ${JSON.stringify(text)}`,
      );
    }
  },
);

t.test(
  'ingress annotations: the current prefix and name win, and other prefixes are not read',
  async (t) => {
    const reading = readAnnotations({
      [`${ANNOTATION_PREFIX}limit-rps`]: '1',
      'ingress.kubernetes.io/limit-rps': '2',
      'ingress.kubernetes.io/limit-rpm': '3',
      [`${ANNOTATION_PREFIX}allowlist-source-range`]: '10.0.0.0/8',
      [`${ANNOTATION_PREFIX}whitelist-source-range`]: '0.0.0.0/0',
      'example.com/limit-connections': '4',
    });
    const settings = { 'limit-rps': 1, 'limit-rpm': 3, 'allowlist-source-range': ['10.0.0.0/8'] };
    t.same(reading.settings, settings);
    t.match(
      reading.findings.map(({ message }) => message),
      [
        /whitelist-source-range: .*allowlist-source-range has another value; it is ignored$/,
        /^ingress.kubernetes.io.limit-rps: .* has another value; it is ignored$/,
        /^ingress.kubernetes.io.limit-rpm: it applies here, but ingress-nginx ignores this prefix/,
      ],
    );
  },
);

t.test('ingress annotations: a misspelled name gets the right one', async (t) => {
  t.match(read('ssl-redirekt', 'true').findings[0]?.message, '(did you mean ssl-redirect?)');
});

t.test('ingress annotations: a guard under the old prefix applies or closes', async (t) => {
  const old = (name: string, text: string) =>
    readAnnotations({ [`ingress.kubernetes.io/${name}`]: text });
  t.same(old('whitelist-source-range', '10.0.0.0/8').settings, {
    'allowlist-source-range': ['10.0.0.0/8'],
  });
  for (const name of ['whitelist-source-range', 'auth-type', 'oauth', 'waf', 'allowed-hosts'])
    t.equal(old(name, 'other').findings[0]?.closes, 'ingress', name);
});

t.test(
  'ingress annotations: a faulty detail closes nothing while its feature is off',
  async (t) => {
    const cases: [name: string, text: string, feature: string, on: string, off?: string][] = [
      ['cors-allow-origin', 'a\0b', 'enable-cors', 'true', 'false'],
      ['auth-method', 'FETCH', 'auth-url', 'http://a.b.svc'],
      ['auth-response-headers', 'a:b', 'auth-url', 'http://a.b.svc'],
      ['auth-secret-type', 'file', 'auth-type', 'basic'],
      ['auth-tls-verify-depth', 'deep', 'auth-tls-secret', 'a/b'],
      ['enable-owasp-core-rules', 'true', 'enable-modsecurity', 'true', 'false'],
      ['proxy-ssl-verify', 'yes', 'backend-protocol', 'HTTPS', 'HTTP'],
      ['proxy-ssl-name', '$host', 'proxy-ssl-verify', 'on', 'off'],
      ['backend-protocol', 'h2c', 'proxy-ssl-verify', 'on', 'off'],
    ];
    for (const [name, text, feature, on, off = ''] of cases) {
      const key = ANNOTATION_PREFIX + name;
      const closesWith = (value: string) =>
        readAnnotations({ [key]: text, [ANNOTATION_PREFIX + feature]: value })
          .findings.filter((finding) => finding.key === key)
          .map(({ closes }) => closes !== undefined);
      t.strictSame([closesWith(on), closesWith(off)], [[true], [false]], name);
    }
  },
);
