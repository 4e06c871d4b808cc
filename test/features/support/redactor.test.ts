/** What a support bundle redacts by field and by form, without knowing any value. */

import { generateKeyPairSync } from 'node:crypto';
import t, { type Test } from 'tap';
import { KnownValues } from '../../../src/features/support/cli/known-values.ts';
import { redactFile } from '../../../src/features/support/cli/redactor.ts';

const JOURNAL = '2027-01-01T03:15:00.000000+00:00 node1 skein[71]: ';

const redact = (text: string, path = 'nodes/a/skein.log') =>
  redactFile(path, text, new KnownValues());

/** The ways in which a message reaches the archive. */
const CARRIERS: readonly [string, (message: string) => string][] = [
  ['nodes/a/doctor.txt', (text) => `${text}\n"next"\n`],
  ['nodes/a/skein.log', (msg) => `${JSON.stringify({ msg, level: 'warn' })}\n`],
  ['nodes/a/skein.log', (message) => JOURNAL + JSON.stringify({ error: { message }, next: 1 })],
  ['objects/events.jsonl', (message) => JSON.stringify({ message, count: 2 })],
  ['problems.json', (cause) => JSON.stringify([{ cause }, { cause: 'next' }], null, 2)],
];

/** A row has a message, and what is left of it if that differs. */
function checkRows(test: Test, rows: readonly string[][]): void {
  for (const [text = '', expected = text] of rows)
    for (const [path, carry] of CARRIERS) test.equal(redact(carry(text), path), carry(expected));
}

t.test('support: the credentials of a proxy need no URL scheme', async (t) => {
  checkRows(t, [
    ['HTTPS_PROXY=shop:p@ss@proxy.test:3128 set', 'HTTPS_PROXY=[redacted]@proxy.test:3128 set'],
    ['"https-proxy": "shop:pw@proxy.test"', '"https-proxy": "[redacted]@proxy.test"'],
    ['http-proxy: http://shop:pw@proxy.test', 'http-proxy: http://[redacted]@proxy.test'],
    ['https-proxy: proxy.test:3128 for me@shop.test'],
  ]);
});

t.test('support: keys, tokens and the credentials of URLs are known by their form', async (t) => {
  const { privateKey } = generateKeyPairSync('ed25519');
  const pem = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  checkRows(t, [
    [pem, '[redacted]\n'],
    [`got ${JSON.stringify({ key: pem })}`, 'got {"key":"[redacted]\\n"}'],
    [`"${pem.slice(0, 60)}"`, '"[redacted]"'],
    ['join skein1.PLANTED-_x now', 'join [redacted] now'],
    ['skein-key1.PLANTED skein-fleet-1.PLANTED', '[redacted] [redacted]'],
    ['AGE-SECRET-KEY-1PLANTED', '[redacted]'],
    ['eyJhbGciOiJSUzI1.eyJhdWQiOlsi.PLANTED', '[redacted]'],
    ['skein-session.eyJhbGciOiJkaXIi..PLANTED.PLANTED.PLANTED', 'skein-session.[redacted]'],
    ['sent Bearer PLANTEDPLANTED', 'sent Bearer [redacted]'],
    ['https://me:PLAN@TED@git.example/a@b', 'https://[redacted]@git.example/a@b'],
    ['http://me:PLAN/TED@charts/a', 'http://[redacted]@charts/a'],
    ['http://a/?to=http://me:PLANTED@b', 'http://a/?to=http://[redacted]@b'],
    ['shop:PLANTED@tcp(db:3306)/shop', 'shop:[redacted]@tcp(db:3306)/shop'],
    ['me:PLANTED@registry:5000/shop', 'me:[redacted]@registry:5000/shop'],
    ['https://registry:443/a@sha256:0 shop:1@sha256:0 oidc:ada@example.com http://[::1]/a@b'],
    ['secret "db" not found in https://shop:6443/api'],
  ]);
});

