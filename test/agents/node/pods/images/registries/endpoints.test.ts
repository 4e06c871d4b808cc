import assert from 'node:assert';
import t from 'tap';
import { endpointsOf } from '../../../../../../agents/node/pods/images/registries/endpoints.ts';
import { parseRegistries } from '../../../../../../agents/node/pods/images/registries/registries-file.ts';
import { parseImageName } from '../../../../../../src/resources/core/pod/image-name.ts';

/** Each endpoint's URL, followed by the passwords that it gets. */
function plan(file: string, image = 'r.test/team/app'): string[] {
  const name = parseImageName(image) ?? assert.fail(image);
  return endpointsOf(parseRegistries(file), name, [{ password: 'pod' }]).map(
    ({ url, repository, auths }) =>
      [`${url}/${repository}`, ...auths.map(({ password }) => password)].join(' '),
  );
}
const DEFAULT = 'https://r.test/v2/team/app pod';

t.test('registries.yaml: mirrors come in order, then the default endpoint', async (t) => {
  for (const empty of ['', '# none', 'mirrors:\rconfigs:', '---\nmirrors:\n  "*":\nconfigs:\n'])
    t.same(plan(empty), [DEFAULT]);
  t.same(
    plan(
      'mirrors: {r.test: {endpoint: [a.test, "localhost:5000/", "http://b.test/v2/x/"]}, "*": {endpoint: [c.test]}}',
    ),
    [
      'https://a.test/v2/team/app',
      'http://localhost:5000/v2/team/app',
      'http://b.test/v2/x/team/app',
      DEFAULT,
    ],
  );
  t.same(plan('mirrors: {"*": {endpoint: [r.test, a.test]}}'), [
    DEFAULT,
    'https://a.test/v2/team/app',
  ]);
});

t.test('registries.yaml: credentials go to their own host only', async (t) => {
  const file = `\ufeffmirrors: {r.test: {endpoint: ["a.test:443", b.test]}}\r
configs:\r
  "a.test:443": {auth: {username: me, password: 007}, tls: {ca_file: }}\r
  registry-1.docker.io: {auth: {auth: ${btoa('me:hub')}}}\r
  "*": {auth: {username: me, password: any}}`;
  t.same(plan(file), ['https://a.test/v2/team/app 007', 'https://b.test/v2/team/app any', DEFAULT]);
  t.same(plan(file, 'nginx'), ['https://registry-1.docker.io/v2/library/nginx pod hub']);
});

t.test('registries.yaml: the first matching rewrite applies, as Go expands it', async (t) => {
  const rewritten = (rewrite: object) =>
    plan(JSON.stringify({ mirrors: { '*': { endpoint: ['a.test'], rewrite } } }));
  for (const [rewrite, repository] of [
    [{ '(.*)': 'hub/$1' }, 'hub/team/app'],
    [{ '^other/': 'x/', '^team/(?P<rest>.*)': `$rest/\${1}_a$2`, app: 'y' }, 'app/app_a'],
    [{ a: 'o' }, 'teom/opp'],
    [{ '^': 'hub/' }, 'hub/team/app'],
  ] as const) {
    t.same(rewritten(rewrite), [`https://a.test/v2/${repository}`, DEFAULT]);
  }
  t.throws(() => rewritten({ team: '..' }), /invalid repository "..\/app"/);
});

t.test('registries.yaml: an error names the field and quotes no secret', async (t) => {
  const config = (text: string) => `configs:\n  r.test: ${text}`;
  for (const [file, message] of [
    [
      'mirrors: {r.test: {endpoints: [a]}}',
      /mirrors."r.test" has the unknown key "endpoints" \(did you mean endpoint\?/,
    ],
    ['mirrors: {r.test/team: }', /key 1 of mirrors must be a host/],
    ['mirrors: [a]', /mirrors must be a map/],
    ['mirrors: {a: {endpoint: ["ftp://a"]}}', /endpoint\[0\] must be a URL/],
    ['mirrors: {a: {endpoint: ["https://me:hush@a"]}}', /put them under configs/],
    ['mirrors: {a: {rewrite: {"(": b}}}', /regular expression/],
    ['mirrors:\n---\nconfigs:', /a second YAML document/],
    [config('{auth: {password: "hush}}'), /line 2: invalid YAML/],
    [config('{auth: {password: !hush }}'), /line 2: invalid YAML/],
    [config('{auth: {password: *hush }}'), /alias/],
    [config('{auth: {password:hush}}'), /an unknown key/],
    [config('{auth: {auth: hush}}'), /needs username and password/],
    [config('{auth: {password: hush}}'), /needs username and password/],
    [config('{tls: {cert_file: /a}}'), /both cert_file and key_file/],
    [config('{tls: {ca_file: ca.pem}}'), /ca_file must be an absolute path/],
    [config('{tls: {insecure_skip_verify: maybe}}'), /true or false/],
  ] as const) {
    t.notMatch(
      String(t.throws(() => parseRegistries(file), { code: 'config-invalid', message })),
      'hush',
    );
  }
});

t.test("registries.yaml: k3s's auths, identity_token and token are accepted", async (t) => {
  const { configs } = parseRegistries(`
auths:
  https://a.test/v1/: {username: me, password: old}
  b.test: {username: me, password: old}
configs:
  a.test: {tls: {ca_file: /ca}}
  b.test: {auth: {username: me, password: new, token: unused}}
  c.test: {auth: {identity_token: id}}
  d.test: {auth: {token: unused}}`);
  t.same(
    [...configs.values()].map(({ auth }) => auth?.password ?? auth?.identitytoken),
    ['old', 'new', 'id', undefined],
  );
  t.equal(configs.get('a.test')?.tls?.caFile, '/ca');
});
