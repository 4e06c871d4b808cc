/** The annotations of other ingress controllers: which of them restrict access, and what replaces them. */

export type ForeignFinding = {
  readonly key: string;
  readonly reason: 'UnsupportedAnnotation';
  /** Says which controller the annotation is meant for, and what replaces it. */
  readonly problem: string;
  /** The key, the problem and its consequence. */
  readonly message: string;
  /**
   * Set if the annotation restricts access. The paths of the Ingress, or of its whole host, then
   * answer 503 instead of being served without the restriction.
   */
  readonly closes?: 'ingress' | 'host';
};

export type ForeignReading = {
  readonly findings: ForeignFinding[];
  /** True if the other controller would not serve the Ingress over plain HTTP. */
  readonly isHttpsOnly: boolean;
};

type Effect = 'none' | 'https-only' | 'ingress' | 'host';

type Rule = {
  /** Matches the key after its prefix, in lower case and with `-` for `_`. */
  readonly name: RegExp;
  /** Matches the annotation's value, in lower case. Default: any value. */
  readonly value?: RegExp;
  /** Default `none`. */
  readonly effect?: Effect;
  /**
   * The annotation of ingress-nginx that does the same. If the Ingress has that one too, the
   * foreign annotation causes no 503.
   */
  readonly replacement?: string;
  /** A second annotation of ingress-nginx that also counts as the replacement. */
  readonly alternative?: string;
  /** What to tell the user if there is no single replacement. */
  readonly advice?: string;
};

/**
 * The annotation prefixes of other controllers. The first match wins. None of them matches a prefix
 * of ingress-nginx.
 */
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
/**
 * The only replacement that counts when it is switched off. With it, an Ingress explicitly asks
 * Skein's proxy for plain HTTP, which overrides a foreign HTTPS-only annotation.
 */
const NO_REDIRECT = 'ssl-redirect: false';
const BOTH_PORTS = 'every Ingress is served on the ports 80 and 443';
/**
 * Matches annotations whose value lists objects of the other controller, such as Traefik's
 * middlewares. Skein sees only the names of those objects, not what they do.
 */
const LISTS_NAMES = /middlewares?$|^plugins$/;
/** A list with more names than this is not checked name by name, but treated as unknown. */
const NAMES_MAX = 16;

const ALLOWS = { effect: 'ingress', replacement: 'allowlist-source-range' } as const;
const REWRITES = { effect: 'ingress', replacement: 'rewrite-target' } as const;
const AUTHENTICATES = {
  effect: 'ingress',
  replacement: 'auth-url',
  alternative: 'auth-secret',
} as const;

/**
 * The first matching rule wins. Controllers use similar names for the same features, so the rules
 * apply to the annotations of all controllers.
 */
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
  { name: /entry-?points$/, ...ALLOWS },
  // The name of a listed object cannot prove that the object is harmless, so each of these rules
  // blocks the Ingress. The name only decides which annotation would replace the object.
  { name: LISTS_NAMES, value: /auth|jwt|oidc|sso\b/, ...AUTHENTICATES },
  { name: LISTS_NAMES, value: /(white|allow)-?list|ip-restriction/, ...ALLOWS },
  { name: LISTS_NAMES, value: /strip-?(prefix|path)/, ...REWRITES },
  {
    name: LISTS_NAMES,
    value: /(redirect-?(to-?)?(https|scheme)?|https-?only)(@|$)/,
    effect: 'ingress',
    replacement: 'force-ssl-redirect',
    alternative: 'ssl-redirect',
  },
  {
    name: /middlewares?$|^plugins$|^plugin-config|^skipper-(filter|predicate|routes)|^policies$/,
    effect: 'ingress',
    advice: `what it names may be a protection: ${RESTRICT}, redirect with force-ssl-redirect, strip a prefix with rewrite-target`,
  },
  {
    name: /certresolver|^cert-signer$/,
    advice: 'set spec.tls and the annotation kubernetes.io/tls-acme',
  },
  { name: /cors/, replacement: 'enable-cors' },
  { name: /rate-?limit|^limit-/, replacement: 'limit-rps' },
  {
    name: /^auth-tls-|tls\.options$|client-ca|mutual-auth|ssl-profile/,
    effect: 'host',
    replacement: 'auth-tls-secret',
  },
  { name: /^server-snippets?$|^config-frontend/, effect: 'host', advice: RESTRICT },
  { name: /snippet|^config-|^cr-backend$/, effect: 'ingress', advice: RESTRICT },
  { name: /(white|allow)-?list|^inbound-cidrs$/, value: /^0\.0\.0\.0\/0(, *::\/0)?$/ },
  { name: /(white|allow)-?list|^inbound-cidrs$|^allow-source-range$/, ...ALLOWS },
  { name: /(black|block|deny)-?list/, effect: 'ingress', replacement: 'denylist-source-range' },
  { name: /^scheme$/, value: /^internal$/, ...ALLOWS },
  { name: /security-group|private-ip/, ...ALLOWS },
  { name: /^(basic-)?auth-(secret|realm)$/, effect: 'ingress', replacement: 'auth-secret' },
  { name: /^auth-type$/, value: /^basic(-?auth)?$/, effect: 'ingress', replacement: 'auth-secret' },
  { name: /^allow-(public|websockets$|spdy$|http$)/ },
  { name: /auth|jwt|oidc|api-?key/, ...AUTHENTICATES },
  {
    name: /waf|app-protect|csrf|acl|^allow|^policy$|^conditions\.|methods$|^headers\./,
    effect: 'ingress',
    advice: RESTRICT,
  },
  { name: /^host-.*rewrite|response-rewrite|^rewrite-response/ },
  // Without the rewrite, requests reach paths of the backend that were not published.
  { name: /rule[.-]type$/, value: /strip/, ...REWRITES },
  { name: /^path$/, value: /^\/./, ...REWRITES },
  { name: /rewrite|^strip-path$|^backend-path-prefix$|^request-modifier$/, ...REWRITES },
  {
    name: /^server-ca$|^secure-verify-|^tls-verify$|^tls-custom-ca|trusted-root/,
    effect: 'ingress',
    replacement: 'proxy-ssl-verify',
  },
  { name: /passthrough$/, replacement: 'ssl-passthrough' },
  { name: /ssl-redirect|(redirect|http)-to-https|force-https/, replacement: 'force-ssl-redirect' },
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

