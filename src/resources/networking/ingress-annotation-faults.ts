/** Decides what happens if an annotation of ingress-nginx is invalid or not supported. */

export type Finding = {
  /** The annotation's key as the user wrote it, with its prefix. */
  readonly key: string;
  readonly reason: 'InvalidAnnotation' | 'UnsupportedAnnotation' | 'Snippet';
  readonly problem: string;
  /** The key, the problem and its consequence. */
  readonly message: string;
  /**
   * Set if serving without the annotation could expose something. The paths of the Ingress, or of
   * its whole host, then answer 503.
   */
  readonly closes?: 'ingress' | 'host';
};

/**
 * Names of annotations, supported or not, that restrict access or limit what requests can reach.
 */
const PROTECTS =
  /^(global-)?auth-|list-source-range|modsecurity|owasp|-snippets?$|^proxy-ssl-(secret|verify|name)$|^(backend-protocol|rewrite-target|canary|cors-allow-origin)$/;
/**
 * Like PROTECTS, for the annotations of Traefik 1 and haproxy-ingress. Those controllers read the
 * prefix `ingress.kubernetes.io/`.
 */
const PROTECTS_ELSEWHERE =
  /^(oauth(-uri-prefix)?|waf|config-backend|whitelist-x-forwarded-for|allowed-hosts|allowlist-source-header|secure-verify-ca-secret|request-modifier|rule-type)$/;
/** Exceptions from PROTECTS: ignoring these annotations does not change who is admitted. */
const HARMLESS = /^auth-(cache-|keepalive|realm$|signin(-|$)|always-set-cookie$)/;
/** In ingress-nginx these annotations also protected the other Ingresses of the same host. */
const PROTECTS_HOST = /^(auth-tls-|server-snippet$)/;

/**
 * In each row, `details` matches the annotations that configure a feature, and `switches` names the
 * annotations that enable it. The details matter only if at least one of the switches is on.
 */
const SWITCHES: readonly (readonly [details: RegExp, switches: readonly string[]])[] = [
  [/^cors-/, ['enable-cors']],
  [/^auth-(method|response-headers|proxy-set-headers|request-redirect)$/, ['auth-url']],
  [/^auth-secret-type$/, ['auth-type', 'auth-secret']],
  [/^auth-tls-(?!secret$)/, ['auth-tls-secret']],
  [/^(enable-owasp-core-rules|modsecurity-transaction-id)$/, ['enable-modsecurity']],
  [/^proxy-ssl-(secret|verify)$/, ['backend-protocol', 'secure-backends']],
  [/^(proxy-ssl-name|backend-protocol)$/, ['proxy-ssl-verify']],
];

/**
 * The values that switch a feature off. The protocols `http` and `grpc` switch off TLS to backends.
 */
const OFF = /^(false|f|0|off|http|grpc)$/i;

/**
 * The names of the switches in SWITCHES that are on. `read` returns an annotation's text or parsed
 * value.
 */
export function switchesOn(read: (name: string) => unknown): string[] {
  const names = SWITCHES.flatMap(([, switches]) => switches);
  return names.filter((name) => !OFF.test(`${read(name) ?? false}`));
}

/** The part of a key behind its prefix. */
export const nameOf = (key: string): string => key.slice(key.indexOf('/') + 1);

/**
 * The finding for an annotation that cannot be applied. If the annotation protects something,
 * requests to the Ingress get 503, unless `isOn` says that the annotation's feature is switched
 * off. Otherwise the annotation is ignored.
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

/** The finding for an annotation that is applied, but deserves a warning. */
export function remark(key: string, problem: string): Finding {
  return { key, reason: 'UnsupportedAnnotation', problem, message: `${key}: ${problem}` };
}
