/**
 * The annotations of ingress-nginx that the built-in ingress controller understands. Admission and
 * the controller both read them here, so API warnings and events agree.
 */

import { didYouMean } from '../../lib/near-miss.ts';
import { isOneLine } from '../../lib/one-line.ts';
import { readForeignAnnotations, replacementsIn } from '../foreign/ingress-annotations.ts';
import {
  type Finding,
  faultOf,
  ignored,
  nameOf,
  remark,
  switchesOn,
} from './ingress-annotation-faults.ts';
import {
  AUTH_URL,
  BOOLEAN,
  BYTES,
  CIDRS,
  COOKIE_NAME,
  HEADER_NAME,
  HOST,
  integer,
  LOCATION,
  listOf,
  matching,
  ORIGINS,
  oneOf,
  REFERENCE,
  REPLACEMENT,
  SECONDS,
  TEXT,
  template,
  type ValueType,
} from './ingress-annotation-values.ts';

/** The valid values, by name without prefix. */
export type Settings = {
  readonly [Name in keyof typeof ANNOTATIONS]?: NonNullable<
    ReturnType<(typeof ANNOTATIONS)[Name]['parse']>
  >;
};

export type Reading = { readonly settings: Settings; readonly findings: readonly Finding[] };

type Entry = readonly [key: string, text: string];

type Annotation<T> = ValueType<T> & {
  /** Says what part of a valid value has no effect. */
  readonly caveat?: (value: T) => string | undefined;
};

export const ANNOTATION_PREFIX = 'nginx.ingress.kubernetes.io/';
/** An older prefix. ingress-nginx read it until version 0.9 and has ignored it since. */
const OLD_ANNOTATION_PREFIX = 'ingress.kubernetes.io/';

const NO_SNIPPETS =
  'snippets are not supported, since the proxy is not nginx and takes no configuration text: use other annotations or an HTTPRoute';
const HEADER_BYTES_MAX = 32 * 1024;
const VALUE_CHARACTERS_MAX = 32 * 1024;
const COUNT = integer(0, 1_000_000);
const AGE = integer(-(2 ** 31), 2 ** 31 - 1);
const REDIRECT_STATUS = integer(300, 308);
const CORS_NAMES = listOf(matching(/^([\w-]+|\*)$/, 'a name or *'), 1000);
const PATH = matching(/^\/[^\s;$]*$/, 'a path without variables');
const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'TRACE'] as const;
const RETRIED = ['500', '502', '503', '504', '403', '404', '429'].map((code) => `http_${code}`);

