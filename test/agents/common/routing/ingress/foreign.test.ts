import t from 'tap';
import { ingress, ingressClass, item, translate } from './world.ts';

const TRAEFIK = 'traefik.ingress.kubernetes.io/';

const annotated = (annotations: Record<string, string>) =>
  translate(ingress('web', ['x.test/ a'], annotations), ingress('other', ['x.test/other b']));

t.test("foreign: another controller's restriction closes the Ingress", async (t) => {
  for (const [key, value, advice] of [
    [`${TRAEFIK}router.middlewares`, 'default-auth@kubernetescrd', 'auth-url'],
    [`${TRAEFIK}router.middlewares`, 'chain@file', 'auth-type, auth-url'],
    [`${TRAEFIK}router.entrypoints`, 'websecure,vpn', 'allowlist-source-range'],
    [`${TRAEFIK}whitelist-source-range`, '10.0.0.0/8', 'allowlist-source-range'],
    [`${TRAEFIK}rule-type`, 'PathPrefixStrip', 'rewrite-target'],
    ['haproxy.org/deny-list', '10.0.0.0/8', 'denylist-source-range'],
    ['haproxy.com/auth-type', 'basic-auth', 'auth-secret'],
    ['haproxy.org/backend-config-snippet', 'http-request deny', 'auth-url'],
    ['haproxy-ingress.github.io/oauth', 'oauth2_proxy', 'auth-url'],
    ['haproxy-ingress.github.io/waf', 'modsecurity', 'auth-url'],
    ['haproxy.router.openshift.io/ip_whitelist', '10.0.0.1', 'allowlist-source-range'],
    ['nginx.org/basic-auth-secret', 'users', 'auth-secret'],
    ['nginx.org/location-snippets', 'deny all;', 'auth-url'],
    ['nginx.com/jwt-key', 'key', 'auth-url'],
    ['appprotect.f5.com/app-protect-enable', 'True', 'auth-url'],
    ['konghq.com/plugins', 'key-auth', 'auth-url'],
    ['konghq.com/path', '/public', 'rewrite-target'],
    ['konghq.com/tls-verify', 'true', 'proxy-ssl-verify'],
    ['ingress.pomerium.io/tls_custom_ca_secret', 'ca', 'proxy-ssl-verify'],
    ['k8s.apisix.apache.org/blocklist-source-range', '10.0.0.1', 'denylist-source-range'],
    ['ingress.pomerium.io/allowed_domains', '[example.com]', 'auth-url'],
    ['alb.ingress.kubernetes.io/scheme', 'internal', 'allowlist-source-range'],
    ['ngnix.ingress.kubernetes.io/auth-url', 'http://a.b.svc', 'nginx.ingress.kubernetes.io/'],
  ] as const) {
    const { answer, warnings } = annotated({ [key]: value });
    t.same([answer('x.test/'), answer('x.test/other')], ['503', 'b'], key);
    t.match(warnings, [new RegExp(`^web UnsupportedAnnotation: ${key}: .*${advice}.*503`)]);
  }
});

t.test('foreign: a restriction of the whole host closes its other Ingresses too', async (t) => {
  for (const annotations of [
    { [`${TRAEFIK}router.tls.options`]: 'default-mtls@kubernetescrd' },
    { 'haproxy-ingress.github.io/auth-tls-secret': 'ca' },
    { 'nginx.org/mergeable-ingress-type': 'master', 'nginx.org/basic-auth-secret': 'users' },
  ])
    t.equal(annotated(annotations).answer('https://x.test/other'), '503');
});

t.test('foreign: other annotations are ignored with a warning', async (t) => {
  for (const [key, value] of [
    [`${TRAEFIK}router.entrypoints`, 'web, websecure'],
    [`${TRAEFIK}router.priority`, '10'],
    [`${TRAEFIK}router.tls.certresolver`, 'le'],
    [`${TRAEFIK}rule-type`, 'PathPrefix'],
    ['haproxy.org/cors-allow-methods', 'GET'],
    ['haproxy.org/rate-limit-whitelist', '10.0.0.0/8'],
    ['haproxy.org/allow-list', '0.0.0.0/0, ::/0'],
    ['ingress.pomerium.io/host_rewrite', 'a.test'],
    ['k8s.apisix.apache.org/enable-response-rewrite', 'true'],
    ['nginx.org/client-max-body-size', '8m'],
    ['appprotect.f5.com/app-protect-enable', 'False'],
    ['alb.ingress.kubernetes.io/scheme', 'internet-facing'],
    ['alb.ingress.kubernetes.io/auth-type', 'none'],
    ['kubernetes.io/ingress.allow-http', 'true'],
  ] as const) {
    const { answer, warnings } = annotated({ [key]: value });
    t.equal(answer('x.test/'), 'a', key);
    t.match(warnings, [new RegExp(`${key}: meant for .*it is ignored$`)]);
  }
  const others = { 'cert-manager.io/issuer': 'a', 'kubernetes.io/ingress.class': 'skein' };
  t.same(annotated({ ...others, 'ssl-redirect': 'false', 'konghq.com/plugins': '' }).warnings, []);
});

