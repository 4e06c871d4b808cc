/** What follows from an annotation of ingress-nginx that is invalid or not supported. */

export type Finding = {
  /** As written. */
  readonly key: string;
  readonly reason: 'InvalidAnnotation' | 'UnsupportedAnnotation' | 'Snippet';
  readonly problem: string;
  /** The key, the problem and its consequence. */
  readonly message: string;
  /** To serve without the annotation could expose something: these paths answer 503. */
  readonly closes?: 'ingress' | 'host';
};

/** Names, known or not, that restrict access or say what requests may reach. */
const PROTECTS =
  /^(global-)?auth-|list-source-range|modsecurity|owasp|-snippets?$|^proxy-ssl-(secret|verify|name)$|^(backend-protocol|rewrite-target|canary|cors-allow-origin)$/;
/** The same for Traefik 1 and haproxy-ingress, which read the prefix `ingress.kubernetes.io/`. */
const PROTECTS_ELSEWHERE =
  /^(oauth(-uri-prefix)?|waf|config-backend|whitelist-x-forwarded-for|allowed-hosts|allowlist-source-header|secure-verify-ca-secret|request-modifier|rule-type)$/;
/** Without these the same clients are admitted. */
const HARMLESS = /^auth-(cache-|keepalive|realm$|signin(-|$)|always-set-cookie$)/;
/** In ingress-nginx these covered the other Ingresses of the host too. */
const PROTECTS_HOST = /^(auth-tls-|server-snippet$)/;

/** Details of a feature, and the annotations of which one must be set for them to do anything. */
const SWITCHES: readonly (readonly [details: RegExp, switches: readonly string[]])[] = [
  [/^cors-/, ['enable-cors']],
  [/^auth-(method|response-headers|proxy-set-headers|request-redirect)$/, ['auth-url']],
  [/^auth-secret-type$/, ['auth-type', 'auth-secret']],
  [/^auth-tls-(?!secret$)/, ['auth-tls-secret']],
  [/^(enable-owasp-core-rules|modsecurity-transaction-id)$/, ['enable-modsecurity']],
  [/^proxy-ssl-(secret|verify)$/, ['backend-protocol', 'secure-backends']],
  [/^(proxy-ssl-name|backend-protocol)$/, ['proxy-ssl-verify']],
];

/** The values that switch a feature off; the protocols do so for TLS towards backends. */
const OFF = /^(false|f|0|off|http|grpc)$/i;

/** The annotations that are switched on. `read` gives the text or the value of one. */
export function switchesOn(read: (name: string) => unknown): string[] {
  const names = SWITCHES.flatMap(([, switches]) => switches);
  return names.filter((name) => !OFF.test(`${read(name) ?? false}`));
}

/** The part of a key behind its prefix. */
export const nameOf = (key: string): string => key.slice(key.indexOf('/') + 1);

/**
 * The finding for an annotation that cannot be applied. It closes the Ingress if the annotation
 * protects something, and belongs to a feature that `isOn`.
 */
export function faultOf(
  { key, reason, problem }: Pick<Finding, 'key' | 'reason' | 'problem'>,
  isOn: (name: string) => boolean,
): Finding {
  const name = nameOf(key);
  const [, switches] = SWITCHES.find(([details]) => details.test(name)) ?? [];
  const protects = (PROTECTS.test(name) || PROTECTS_ELSEWHERE.test(name)) && !HARMLESS.test(name);
  if (!protects || switches?.some(isOn) === false) return ignored(key, reason, problem);
  const message = `${key}: ${problem}; requests get 503 until it is corrected or removed`;
  return { key, reason, problem, message, closes: PROTECTS_HOST.test(name) ? 'host' : 'ingress' };
}

/** The finding for an annotation that is left out. */
export function ignored(key: string, reason: Finding['reason'], problem: string): Finding {
  return { key, reason, problem, message: `${key}: ${problem}; it is ignored` };
}

/** The finding for an annotation that is applied all the same. */
export function remark(key: string, problem: string): Finding {
  return { key, reason: 'UnsupportedAnnotation', problem, message: `${key}: ${problem}` };
}