export const ANNOTATIONS = {
  'use-regex': BOOLEAN,
  'rewrite-target': LOCATION,
  'app-root': template(/^\/[^/]/, 'a path below /'),
  'server-alias': listOf(HOST, 100),
  'default-backend': matching(/^[a-z\d-]{1,63}$/, "a Service's name"),

  'ssl-redirect': BOOLEAN,
  'force-ssl-redirect': BOOLEAN,
  'ssl-passthrough': BOOLEAN,
  'permanent-redirect': LOCATION,
  'permanent-redirect-code': REDIRECT_STATUS,
  'temporal-redirect': LOCATION,
  'temporal-redirect-code': REDIRECT_STATUS,
  'from-to-www-redirect': BOOLEAN,
  'preserve-trailing-slash': withCaveat(BOOLEAN, (preserves) =>
    preserves ? undefined : 'redirects always keep a trailing slash',
  ),
  'relative-redirects': withCaveat(BOOLEAN, (isRelative) =>
    isRelative ? undefined : 'a location that is a path always stays a path',
  ),

  'allowlist-source-range': CIDRS,
  'denylist-source-range': CIDRS,
  'auth-type': oneOf('basic'),
  'auth-secret': REFERENCE,
  'auth-secret-type': oneOf('auth-file', 'auth-map'),
  'auth-realm': TEXT,
  'auth-url': AUTH_URL,
  'auth-method': oneOf(...METHODS),
  'auth-signin': LOCATION,
  'auth-signin-redirect-param': COOKIE_NAME,
  'auth-request-redirect': LOCATION,
  'auth-proxy-set-headers': REFERENCE,
  'auth-response-headers': listOf(HEADER_NAME, 200),
  'auth-always-set-cookie': withCaveat(BOOLEAN, (isAlways) =>
    isAlways ? undefined : "the service's cookies are set with every status",
  ),
  satisfy: oneOf('all', 'any'),
  'enable-global-auth': BOOLEAN,
  'auth-tls-secret': REFERENCE,
  'auth-tls-verify-client': oneOf('on', 'off', 'optional', 'optional_no_ca'),
  'auth-tls-verify-depth': integer(0, 100),
  'auth-tls-match-cn': matching(/^CN=/, 'a regular expression that begins with CN='),
  'auth-tls-error-page': withCaveat(matching(/^[!-~]+$/, 'a URL without spaces'), (page) =>
    isAbsoluteUrl(page) ? undefined : 'refused clients get 400 instead, unless it is a whole URL',
  ),
  'auth-tls-pass-certificate-to-upstream': BOOLEAN,

  'limit-rps': COUNT,
  'limit-rpm': COUNT,
  'limit-connections': COUNT,
  'limit-burst-multiplier': integer(1, 1000),
  'limit-allowlist': CIDRS,
  'proxy-body-size': BYTES,

  'enable-cors': BOOLEAN,
  'cors-allow-origin': withCaveat(ORIGINS, ({ invalid: [first] }) =>
    first === undefined
      ? undefined
      : `${JSON.stringify(first)} allows nothing: write *, null or an origin such as https://*.example.com:8443`,
  ),
  'cors-allow-methods': CORS_NAMES,
  'cors-allow-headers': CORS_NAMES,
  'cors-expose-headers': CORS_NAMES,
  'cors-allow-credentials': BOOLEAN,
  'cors-max-age': AGE,

  'upstream-vhost': template(/^[\w.:${}-]+$/, 'a host'),
  'x-forwarded-prefix': template(/./, 'a path'),
  'custom-headers': REFERENCE,
  'proxy-redirect-from': matching(
    /^[^\s~$][^\s$]*$/,
    'off, or the start of a URL without variables',
  ),
  'proxy-redirect-to': LOCATION,
  'proxy-cookie-domain': REPLACEMENT,
  'proxy-cookie-path': REPLACEMENT,

  affinity: oneOf('cookie'),
  'affinity-mode': withCaveat(oneOf('persistent', 'balanced'), (mode) =>
    mode === 'balanced' ? 'sessions do not move to new endpoints' : undefined,
  ),
  'session-cookie-name': COOKIE_NAME,
  'session-cookie-path': PATH,
  'session-cookie-domain': matching(/^[\w.-]+$/, 'a DNS name'),
  'session-cookie-max-age': AGE,
  'session-cookie-expires': AGE,
  'session-cookie-samesite': oneOf('None', 'Lax', 'Strict'),
  'session-cookie-secure': BOOLEAN,

  canary: BOOLEAN,
  'canary-by-header': HEADER_NAME,
  'canary-by-header-value': TEXT,
  'canary-by-header-pattern': TEXT,
  'canary-by-cookie': COOKIE_NAME,
  'canary-weight': COUNT,
  'canary-weight-total': integer(1, 1_000_000),

  'backend-protocol': oneOf('HTTP', 'HTTPS', 'AUTO_HTTP', 'GRPC', 'GRPCS'),
  'secure-backends': withCaveat(BOOLEAN, (isSecure) =>
    isSecure
      ? 'it applies here, but ingress-nginx ignores it: set backend-protocol to HTTPS'
      : undefined,
  ),
  'proxy-ssl-secret': REFERENCE,
  'proxy-ssl-verify': BOOLEAN,
  'proxy-ssl-name': matching(/^[\w.-]{1,253}$/, 'a DNS name'),
  'proxy-ssl-server-name': BOOLEAN,
  'proxy-ssl-protocols': withCaveat(
    listOf(oneOf('SSLv2', 'SSLv3', 'TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'), 6),
    (versions) =>
      versions.some((one) => /^TLSv1\.[23]$/.test(one))
        ? undefined
        : 'only TLSv1.2 and TLSv1.3 are spoken',
  ),
  'load-balance': oneOf('round_robin', 'ewma', 'least_conn'),
  'proxy-connect-timeout': SECONDS,
  'proxy-read-timeout': SECONDS,
  'proxy-send-timeout': SECONDS,
  'proxy-next-upstream': withCaveat(
    listOf(oneOf('off', 'error', 'timeout', 'invalid_header', 'non_idempotent', ...RETRIED), 16),
    (cases) => {
      const idle = cases.filter((one) => /^(invalid_header|non_idempotent|http_429)$/.test(one));
      return idle.length > 0 ? `no retry follows from ${idle.join(', ')}` : undefined;
    },
  ),
  'proxy-next-upstream-tries': COUNT,
  'proxy-next-upstream-timeout': withCaveat(SECONDS, (seconds) =>
    seconds > 0 ? 'only proxy-next-upstream-tries limits retries' : undefined,
  ),

  // The proxy streams bodies through buffers of a fixed size. So the following settings are only
  // validated, and have no effect.
  'proxy-buffering': BOOLEAN,
  'proxy-request-buffering': BOOLEAN,
  'proxy-buffer-size': withCaveat(BYTES, (bytes) =>
    bytes > HEADER_BYTES_MAX ? 'the headers of a response may have 32k at most' : undefined,
  ),
  'proxy-buffers-number': COUNT,
  'proxy-busy-buffers-size': BYTES,
  'proxy-max-temp-file-size': BYTES,
  'client-body-buffer-size': BYTES,
  'proxy-http-version': oneOf('1.1'),
} as const;

/** Maps earlier names of annotations to the current ones. The current name wins if both are set. */
export const RENAMED: ReadonlyMap<string, keyof Settings> = new Map([
  ['whitelist-source-range', 'allowlist-source-range'],
  ['limit-whitelist', 'limit-allowlist'],
] as const);

