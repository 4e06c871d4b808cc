/** What a support bundle keeps out, with planted secrets. */

import { generateKeyPairSync } from 'node:crypto';
import t from 'tap';
import {
  namesIn,
  outlineOf,
  outlineProblems,
  secretsIn,
} from '../../../src/features/support/cli/outline.ts';
import { Redactor } from '../../../src/features/support/cli/redactor.ts';

const base64 = (text: string) => Buffer.from(text).toString('base64');

t.test('support: a known value is removed in each spelling', async (t) => {
  const secret = 'PLANTED"a/b ü';
  const redactor = new Redactor();
  for (const value of [secret, 'first PLANTED\n  second PLANTED\n', 'true']) redactor.learn(value);
  const once = JSON.stringify(secret);
  const texts = [secret, once, JSON.stringify(once), encodeURIComponent(secret), 'second PLANTED'];
  for (const text of texts)
    t.match(redactor.redact(`a ${text} b`), /^a \W*\[redacted\]\W* b$/, text);
  t.match(redactor.redact(base64(secret)), /^\[redacted\]=*$/);
  t.equal(redactor.redact('{"ok":true}'), '{"ok":true}');
});

t.test('support: a password is known also if it is a part of a value', async (t) => {
  const redactor = new Redactor();
  redactor.learn('password="PLANTED5&ssl=1"');
  redactor.learn('DB_USER=clerks\r\nDB_PASSWORD=PLANTED1\r\n');
  redactor.learn('{"db":{"password":"PLANTED2"}}');
  redactor.learn('postgres://shop:PLANTED3@db/shop');
  const variable = { name: 'MYSQL_PWD', value: 'PLANTED4' };
  for (const secret of secretsIn('/core/pods/a/shop', variable)) redactor.learn(secret);
  t.equal(
    redactor.redact('clerks PLANTED1 PLANTED2 PLANTED3 PLANTED4 PLANTED5'),
    `clerks${' [redacted]'.repeat(5)}`,
  );
});

t.test('support: a password with escapes is known as a program prints it', async (t) => {
  const redactor = new Redactor();
  redactor.learn(String.raw`{"password":"PLAN\u0026TED\n"}`);
  redactor.learn(String.raw`password='PLAN TED\' user=shop`);
  t.equal(redactor.redact('PLAN&TED, PLAN TED'), '[redacted], [redacted]');
});

t.test('support: what follows a prompt in a script is not taken for a password', async (t) => {
  const redactor = new Redactor();
  redactor.learn('read -p "password: " answer\npassword=" PLANTED"\n');
  t.equal(redactor.redact('no answer to PLANTED'), 'no answer to[redacted]');
});

t.test('support: a word that is a name or a label stays, also if a Secret has it', async (t) => {
  const redactor = new Redactor();
  const metadata = { name: 'default', labels: { app: 'postgres', wrong: 'PLANTED1' } };
  for (const value of ['default', 'postgres', 'PLANTED1', 'planted']) redactor.learn(value);
  for (const name of namesIn({ metadata })) redactor.spare(name);
  t.equal(
    redactor.redact('default-scheduler postgres:16 PLANTED1 planted password=postgres'),
    'default-scheduler postgres:16 [redacted] [redacted] password=[redacted]',
  );
});

t.test('support: a short known value does not hide the token around it', async (t) => {
  const redactor = new Redactor();
  redactor.learn('middle');
  t.equal(redactor.redact('with skein1.aaamiddlePLANTED.'), 'with [redacted].');
});

