/**
 * Settings for authentication, authorization and flow control. Names and meanings are those of
 * kube-apiserver's flags.
 */

import { AUTHORIZATION_MODES } from '../api/auth/authorization-modes.ts';
import { DEFAULT_ISSUER } from '../api/auth/default-issuer.ts';
import { SkeinError } from '../lib/errors.ts';
import {
  atLeastOne,
  byDefault,
  type ConfigOf,
  duration,
  expected,
  list,
  oneOf,
  orEmpty,
  path,
  text,
  trueOrFalse,
  whole,
} from './setting-readers.ts';

export type AccessConfig = ConfigOf<typeof ACCESS_SETTINGS>;

const anyText = orEmpty(text);
const httpsUrl = (value: unknown): string =>
  URL.canParse(text(value)) && text(value).startsWith('https://')
    ? text(value)
    : expected('an address that begins with https://');

const optional = (describe: string, read: (value: unknown) => string = anyText) => ({
  describe,
  ...byDefault(''),
  read: orEmpty(read),
});

const MODES = [...AUTHORIZATION_MODES, 'Webhook'] as const;

const timeToLive = (describe: string, fallback: string) => ({
  describe: `how long ${describe}; 0 for not at all`,
  ...byDefault(fallback),
  read: (value: unknown) => (String(value) === '0' ? '0s' : duration(value)),
});
const reviewVersion = (describe: string) => ({
  describe: `${describe}: v1 or v1beta1`,
  ...byDefault('v1beta1'),
  read: oneOf('v1', 'v1beta1'),
});
const names = (describe: string, read: (value: unknown) => string = headerName) => ({
  describe: `${describe}, separated by commas`,
  ...byDefault([]),
  read: (value: unknown) => (value === '' ? [] : list(32, read)(value)),
});

/**
 * Reads a header name, in lower case. Headers that have a meaning of their own are refused, because
 * the configured headers are removed from requests.
 */