/**
 * Reads an object's annotations: those of ingress-nginx under both prefixes (the current prefix
 * wins), and those of other controllers. `inherited` is the result of `switchesOn` for the
 * IngressClass, since an annotation may configure a feature that the class has switched on.
 */
export function readAnnotations(
  annotations: Readonly<Record<string, string>> = {},
  inherited: readonly string[] = [],
): Reading {
  const entries = [OLD_ANNOTATION_PREFIX, ANNOTATION_PREFIX].flatMap((prefix) =>
    Object.entries(annotations).filter(([key]) => key.startsWith(prefix)),
  );
  const texts = new Map(entries.filter(hasValue).map(([key, text]) => [nameOf(key), text.trim()]));
  const on = switchesOn((name) => texts.get(name) ?? inherited.includes(name));
  const own = readSettings(entries, (name) => on.includes(name));
  const foreign = readForeignAnnotations(annotations, replacementsIn(own.settings));
  return {
    settings: { ...(foreign.isHttpsOnly && { 'force-ssl-redirect': true }), ...own.settings },
    findings: [...own.findings, ...foreign.findings],
  };
}

/**
 * Reads settings from entries whose keys may or may not have a prefix. An entry with an empty value
 * is skipped. If two entries give the same setting, the later one wins. By default `isOn` treats
 * every feature as switched on, because an Ingress may still switch it on.
 */
export function readSettings(
  entries: readonly Entry[],
  isOn: (name: string) => boolean = () => true,
): Reading {
  const settings: Record<string, unknown> = {};
  const findings: Finding[] = [];
  const settingOf = ([key]: Entry) => RENAMED.get(nameOf(key)) ?? nameOf(key);
  const isRenamed = ([key]: Entry) => RENAMED.has(nameOf(key));
  const given = entries.filter(hasValue).sort((a, b) => +isRenamed(b) - +isRenamed(a));
  const winners = new Map(given.map((entry) => [settingOf(entry), entry]));
  for (const entry of given) {
    const [[key, text], name] = [entry, settingOf(entry)];
    const [winner, winnerText] = winners.get(name) ?? entry;
    if (!Object.hasOwn(ANNOTATIONS, name)) {
      findings.push(unsupported(entry, isOn));
    } else if (winner === key) {
      const read = readValue(
        entry,
        ANNOTATIONS[name as keyof Settings] as Annotation<unknown>,
        isOn,
      );
      if (read.value !== undefined) settings[name] = read.value;
      findings.push(...read.findings);
    } else if (winnerText !== text) {
      findings.push(ignored(key, 'InvalidAnnotation', `${winner} has another value`));
    }
  }
  return { settings, findings };
}

function readValue(
  [key, text]: Entry,
  { parse, expected, caveat }: Annotation<unknown>,
  isOn: (name: string) => boolean,
): { readonly value?: unknown; readonly findings: readonly Finding[] } {
  // Long lists are often written as YAML blocks.
  const line = text.replace(/[\t\r\n]/g, ' ').trim();
  const value = line.length <= VALUE_CHARACTERS_MAX && isOneLine(line) ? parse(line) : undefined;
  if (value === undefined) {
    const fault = { key, reason: 'InvalidAnnotation', problem: `must be ${expected}` } as const;
    // ingress-nginx treats an unknown backend protocol as HTTP, so such a value can usually be
    // ignored. FCGI is the exception: ingress-nginx speaks it, so it always blocks the Ingress.
    return { findings: [faultOf(fault, /^fcgi$/i.test(line) ? () => true : isOn)] };
  }
  const problems = [caveat?.(value), oldPrefixProblem(key)].filter(
    (problem) => problem !== undefined,
  );
  return { value, findings: problems.map((problem) => remark(key, problem)) };
}

/** True for a URL of HTTP or HTTPS with a host. */
export function isAbsoluteUrl(text: string): boolean {
  return /^https?:\/\/[^/]/.test(text);
}

function oldPrefixProblem(key: string): string | undefined {
  if (!key.startsWith(OLD_ANNOTATION_PREFIX)) return undefined;
  const name = nameOf(key);
  const change = name === 'rewrite-target' ? ', which replaces the whole path, as in /$2' : '';
  return `it applies here, but ingress-nginx ignores this prefix: remove it, or write ${ANNOTATION_PREFIX}${name}${change}`;
}

function unsupported([key, text]: Entry, isOn: (name: string) => boolean): Finding {
  if (/-snippets?$/.test(key))
    return faultOf({ key, reason: 'Snippet', problem: NO_SNIPPETS }, isOn);
  const reason = 'UnsupportedAnnotation';
  const problem = `not supported${didYouMean(nameOf(key), [...Object.keys(ANNOTATIONS), ...RENAMED.keys()])}`;
  // An unsupported protection that is set to false can safely be ignored.
  if (BOOLEAN.parse(text) === false) return ignored(key, reason, problem);
  return faultOf({ key, reason, problem }, isOn);
}

function hasValue([, text]: Entry): boolean {
  return text.trim() !== '';
}

function withCaveat<T>(
  type: ValueType<T>,
  caveat: (value: T) => string | undefined,
): Annotation<T> {
  return { ...type, caveat };
}
