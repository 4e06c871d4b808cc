/**
 * Settings for authentication, authorization and flow control. Names and meanings are those of
 * kube-apiserver's flags.
 */

import { AUTHORIZATION_MODES } from '../api/auth/authorization-modes.ts';
import {
  atLeastOne,
  byDefault,
  type ConfigOf,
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
  authorizationMode: {
    describe: `authorizers, separated by commas (${AUTHORIZATION_MODES.join(', ')}); a request is allowed if one of them allows it`,
    ...byDefault(['Node', 'RBAC']),
    read: atLeastOne(list(AUTHORIZATION_MODES.length, oneOf(...AUTHORIZATION_MODES))),
  },
  authorizationPolicyFile: optional('file of ABAC policies, one JSON object per line', path),
  tokenAuthFile: optional(
    'file of static bearer tokens, one per line: token,user,uid,"group1,group2"',
    path,
  ),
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
  oidcCaFile: optional(
    'CA certificate of the OIDC provider, if the system does not trust it',
    path,
  ),
} as const;