t.test('support: keys, tokens and passwords are known by their form', async (t) => {
  const { privateKey } = generateKeyPairSync('ed25519');
  const pem = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const rows = [
    [JSON.stringify({ key: pem }), '{"key":"[redacted]\\n"}'],
    [`"${pem.slice(0, 60)}"`, '"[redacted]"'],
    ['join skein1.PLANTED-_x now', 'join [redacted] now'],
    ['skein-key1.PLANTED skein-fleet-1.PLANTED', '[redacted] [redacted]'],
    ['AGE-SECRET-KEY-1PLANTED', '[redacted]'],
    ['eyJhbGciOiJSUzI1.eyJhdWQiOlsi.PLANTED', '[redacted]'],
    ['skein-session.eyJhbGciOiJkaXIi..PLANTED.PLANTED.PLANTED', 'skein-session.[redacted]'],
    ['https://me:PLAN@TED@git.example/a@b', 'https://[redacted]@git.example/a@b'],
    ['Authorization: Bearer PLANTEDPLANTED', 'Authorization: Bearer [redacted]'],
    ['--db-password=PLANTED --port=1', '--db-password=[redacted] --port=1'],
    ['/hook?access_token=PLANTED&a=b', '/hook?access_token=[redacted]&a=b'],
    ['{\\"password\\":\\"PLANTED\\"}', '{\\"password\\":\\"[redacted]\\"}'],
    ['http://me:PLAN/TED@charts/a', 'http://[redacted]@charts/a'],
    ['shop:PLANTED@tcp(db:3306)/shop', 'shop:[redacted]@tcp(db:3306)/shop'],
    ['me:PLANTED@registry:5000/shop', 'me:[redacted]@registry:5000/shop'],
    ['Uid=shop;Pwd=PLANTED DB_PW=PLANTED', 'Uid=shop;Pwd=[redacted] DB_PW=[redacted]'],
    ['--db-password PLANTED --port 1', '--db-password [redacted] --port 1'],
    ['password: "PLANTED" port: "1"', 'password: "[redacted]" port: "1"'],
    [`--password '-PLAN TED' -v`, `--password '[redacted]' -v`],
    [String.raw`password=\"PLAN&TED too\" a`, String.raw`password=\"[redacted]\" a`],
    ['msg="no token=" password="PLANTED"', 'msg="no token="[redacted]"[redacted]"'],
    ['msg="no token=",password="PLANTED"', 'msg="no token="[redacted]"[redacted]"'],
    ['msg="no token=" password="PLAN TED"', 'msg="no token="[redacted]"[redacted]"'],
    ['msg="no apiKey: " password: "PLAN&TED"', 'msg="no apiKey: "[redacted]"[redacted]"'],
    ['apiKey: PLANTED', 'apiKey: [redacted]'],
    ['Authorization: token PLANTED', 'Authorization: token [redacted]'],
    [
      String.raw`{\\\"password\\\":\\\"PLANTED\\\"}`,
      String.raw`{\\\"password\\\":\\\"[redacted]\\\"}`,
    ],
    ['https://registry:443/a@sha256:0 shop:1@sha256:0 oidc:ada@example.com bypass=true'],
    ['{"a":"Enter password: ","b":"token="}'],
    ['secret "db" not found in https://shop:6443/api'],
  ];
  for (const [text = '', expected = text] of rows) t.equal(new Redactor().redact(text), expected);
});

t.test('support: a quoted password ends at its own quote, or where it was cut', async (t) => {
  const rows = [
    [`password="PLAN'TED" a`, 'password="[redacted]" a'],
    [`--password 'PLAN"TED' a`, `--password '[redacted]' a`],
    [String.raw`password="PLAN\TED" a`, 'password="[redacted]" a'],
    [String.raw`password="PLAN\" TED" a`, 'password="[redacted]" a'],
    [String.raw`{"password":"PLAN\"\u0026TED","a":1}`, '{"password":"[redacted]","a":1}'],
    [`password="${'PLANTED '.repeat(100)}" a`, 'password="[redacted]" a'],
    ['token=a,password="PLAN TED', 'token=[redacted]"[redacted]'],
    [`password='PLAN TED`, `password='[redacted]`],
    [`password: 'PLAN''TED' a`, `password: '[redacted]' a`],
    ['password="PLAN\r\u2028TED" a', 'password="[redacted]" a'],
    [`{"token":"${'a'.repeat(9000)}"}`, '{"token":"[redacted]"}'],
    ['{"password":"","a":"b"}'],
  ];
  const asIs = (text: string) => `${text}\nnext`;
  const logged = (msg: string) => JSON.stringify({ msg, level: 'warn' });
  const listed = (cause: string) => JSON.stringify([{ cause }, { cause: 'next' }]);
  const indented = (message: string) => JSON.stringify({ message }, null, 2);
  for (const [text = '', expected = text] of rows)
    for (const spell of [asIs, logged, listed, indented])
      t.equal(new Redactor().redact(spell(text)), spell(expected));
});