t.test('support: in free text, the word after the name of a credential is removed', async (t) => {
  checkRows(t, [
    ['--db-password=PLANTED --port=1', '--db-password=[redacted] --port=1'],
    ['--db-password PLANTED --port 1', '--db-password [redacted] --port 1'],
    ['/hook?access_token=PLAN&TED failed', '/hook?access_token=[redacted] failed'],
    ['Uid=shop;Pwd=PLANTED DB_PW=PLANTED', 'Uid=shop;Pwd=[redacted] DB_PW=[redacted]'],
    ['apiKey: PLANTED', 'apiKey: [redacted]'],
    ['Authorization: token PLANTED', 'Authorization: token [redacted]'],
    ['Authorization: Bearer PLANTED', 'Authorization: Bearer [redacted]'],
    ['with bypass=true, no token: connection refused'],
    ['Enter password: '],
  ]);
});

t.test('support: after a credential in quotes, the rest of the line is removed', async (t) => {
  const values = [
    '"PLANTED" port: "1"',
    `'-PLAN TED' -v`,
    `"PLAN'TED" a`,
    `'PLAN"TED' a`,
    `'PLAN''TED' a`,
    `'PLAN TED`,
    String.raw`\"PLAN&TED too\" a`,
    String.raw`"PLAN\TED" a`,
    String.raw`"PLAN\" TED" a`,
    '"PLAN\r\u2028TED" a',
    `"${'PLANTED '.repeat(2000)}" a`,
  ];
  for (const lead of ['with password=', 'password: ', '--password '])
    checkRows(
      t,
      values.map((value) => [`${lead}${value}\nnext`, `${lead}[redacted]\nnext`]),
    );
  checkRows(t, [
    ['msg="no token=" password="PLAN TED"', 'msg="no token=[redacted]'],
    ['msg="no token=",password="PLANTED"', 'msg="no token=[redacted]'],
    ['msg="no apiKey: " password: "PLAN&TED"', 'msg="no apiKey: [redacted]'],
    ['with token=a,password="PLAN TED', 'with token=[redacted]'],
    [String.raw`got {"password":"PLAN\"\u0026TED","a":1}`, 'got {"password":[redacted]'],
    [String.raw`{\"password\":\"PLAN TED\"}`, String.raw`{\"password\":[redacted]`],
    [String.raw`{\\\"password\\\":\\\"PLANTED\\\"}`, String.raw`{\\\"password\\\":[redacted]`],
  ]);
});

t.test('support: JSON is redacted by field, and stays JSON', async (t) => {
  const recordWith = (secret: string) => ({
    db: { password: secret, clientSecret: secret, secretName: 'db', DB_PW: secret },
    headers: { authorization: secret },
    args: ['--token', secret, `--db-password=${secret}`, '--port=1'],
    env: [`API_KEY=${secret}`, { name: 'DB_PASSWORD', value: secret }, { name: 'A', value: 'b' }],
    harmless: { password: '', automountServiceAccountToken: true, a: 'token=', b: 'next' },
  });
  const [record, expected] = [
    recordWith(`PLAN "TED\n${'a'.repeat(9000)}`),
    recordWith('[redacted]'),
  ];
  t.equal(redact(JOURNAL + JSON.stringify(record)), JOURNAL + JSON.stringify(expected));
  t.strictSame(JSON.parse(redact(JSON.stringify(record, null, 2), 'a/settings.json')), expected);
  t.equal(redact('{"p\\u0061ssword":"PLANTED"}'), '{"password":"[redacted]"}');
  t.equal(redact('{"index":9007199254740993}'), '{"index":9007199254740993}');
});

t.test('support: JSON that is cut or endlessly deep leaks nothing', async (t) => {
  t.equal(redact('{"a":1,"token":"PLAN TED'), '{"a":1,"token":[redacted]');
  t.notMatch(redact('{\n"token": "PLAN TED",\n', 'nodes/a/status.json'), /PLAN|TED/);
  const deep = `${'['.repeat(100_000)}{"token":"PLANTED"}${']'.repeat(100_000)}`;
  t.notMatch(redact(deep), /PLANTED/);
});