const MIDDLEWARES = `${TRAEFIK}router.middlewares`;
const LAN = { 'whitelist-source-range': '10.0.0.0/8' };
const LOGIN = { 'auth-url': 'http://b.default.svc/auth' };

t.test('foreign: beside its replacement a restriction closes nothing', async (t) => {
  for (const [key, value, own] of [
    ['haproxy.org/allow-list', '10.0.0.0/8', LAN],
    ['alb.ingress.kubernetes.io/scheme', 'internal', LAN],
    [`${TRAEFIK}router.entrypoints`, 'vpn', LAN],
    ['haproxy-ingress.github.io/auth-url', 'http://b/auth', LOGIN],
    ['konghq.com/plugins', 'oidc', LOGIN],
    [MIDDLEWARES, 'default-authelia@kubernetescrd, lan-allowlist@file', { ...LAN, ...LOGIN }],
    [MIDDLEWARES, 'default-redirect-https@kubernetescrd', { 'ssl-redirect': 'true' }],
    [MIDDLEWARES, 'default-strip-prefix@kubernetescrd', { 'rewrite-target': '/' }],
  ] as const) {
    const { answer, warnings } = annotated({ [key]: value, ...own });
    t.not(answer('https://x.test/'), '503', `${key}: ${value}`);
    t.match(warnings, [/ replaces it\); it is ignored$/]);
  }
});

t.test('foreign: an annotation that does less replaces no restriction', async (t) => {
  for (const [key, value, own] of [
    ['haproxy.org/allow-list', '10.0.0.0/8', { 'whitelist-source-range': '0.0.0.0/0' }],
    ['haproxy.org/server-ca', 'ca', { 'proxy-ssl-verify': 'off' }],
    ['haproxy-ingress.github.io/auth-url', 'http://b/auth', LAN],
    [MIDDLEWARES, 'lan-allowlist@file,default-auth@kubernetescrd', LAN],
    [MIDDLEWARES, 'auth-allowlist@kubernetescrd', LOGIN],
    [MIDDLEWARES, 'auth-redirect@file', { 'ssl-redirect': 'true' }],
    [MIDDLEWARES, 'chain@file', { ...LAN, ...LOGIN }],
  ] as const)
    t.equal(annotated({ [key]: value, ...own }).answer('https://x.test/'), '503', value);
});

t.test('foreign: an Ingress that switches the redirect off is served over HTTP', async (t) => {
  const { answer } = annotated({ [`${TRAEFIK}router.tls`]: 'true', 'ssl-redirect': 'false' });
  t.equal(answer('x.test/'), 'a');
});

t.test('foreign: an Ingress for HTTPS only is not served over HTTP', async (t) => {
  for (const annotations of [
    { [`${TRAEFIK}router.entrypoints`]: 'websecure' },
    { [`${TRAEFIK}router.tls`]: 'true' },
    { 'kubernetes.io/ingress.allow-http': 'false' },
  ]) {
    const { answer } = annotated(annotations);
    t.same([answer('x.test/'), answer('https://x.test/')], ['308', 'a']);
  }
});

t.test("foreign: a restriction on a backend's Service closes its paths", async (t) => {
  const service = (name: string, annotations: object) =>
    item('Service', name, { spec: { ports: [{ port: 80 }] } }, annotations);
  const { answer, warnings } = translate(
    ingress('web', ['x.test/ sticky', 'x.test/admin admin']),
    ingress('guarded', ['y.test/ admin'], LOGIN),
    service('sticky', { [`${TRAEFIK}service.sticky.cookie`]: 'true' }),
    service('admin', { 'konghq.com/plugins': 'key-auth' }),
  );
  t.same([answer('x.test/'), answer('x.test/admin')], ['sticky', '503']);
  t.not(answer('y.test/'), '503', 'but not those of an Ingress with the replacement');
  t.match(warnings.sort(), [
    /^guarded .*auth-url replaces it/,
    /Service default\/admin: .*503/,
    /Service default\/sticky: .*affinity/,
  ]);
});

t.test('foreign: an Ingress of a class that does not exist gets a warning', async (t) => {
  const ofClass = (name: string) => ingress(name, ['x.test/ a'], {}, { ingressClassName: name });
  const { warnings } = translate(
    ofClass('traefik'),
    ofClass('theirs'),
    ingressClass('theirs', { controller: 'example.com/x' }),
    { ...ofClass('served'), status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } } },
  );
  t.equal(warnings.length, 1);
  t.match(warnings, [/^traefik NoIngressClass: .*with the controller skein.io\/ingress/]);
});