t.test('support: a word with many beginnings of a JWT is read once', async (t) => {
  const word = 'eyJ-'.repeat(25_000);
  const before = process.cpuUsage();
  const text = new Redactor().redact(`${word} a-eyJhbGciOiJSUzI1.eyJhdWQiOlsi.PLANTED`);
  t.ok(process.cpuUsage(before).user < 2e6, 'within 2 s of processor time');
  t.equal(text.slice(word.length), ' a-[redacted]');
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
    ['error SubPath `/PLANTED` must not', 'error SubPath `[redacted]` must not'],
    ['Get "http://a:81/quit?k=PLANTED": refused', 'Get "http://a:81/[redacted]": refused'],
    ['Post "https://chat/T0/PLANTED": EOF', 'Post "https://chat/[redacted]": EOF'],
    ["unknown anchor 'PLANTED' referenced", "unknown anchor '[redacted]' referenced"],
  ];
  for (const [text = '', expected] of rows) {
    t.equal(new Redactor().redact(text), expected);
    t.equal(new Redactor().redact(JSON.stringify(text)), JSON.stringify(expected));
  }
});

t.test('support: an outline has what explains a fault, and no free text', async (t) => {
  const metadata = { name: 'shop', annotations: { last: 'PLANTED' } };
  const container = {
    image: 'shop:1',
    args: ['PLANTED'],
    env: [{ name: 'DB_PASSWORD', value: 'PLANTED' }],
    livenessProbe: { exec: { command: ['PLANTED'] }, httpGet: { path: '/PLANTED' } },
  };
  const pod = {
    metadata,
    spec: { containers: [container] },
    status: { containerStatuses: [{ state: { terminated: { exitCode: 3, message: 'PLANTED' } } }] },
  };
  const conditions = [{ type: 'Ready', status: 'False', extra: 'PLANTED' }];
  const custom = { metadata, spec: { a: 'PLANTED' }, status: { a: 'PLANTED', conditions } };
  const rows: [string, Record<string, unknown>, RegExp][] = [
    ['/core/pods/a/shop', pod, /"shop:1".*"DB_PASSWORD".*"exitCode":3/],
    ['/core/secrets/a/shop', { metadata, data: { a: 'PLANTED' } }, /"shop"/],
    ['/core/configmaps/a/shop', { metadata, data: { a: 'PLANTED' } }, /"shop"/],
    ['/core/events/a/shop', { metadata, reason: 'Unhealthy', message: 'PLANTED' }, /Unhealthy/],
    ['/core/events/a/shop', { metadata, reason: 'Failed', message: 'no image' }, /no image/],
    ['/apps/controllerrevisions/a/shop', { metadata, data: 'PLANTED' }, /"shop"/],
    ['/storage.k8s.io/storageclasses//shop', { metadata, parameters: { a: 'PLANTED' } }, /"shop"/],
    ['/skein.io/bundles//shop', custom, /"type":"Ready","status":"False"/],
    ['/batch.example.com/tills/a/shop', custom, /"shop"/],
  ];
  for (const [key, object, kept] of rows) {
    const text = JSON.stringify(outlineOf(key, object));
    t.notMatch(text, /PLANTED/, key);
    t.match(text, kept, key);
  }
  t.strictSame(secretsIn('/core/pods/a/shop', pod), ['PLANTED']);
  const data = { token: base64('PLANTED'), namespace: base64('default') };
  t.strictSame(secretsIn('/core/secrets/a/shop', { data }), ['PLANTED']);
  const problems = [
    { subject: { namespace: 'a' }, cause: 'exits: PLANTED', remedies: ['PLANTED'] },
    { subject: { kind: 'Node' }, cause: 'its disk is full' },
  ];
  const outlined = JSON.stringify(outlineProblems({ problems } as never));
  t.strictSame([outlined.includes('PLANTED'), outlined.includes('disk is full')], [false, true]);
});