t.test('support: a text with many beginnings of secrets is read once', async (t) => {
  for (const beginning of ['eyJ-', 'pw=', 'pw="', '://a:', 'exec: "']) {
    const before = process.cpuUsage();
    const text = redact(`${beginning.repeat(25_000)}\n a-eyJhbGciOiJSUzI1.eyJhdWQiOlsi.PLANTED`);
    t.ok(process.cpuUsage(before).user < 2e6, `${beginning} within 2 s of processor time`);
    t.ok(text.endsWith(' a-[redacted]'));
  }
});

t.test('support: errors do not quote a command, a variable or a request', async (t) => {
  const rows = [
    [
      'exec: "redis-server -a PLANTED": executable file not found in $PATH: unknown',
      'exec: [redacted]: executable file not found in $PATH: unknown',
    ],
    [
      'exec: "/run -p PLANTED": stat /run -p PLANTED: no such file or directory',
      'exec: [redacted]: no such file or directory',
    ],
    [
      'value can\'t contain null(\\x00): "A=PLANTED\\x00": unknown',
      "value can't contain null(\\x00): [redacted]: unknown",
    ],
    [
      'executable file `redis-server -a `PLANTED`` not found in $PATH: No such file or directory',
      'executable file `[redacted]` not found in $PATH: No such file or directory',
    ],
    ['open `/run -p PLANTED`: File name too long', 'open `[redacted]`: File name too long'],
    ['error SubPath `/PLANTED` must not', 'error SubPath `[redacted]` must not'],
    ['Get "http://a:81/quit?k=PLANTED": refused', 'Get "http://a:81/[redacted]": refused'],
    ['Post "https://chat/T0/PLANTED": EOF', 'Post "https://chat/[redacted]": EOF'],
    ["unknown anchor 'PLANTED' referenced", "unknown anchor '[redacted]' referenced"],
  ];
  checkRows(t, rows);
  // Docker's log is no JSON, but quotes its messages in the same way.
  checkRows(
    t,
    rows.map((row) => row.map((text) => `level=error msg=${JSON.stringify(text)}`)),
  );
});

t.test('support: any value under the name of a credential is removed', async (t) => {
  const names = ['password', 'credentials', 'SECRET_KEY_BASE', 'dbPassword2', 'apiKeys', 'PGPASS'];
  for (const name of names) {
    for (const value of ['PLANTED', 81726354, { new: 'PLANTED' }, [{ a: [81726354] }]]) {
      const json = JSON.stringify({ [name]: value });
      for (const path of ['nodes/a/skein.log', 'objects/pods.jsonl'])
        t.equal(redact(json, path), `{"${name}":"[redacted]"}`);
      t.equal(redact(`got ${json}`), `got {"${name}":[redacted]`);
    }
    t.equal(redact(`with ${name}=PLANTED a`), `with ${name}=[redacted] a`);
    t.equal(redact(`["--${name}","PLANTED"]`), `["--${name}","[redacted]"]`);
  }
  t.equal(redact('{"secret":{"name":"PLANTED"}}'), '{"secret":"[redacted]"}');
});

t.test('support: the fields that only refer to credentials stay', async (t) => {
  const outline = JSON.stringify({
    labels: { 'secrets.example/owner': 'shop', bypass: 'cache' },
    imagePullSecrets: [{ name: 'registry' }],
    volumes: [{ secret: { secretName: 'db', items: [{ key: 'password', path: 'db' }] } }],
    sources: [{ serviceAccountToken: { expirationSeconds: 3607, path: 'token' } }],
    env: [{ name: 'DB_PASSWORD', valueFrom: { secretKeyRef: { name: 'db', key: 'password' } } }],
    hard: { secrets: '10', 'count/secrets': '10' },
    topologyKey: 'zone',
  });
  t.equal(redact(outline, 'objects/pods.jsonl'), outline);
});
