/** Files for authentication that kube-apiserver accepts. */

import { stringify } from 'yaml';
import { until } from '../../../support/until.ts';
import { CONFIG_V1, filesOf } from '../company.ts';
import { startProvider } from '../openid-provider.ts';
import { startRecordingWebhook } from '../recording-webhook.ts';
import { KUBECONFIGS } from './kubeconfigs.ts';
import { ADMIN_TOKEN, type Samples, userOf } from './sample.ts';

type Claims = Record<string, unknown>;
type Options = {
  readonly version?: string;
  readonly issuer?: object;
  readonly anonymous?: object;
  /** Turns the usual YAML into the file. */
  readonly spell?: (yaml: string) => string;
};

const prefixed = (claim: string, prefix = '') => ({ claim, prefix });
const BY_SUBJECT = { claimMappings: { username: prefixed('sub'), groups: prefixed('groups') } };

/** The first of `tokens` must be valid. */
const issuerFile =
  (rules: object, tokens: readonly Claims[], options: Options = {}): Samples[string] =>
  async (t) => {
    const { version = 'v1', anonymous, spell = String } = options;
    const [provider, source] = await Promise.all([startProvider(t), startRecordingWebhook(t)]);
    const distributed = await provider.sign({ groups: ['far', 'away'] });
    source.replyWith(({ authorization }) =>
      authorization === 'Bearer hush' ? { status: 200, body: distributed } : { status: 401 },
    );
    const issuer = {
      url: provider.issuer,
      audiences: ['skein'],
      certificateAuthority: `${provider.authorityPem}\n${source.pems.ca}`,
      ...options.issuer,
    };
    const file = stringify({
      apiVersion: CONFIG_V1.replace(/v1$/, version),
      kind: 'AuthenticationConfiguration',
      jwt: [{ issuer, ...rules }],
      anonymous,
    });
    const signed = await Promise.all(
      tokens.map((claims) =>
        provider.sign(JSON.parse(JSON.stringify(claims).replaceAll('SOURCE', source.origin))),
      ),
    );
    return {
      flags: { authenticationConfig: await source.write('issuers', spell(file)) },
      async observe(ask) {
        await until(() => userOf(ask, signed[0] ?? '').then(Boolean), 'the first token is valid');
        if (rules === BY_SUBJECT && tokens.length > 1) {
          // kube-apiserver fetches the keys for distributed claims in the background.
          await until(() => userOf(ask, signed[1] ?? '').then(Boolean), 'the claim is resolved');
        }
        return Promise.all(signed.map((token) => userOf(ask, token)));
      },
    };
  };

const distributedAt = (source: object) => ({
  _claim_names: { groups: 'a' },
  _claim_sources: { a: source },
});

export const OF_ISSUERS: Samples = {
  'Dex: addresses, and extras that may be null': issuerFile(
    {
      claimMappings: {
        username: prefixed('email'),
        groups: prefixed('groups'),
        extra: [
          { key: 'corp.test/nick', valueExpression: 'has(claims.nick) ? claims.nick : null' },
        ],
      },
    },
    [
      { email: 'ann@corp.test', groups: ['a'], nick: 'an' },
      { email: 'ann@corp.test', groups: 'a' },
      { email: 'ann@corp.test', email_verified: false },
    ],
    { version: 'v1beta1', spell: (yaml) => `\ufeff${yaml.replaceAll('\n', '\r\n')}` },
  ),
  'Keycloak: nested roles, and several audiences': issuerFile(
    {
      claimMappings: {
        username: { expression: "'kc:' + claims.preferred_username.lowerAscii()" },
        groups: {
          expression:
            "dyn(claims.realm_access.roles).map(r, 'role:' + r) + claims.?groups.orValue([])",
        },
        uid: { claim: 'sub' },
      },
      userValidationRules: [{ expression: "!sets.intersects(user.groups, ['role:locked'])" }],
    },
    [
      { preferred_username: 'Ann', realm_access: { roles: ['a'] }, groups: ['/b'], jti: '1' },
      { preferred_username: 'Ann', realm_access: { roles: ['locked'] } },
    ],
    { version: 'v1alpha1', issuer: { audiences: ['a', 'skein'], audienceMatchPolicy: 'MatchAny' } },
  ),
  'GitHub Actions: rules on the repository, and a second document': issuerFile(
    {
      claimValidationRules: [
        { claim: 'repository_owner', requiredValue: 'corp' },
        { expression: "claims.ref.matches('^refs/heads/(main|release-.*)$')", message: 'branch' },
        { expression: 'claims.exp - claims.nbf > 0' },
      ],
      claimMappings: {
        username: { expression: "'%s:%s'.format(['ci', claims.repository.split('/')[1]])" },
      },
    },
    ['refs/heads/main', 'refs/pull/1'].map((ref) => ({
      ref,
      nbf: 1,
      repository_owner: 'corp',
      repository: 'corp/shop',
    })),
    { spell: (yaml) => `---\n${yaml}---\nkind: Other\n` },
  ),
  'empty fields, and an anonymous condition without a path': issuerFile(BY_SUBJECT, [{}], {
    issuer: { egressSelectorType: '', discoveryURL: '', audienceMatchPolicy: null },
    anonymous: { enabled: true, conditions: [{ path: '/livez' }, {}] },
  }),
  'distributed claims': issuerFile(BY_SUBJECT, [
    { groups: ['near'], ...distributedAt({ endpoint: 'SOURCE' }) },
    distributedAt({ endpoint: 'SOURCE/groups', access_token: 'hush' }),
    distributedAt({ endpoint: 'SOURCE/groups', access_token: 'refused' }),
    distributedAt({ JWT: 'aggregated' }),
  ]),
};

const tokenFile =
  (text: string): Samples[string] =>
  async (t) => {
    const write = await filesOf(t);
    const path = await write('tokens', `${ADMIN_TOKEN},admin,,system:masters\n${text}`);
    return {
      flags: { tokenAuthFile: path },
      observe: (ask) => Promise.all(['t1', 't2'].map((token) => userOf(ask, token))),
    };
  };

export const OF_TOKENS: Samples = {
  'token file: quotes, CRLF and blank lines': tokenFile('t1,"a ""b""",1,"x,y"\r\n\r\nt2,bob,\r\n'),
  'token file: a line without a token': tokenFile(',nobody,0\nt1,ann,1'),
  'token file: a repeated token, and further fields': tokenFile('t1,ann,1\nt1,bob,2,x,y\n'),
  'token file: a field of two lines': tokenFile('t1,ann,1,x,"a note\nof two lines"\nt2,bob,2\n'),
};

const tokenWebhook =
  (name: keyof typeof KUBECONFIGS): Samples[string] =>
  async (t) => {
    const hook = await startRecordingWebhook(t);
    const path = await hook.write('kubeconfig', await KUBECONFIGS[name](hook));
    return {
      flags: { authenticationTokenWebhookConfigFile: path },
      observe: async (ask) => [await userOf(ask, 'of-ann'), hook.calls.at(-1)],
    };
  };

export const OF_TOKEN_WEBHOOKS: Samples = {
  'token webhook: aws-iam-authenticator': tokenWebhook(
    'aws-iam-authenticator, Talos: no kind, and a user with only a name',
  ),
  'token webhook: Rancher': tokenWebhook(
    'Rancher: plain HTTP, and insecure-skip-tls-verify in the user',
  ),
};