const REPLACEMENTS = new Set(
  RULES.flatMap(({ replacement = [], alternative = [] }) => [replacement, alternative].flat()),
);

const CONSEQUENCES: Readonly<Record<Effect, string>> = {
  none: 'it is ignored',
  'https-only': `it is read as ${PREFIX}force-ssl-redirect`,
  ingress: 'requests get 503 until it is removed',
  host: 'requests get 503 until it is removed',
};

/**
 * Returns the names of the `settings` that can replace an annotation of another controller.
 * `settings` are an Ingress's valid annotations of ingress-nginx. A setting that is switched off,
 * or an allowlist that admits everybody, replaces nothing.
 */
export function replacementsIn(settings: Readonly<Record<string, unknown>>): string[] {
  const admitsAll = `${settings['allowlist-source-range']}`.includes('0.0.0.0/0');
  const names = [...REPLACEMENTS].filter(
    (name) => settings[name] && !(admitsAll && name === 'allowlist-source-range'),
  );
  const isPlain = (settings['force-ssl-redirect'] ?? settings['ssl-redirect']) === false;
  return isPlain ? [...names, NO_REDIRECT] : names;
}

/**
 * Reads the other controllers' annotations of an Ingress, or of a backend's Service. `present` is
 * the result of `replacementsIn` for the Ingress. An annotation with an empty value is skipped.
 */
export function readForeignAnnotations(
  annotations: Readonly<Record<string, string>>,
  present: readonly string[],
): ForeignReading {
  // With F5's mergeable Ingresses, the "minion" Ingresses of a host inherit the restrictions of its
  // "master". So a restriction on a master blocks the whole host.
  const isMaster = annotations['nginx.org/mergeable-ingress-type'] === 'master';
  const findings: ForeignFinding[] = [];
  let isHttpsOnly = false;
  for (const [key, text] of Object.entries(annotations)) {
    const [prefix, controller] = CONTROLLERS.find(([prefix]) => prefix.test(key)) ?? [];
    const value = text.trim().toLowerCase();
    if (prefix === undefined || value === '') continue;
    const name = key.replace(prefix, '').toLowerCase().replaceAll('_', '-');
    const verdicts = rulesFor(name, value).map((rule) => verdictOf(rule, present));
    const { effect = 'none', advice } =
      verdicts.find(({ effect }) => effect !== 'none') ?? verdicts[0] ?? {};
    const problem = `meant for ${controller}${advice === undefined ? '' : ` (${advice})`}`;
    const message = `${key}: ${problem}; ${CONSEQUENCES[effect]}`;
    const closes = effect === 'ingress' || effect === 'host' ? effect : undefined;
    const finding = { key, reason: 'UnsupportedAnnotation', problem, message } as const;
    findings.push(closes ? { ...finding, closes: isMaster ? 'host' : closes } : finding);
    isHttpsOnly ||= effect === 'https-only';
  }
  return { findings, isHttpsOnly };
}

/**
 * Returns the first rule that matches an annotation. If the value is a list of names, returns every
 * rule that matches each name, because one listed object may serve two purposes.
 */
function rulesFor(name: string, value: string): Rule[] {
  const rules = RULES.filter((rule) => rule.name.test(name));
  if (!LISTS_NAMES.test(name) || OFF.test(value))
    return rules.filter((rule) => rule.value?.test(value) ?? true).slice(0, 1);
  const unknown = rules.filter((rule) => rule.value === undefined).slice(0, 1);
  const names = value.split(',', NAMES_MAX + 1);
  if (names.length > NAMES_MAX) return unknown;
  return names.flatMap((one) => {
    const fitting = rules.filter((rule) => rule.effect && rule.value?.test(one.trim()));
    return fitting.length > 0 ? fitting : unknown;
  });
}

function verdictOf(
  { effect = 'none', replacement, alternative, advice }: Rule,
  present: readonly string[],
): { readonly effect: Effect; readonly advice: string | undefined } {
  if (effect === 'https-only' && present.includes(NO_REDIRECT))
    return { effect: 'none', advice: 'the redirect to HTTPS is switched off' };
  if (replacement === undefined) return { effect, advice };
  const found = present.find((name) => name === replacement || name === alternative);
  return found === undefined
    ? { effect, advice: `use ${PREFIX}${replacement}${alternative ? ` or ${alternative}` : ''}` }
    : { effect: 'none', advice: `${PREFIX}${found} replaces it` };
}