function headerName(value: unknown): string {
  const name = text(value).toLowerCase();
  const isTaken = /^(authorization$|host$|accept|content-|impersonate-)/.test(name);
  return /^[\w!#$%&'*+.^`|~-]+$/.test(name) && !isTaken
    ? name
    : expected('the name of a header that has no other meaning, like X-Remote-User');
}

/**
 * A flag that is given once for each value, because a value may contain commas. The file takes a
 * list, and the variable a line for each value.
 */
const repeated = (read: (values: string[]) => string[]) => ({
  isRepeatable: true,
  separator: '\n',
  read: (value: unknown) =>
    read([value].flat().flatMap((one) => anyText(one).replace(/\n$/, '').split('\n'))),
});

/** Reads `key=value` without the blanks around each. Of two values for a key, the last counts. */
function requiredClaims(values: string[]): string[] {
  const pairs = values.filter(Boolean).map((pair) => {
    const at = pair.indexOf('=');
    const key = pair.slice(0, Math.max(at, 0)).trim();
    if (key === '') expected('the name of a claim and its value, like hd=example.com');
    return [key, pair.slice(at + 1).trim()] as const;
  });
  return [...new Map(pairs)].map((pair) => pair.join('='));
}

function issuers(values: string[]): string[] {
  if (values.length === 0 || values.includes('')) expected('a non-empty issuer');
  if (new Set(values).size < values.length) expected('each issuer only once');
  const isValid = (issuer: string) =>
    !issuer.includes(':') || (URL.canParse(issuer) && !/^\s|\p{Cc}|%(?![\da-f]{2})/iu.test(issuer));
  return values.every(isValid) ? values : expected('a URL, or a name without a colon');
}

/** By their YAML keys, as in SETTINGS. */
export const ACCESS_SETTINGS = {
  maxRequestsInflight: {
    describe:
      'number of requests that this node serves at once; API Priority and Fairness divides it among the priority levels and queues the rest',
    ...byDefault(128),
    read: whole(8, 10_000),
  },
  anonymousAuth: {
    describe:
      'serve requests without credentials as system:anonymous, who by default may read only version and health',
    ...byDefault(true),
    read: trueOrFalse,
  },
  console: {
    describe: 'serve the web console at /ui/ on the API port, and accept its sessions',
    ...byDefault(true),
    read: trueOrFalse,
  },
  consoleOidcClientSecretFile: optional(
    "file with the client secret for the console's login, if the OpenID provider wants one",
    path,
  ),
  authorizationMode: {
    describe: `authorizers, separated by commas (${MODES.join(', ')}); the first that allows or denies a request decides`,
    ...byDefault(['Node', 'RBAC']),
    read: atLeastOne(list(MODES.length, oneOf(...MODES))),
  },
  authorizationPolicyFile: optional('file of ABAC policies, one JSON object per line', path),
  authorizationConfig: optional(
    'file with an AuthorizationConfiguration, in place of --authorization-mode; reloaded when it changes',
    path,
  ),
  authorizationWebhookConfigFile: optional(
    'kubeconfig of the authorization webhook, for the authorization mode Webhook',
    path,
  ),
  authorizationWebhookVersion: reviewVersion(
    'version of the SubjectAccessReviews that the webhook is sent',
  ),
  authorizationWebhookCacheAuthorizedTtl: timeToLive(
    'an answer of the authorization webhook that allows a request is cached',
    '5m',
  ),
  authorizationWebhookCacheUnauthorizedTtl: timeToLive(
    'an answer of the authorization webhook that does not allow a request is cached',
    '30s',
  ),
  authenticationConfig: optional(
    'file with an AuthenticationConfiguration, in place of the --oidc flags; reloaded when it changes',
    path,
  ),
  authenticationTokenWebhookConfigFile: optional(
    'kubeconfig of a webhook that authenticates bearer tokens',
    path,
  ),
  authenticationTokenWebhookVersion: reviewVersion(
    'version of the TokenReviews that the webhook is sent',
  ),
  authenticationTokenWebhookCacheTtl: timeToLive("the token webhook's answers are cached", '2m'),
  requestheaderClientCaFile: optional(
    'CA certificates of authenticating proxies, which name the user in headers',
    path,
  ),
  requestheaderAllowedNames: names(
    'common names that the client certificate of an authenticating proxy may have (any name, if none is given)',
    text,
  ),
  requestheaderUsernameHeaders: names('headers in which a proxy names the user'),
  requestheaderUidHeaders: names("headers with the user's UID"),
  requestheaderGroupHeaders: names("headers with the user's groups"),
  requestheaderExtraHeadersPrefix: names(
    "prefixes of the headers in which an authenticating proxy sends the user's extra attributes",
  ),
  admissionControlConfigFile: optional(
    'file with an AdmissionConfiguration, for the defaults and exemptions of Pod Security',
    path,
  ),
  tokenAuthFile: optional(
    'file of static bearer tokens, one per line: token,user,uid,"group1,group2"',
    path,
  ),
  serviceAccountIssuer: {
    describe:
      'issuer and default audience of service account tokens; if the flag is repeated, the first signs and all are accepted',
    ...byDefault([DEFAULT_ISSUER]),
    ...repeated(issuers),
  },
  oidcIssuerUrl: optional('OpenID Connect provider whose ID tokens are accepted', httpsUrl),
  oidcClientId: optional('client id that ID tokens must be issued for'),
  oidcUsernameClaim: {
    describe: 'claim of the ID token that holds the user name',
    ...byDefault('sub'),
    read: text,
  },
  oidcUsernamePrefix: {
    describe: 'prefix of OIDC user names; a single dash for none',
    shownDefault: 'the issuer URL and #; none for the claim email',
    fallback: () => '',
    read: anyText,
  },
  oidcGroupsClaim: optional("claim of the ID token that lists the user's groups"),
  oidcGroupsPrefix: optional('prefix of OIDC group names'),
  oidcRequiredClaim: {
    describe: 'claim that ID tokens must have, as key=value; repeat the flag for several',
    ...byDefault([]),
    ...repeated(requiredClaims),
  },
  oidcCaFile: optional(
    'CA certificate of the OIDC provider, if the system does not trust it',
    path,
  ),
} as const;

/**
 * Each row has a setting, and a pattern of other settings that are allowed only `with` it or only
 * `without` it.
 */
const RELATIONS: readonly (readonly [keyof AccessConfig, 'with' | 'without', RegExp])[] = [
  ['authenticationConfig', 'without', /^oidc/],
  ['authorizationConfig', 'without', /^authorization(Mode|Webhook)/],
  ['authorizationWebhookConfigFile', 'with', /^authorizationWebhook/],
  ['authenticationTokenWebhookConfigFile', 'with', /^authenticationTokenWebhook/],
  ['requestheaderClientCaFile', 'with', /^requestheader/],
];

/** Throws config-invalid for a setting that is given and would have no effect. */
export function refuseIdleAccessSettings(
  config: AccessConfig,
  given: ReadonlySet<string>,
  flagOf: (key: keyof AccessConfig) => string,
): void {
  const keys = Object.keys(ACCESS_SETTINGS) as (keyof AccessConfig)[];
  const present = keys.filter((key) => given.has(key) && String(config[key]) !== '');
  for (const [main, relation, others] of RELATIONS) {
    const other = present.find((key) => others.test(key));
    if (other === undefined || present.includes(main) === (relation === 'with')) continue;
    const why =
      relation === 'with'
        ? `${flagOf(other)} needs ${flagOf(main)}; set that too, or remove it`
        : `${flagOf(other)} cannot be combined with ${flagOf(main)}; move its value into that file`;
    throw new SkeinError('config-invalid', why);
  }
}
