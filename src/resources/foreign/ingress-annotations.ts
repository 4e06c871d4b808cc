/** The annotations of other ingress controllers: which of them restrict access, and what replaces them. */

export type ForeignFinding = {
  readonly key: string;
  readonly reason: 'UnsupportedAnnotation';
  /** Whose annotation it is, and what replaces it. */
  readonly problem: string;
  /** The key, the problem and its consequence. */
  readonly message: string;
  /** It restricts access, so these paths answer 503. */
  readonly closes?: 'ingress' | 'host';
};

export type ForeignReading = {
  readonly findings: ForeignFinding[];
  /** The other controller would not serve the Ingress over plain HTTP. */
  readonly isHttpsOnly: boolean;
};

type Effect = 'none' | 'https-only' | 'ingress' | 'host';

type Rule = {
  /** Matches the key after its prefix, in lower case and with `-` for `_`. */
  readonly name: RegExp;
  /** Default: any. */
  readonly value?: RegExp;
  /** Default `none`. */
  readonly effect?: Effect;
  /** The annotation of ingress-nginx that does the same. Beside it this one closes nothing. */
  readonly replacement?: string;
  /** For one without a single replacement. */
  readonly advice?: string;
};

/** The first match counts. The prefixes of ingress-nginx match none. */
const CONTROLLERS: readonly (readonly [prefix: RegExp, controller: string])[] = [
  [/^traefik\.([^/]*\/)?/, 'Traefik'],
  [/^haproxy\.(org|com)\//, 'HAProxy Technologies'],
  [/^haproxy-ingress\.github\.io\//, 'HAProxy Ingress'],
  [/^((haproxy\.)?router|route)\.openshift\.io\//, 'OpenShift'],
  [/^((custom\.)?nginx\.(org|com)|[\w-]+\.f5\.com)\//, 'F5'],
  [/^(\w+\.)?konghq\.com\//, 'Kong'],
  [/^(projectcontour\.io|contour\.heptio\.com)\//, 'Contour'],
  [/^k8s\.apisix\.apache\.org\//, 'APISIX'],
  [/^(ingress\.cilium\.io|io\.cilium\.ingress)\//, 'Cilium'],
  [/^ingress\.pomerium\.io\//, 'Pomerium'],
  [/^zalando\.org\/(?=skipper-)/, 'Skipper'],
  [/^higress\.io\//, 'Higress'],
  [/^ingress\.citrix\.com\//, 'NetScaler'],
  [/^alb\.ingress\.kubernetes\.io\//, 'AWS'],
  [/^appgw\.ingress\.kubernetes\.io\//, 'Azure'],
  [
    /^(networking\.gke\.io\/|ingress\.gcp\.kubernetes\.io\/|kubernetes\.io\/ingress\.(?!class$))/,
    'GKE',
  ],
  [/^(?!nginx\.ingress\.kubernetes\.io\/)[\w.-]+\.ingress\.kubernetes\.io\//, 'another controller'],
];

const PREFIX = 'nginx.ingress.kubernetes.io/';
const OFF = /^(false|off|no|none|disabled|0)$/;
const ON = /^(true|on|yes|1)$/;
const RESTRICT = `restrict access with ${PREFIX}auth-type, auth-url or allowlist-source-range`;
const BOTH_PORTS = 'every Ingress is served on the ports 80 and 443';

/** The first match counts. Controllers name the same things alike, so the rules hold for all. */
const RULES: readonly Rule[] = [
  { name: /entry-?points$|^protocols$/, value: /^(websecure|https)$/, effect: 'https-only' },
  { name: /^router\.tls$/, value: ON, effect: 'https-only' },
  { name: /^allow-http$/, value: OFF, effect: 'https-only' },
  { name: /./, value: OFF },
  {
    name: /entry-?points$/,
    value: /^(web|https?|websecure)( *, *(web|https?|websecure)){0,3}$/,
    advice: BOTH_PORTS,
  },
  // Another entry point is another port or address, often one that only the LAN reaches.
  { name: /entry-?points$/, effect: 'ingress', advice: `${BOTH_PORTS}, so ${RESTRICT}` },
  {
    name: /middlewares?$|^plugins$|^plugin-config|^skipper-(filter|predicate|routes)|^policies$/,
    effect: 'ingress',
    advice: `what it names may be a protection: ${RESTRICT}, redirect with force-ssl-redirect, strip a prefix with rewrite-target`,
  },
  { name: /certresolver|^cert-signer$/, advice: 'let cert-manager fill the Secret of spec.tls' },
  { name: /cors/, replacement: 'enable-cors' },
  { name: /rate-?limit|^limit-/, replacement: 'limit-rps' },
  {
    name: /^auth-tls-|tls\.options$|client-ca|mutual-auth|ssl-profile/,
    effect: 'host',
    replacement: 'auth-tls-secret',
  },
  { name: /^server-snippets?$|^config-frontend/, effect: 'host', advice: RESTRICT },
  { name: /snippet|^config-|^cr-backend$/, effect: 'ingress', advice: RESTRICT },
  { name: /^inbound-cidrs$/, value: /^0\.0\.0\.0\/0(, *::\/0)?$/ },
  {
    name: /(white|allow)-?list|^inbound-cidrs$|^allow-source-range$/,
    effect: 'ingress',
    replacement: 'allowlist-source-range',
  },
  { name: /(black|block|deny)-?list/, effect: 'ingress', replacement: 'denylist-source-range' },
  { name: /^scheme$/, value: /^internal$/, effect: 'ingress', advice: RESTRICT },
  { name: /^(basic-)?auth-(secret|realm)$/, effect: 'ingress', replacement: 'auth-secret' },
  { name: /^auth-type$/, value: /^basic(-?auth)?$/, effect: 'ingress', replacement: 'auth-secret' },
  { name: /^allow-(public|websockets$|spdy$|http$)/ },
  {
    name: /auth|jwt|oidc|api-?key|waf|app-protect|csrf|acl|^allow|^policy$|security-group|private-ip|^conditions\.|methods$|^headers\./,
    effect: 'ingress',
    advice: RESTRICT,
  },
  // Without the rewrite, requests reach paths of the backend that were not published.
  { name: /rule[.-]type$/, value: /strip/, effect: 'ingress', replacement: 'rewrite-target' },
  {
    name: /rewrite|^strip-path$|^backend-path-prefix$|^request-modifier$/,
    effect: 'ingress',
    replacement: 'rewrite-target',
  },
  { name: /^server-ca$|^secure-verify-/, effect: 'ingress', replacement: 'proxy-ssl-verify' },
  { name: /passthrough$/, replacement: 'ssl-passthrough' },
  { name: /ssl-redirect|redirect-to-https|force-https/, replacement: 'force-ssl-redirect' },
  {
    name: /serversscheme$|^(ssl|grpc)-services$|^server-(ssl|proto)$|^(backend-)?protocol$|^secure-backends$/,
    replacement: 'backend-protocol',
  },
  { name: /body-size$/, replacement: 'proxy-body-size' },
  { name: /sticky|affinity|cookie/, replacement: 'affinity' },
  { name: /(read|response)-timeout$|^timeout(-server)?$/, replacement: 'proxy-read-timeout' },
  { name: /^hsts|response-set-header/, replacement: 'custom-headers' },
  { name: /pathmatcher$|^path-regex$/, replacement: 'use-regex' },
  { name: /websocket/, advice: 'WebSockets need no annotation' },
  { name: /^app-root$/, replacement: 'app-root' },
];

const CONSEQUENCES: Readonly<Record<Effect, string>> = {
  none: 'it is ignored',
  'https-only': `it is read as ${PREFIX}force-ssl-redirect`,
  ingress: 'requests get 503 until it is removed',
  host: 'requests get 503 until it is removed',
};

/**
 * Reads the annotations of an Ingress, or of a backend's Service. `settings` has the Ingress's valid
 * annotations of ingress-nginx, by name. An empty value counts as none.
 */
export function readForeignAnnotations(
  annotations: Readonly<Record<string, string>>,
  settings: object,
): ForeignReading {
  // F5's minions inherit the restrictions of their host's master.
  const isMaster = annotations['nginx.org/mergeable-ingress-type'] === 'master';
  const findings: ForeignFinding[] = [];
  let isHttpsOnly = false;
  for (const [key, text] of Object.entries(annotations)) {
    const [prefix, controller] = CONTROLLERS.find(([prefix]) => prefix.test(key)) ?? [];
    const value = text.trim().toLowerCase();
    if (prefix === undefined || value === '') continue;
    const name = key.replace(prefix, '').toLowerCase().replaceAll('_', '-');
    const rule = RULES.find((one) => one.name.test(name) && (one.value?.test(value) ?? true));
    const { effect, advice } = judge(rule ?? {}, settings);
    const problem = `meant for ${controller}${advice === undefined ? '' : ` (${advice})`}`;
    const message = `${key}: ${problem}; ${CONSEQUENCES[effect]}`;
    const closes = effect === 'ingress' || effect === 'host' ? effect : undefined;
    const finding = { key, reason: 'UnsupportedAnnotation', problem, message } as const;
    findings.push(closes ? { ...finding, closes: isMaster ? 'host' : closes } : finding);
    isHttpsOnly ||= effect === 'https-only';
  }
  return { findings, isHttpsOnly };
}

function judge(
  { effect = 'none', replacement, advice }: Omit<Rule, 'name'>,
  settings: object,
): { readonly effect: Effect; readonly advice: string | undefined } {
  if (replacement === undefined) return { effect, advice };
  return replacement in settings
    ? { effect: 'none', advice: `${PREFIX}${replacement} replaces it` }
    : { effect, advice: `use ${PREFIX}${replacement}` };
}
