/** Which values of a cluster's objects a support bundle removes, with planted secrets. */

import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { pack } from 'tar-stream';
import { digestOfWord } from '../../../src/extension/secrecy/secret-words.ts';
import { KnownValues } from '../../../src/features/support/cli/known-values.ts';
import { outlineOf } from '../../../src/features/support/cli/outline.ts';
import { redactFile } from '../../../src/features/support/cli/redactor.ts';
import { SecretFinder } from '../../../src/features/support/cli/secret-finder.ts';

type Stored = readonly [key: string, object: Record<string, unknown>];
type Redact = (text: string, path?: string) => string;

const base64 = (data: string | Buffer) => Buffer.from(data).toString('base64');
const gzipped = (value: unknown) => gzipSync(JSON.stringify(value));

function secretOf(data: Record<string, string | Buffer>, type = 'Opaque'): Stored {
  const entries = Object.entries(data).map(([name, value]) => [name, base64(value)]);
  return ['/core/secrets/a/db', { type, data: Object.fromEntries(entries) }];
}
const secretsOf = (...values: (string | Buffer)[]) => values.map((value) => secretOf({ value }));

async function archiveOf(files: Record<string, string | Buffer>): Promise<Buffer> {
  const tar = pack();
  for (const [name, text] of Object.entries(files)) tar.entry({ name }, text);
  tar.finalize();
  return gzipSync(await buffer(tar as AsyncIterable<Uint8Array>));
}

async function redactorFor(objects: readonly Stored[]): Promise<Redact> {
  const known = new KnownValues();
  const finder = new SecretFinder(known);
  for (const [key, object] of objects) {
    if (!(await finder.search(key, object))) throw new Error(`${key} was not searched`);
    known.noteShown(outlineOf(key, object));
  }
  return (text, path = 'nodes/a/skein.log') => redactFile(path, text, known);
}

/** The text as it is left in an event's message. */
const inEvent = (redact: Redact, message: string): string =>
  JSON.parse(redact(JSON.stringify({ message }), 'objects/events.jsonl')).message;
const planted = (count: number) =>
  Array.from({ length: count }, (_, at) => `PLANTED${at}`).join(' ');
const redacted = (count: number) => Array(count).fill('[redacted]').join(' ');

t.test('support: a known value is removed in each spelling', async (t) => {
  const secret = 'PLANTED"a/b& ü';
  const latin1 = Buffer.from('PLANTEDä', 'latin1');
  const redact = await redactorFor(
    secretsOf(secret, 'first PLANTED\n  second PLANTED\n', 'true', latin1),
  );
  const once = JSON.stringify(secret);
  const texts = [secret, once, JSON.stringify(once), once.replace('&', '\\u0026')];
  for (const text of [...texts, encodeURIComponent(secret), 'second PLANTED', String(latin1)])
    t.match(redact(`a ${text} b`), /^a \W*\[redacted\]\W* b$/, text);
  t.match(redact(base64(secret)), /^\[redacted\]=*$/);
  t.equal(redact('{"ok":true}'), '{"ok":true}');
});

t.test('support: a known value is removed as a key, a number and an object', async (t) => {
  const redact = await redactorFor(secretsOf('PLANTED', '4711081542', '{"pin":"1234"}'));
  t.equal(
    redact('{"PLANTED":4711081542,"a":{"pin":"1234"},"b":1}'),
    '{"[redacted]":"[redacted]","a":"[redacted]","b":1}',
  );
});

t.test('support: a password is known also if it is a part of a value', async (t) => {
  const container = {
    env: [
      { name: 'MYSQL_PWD', value: 'PLANTED4' },
      { name: 'DB', value: 'postgres://shop:PLANTED5@db/shop' },
    ],
    args: ['--password', 'PLANTED6', '--api-key=PLANTED7'],
  };
  const redact = await redactorFor([
    ...secretsOf(
      'password="PLANTED0&ssl=1"',
      'DB_USER=clerks\r\nDB_PASSWORD=PLANTED1\r\n',
      '{"db":{"password":"PLANTED2"}}',
      'postgres://shop:PLANTED%33@db/shop',
      JSON.stringify({ auths: { registry: { auth: base64('me:PLANTED8') } } }),
    ),
    ['/core/pods/a/shop', { spec: { containers: [container] } }],
  ]);
  t.equal(redact(`clerks ${planted(9)}`), `clerks ${redacted(9)}`);
  t.equal(redact(planted(5), 'nodes/a/network.txt'), redacted(5));
});

t.test('support: a password with escapes is known as a program prints it', async (t) => {
  const redact = await redactorFor(
    secretsOf(
      String.raw`{"password":"PLAN\u0026TED\n"}`,
      String.raw`password='PLAN TED\' user=shop`,
    ),
  );
  t.equal(redact('PLAN&TED, PLAN TED'), '[redacted], [redacted]');
});

t.test('support: what follows a prompt in a script is not taken for a password', async (t) => {
  const redact = await redactorFor(secretsOf('read -p "password: " answer\npassword=" PLANTED"\n'));
  t.equal(redact('no answer to PLANTED'), 'no answer to[redacted]');
});

t.test('support: a word that is a name or a label stays, also if a Secret has it', async (t) => {
  const metadata = { name: 'default', labels: { app: 'postgres', wrong: 'PLANTED1' } };
  const redact = await redactorFor([
    ...secretsOf('default', 'postgres', 'PLANTED1', 'planted'),
    secretOf({ token: 'PLANTED2', namespace: 'kube-system' }),
    ['/core/pods/a/default', { metadata }],
  ]);
  t.equal(
    redact('default-scheduler postgres:16 kube-system PLANTED1 PLANTED2 planted password=postgres'),
    `default-scheduler postgres:16 kube-system ${redacted(3)} password=[redacted]`,
  );
});

t.test('support: a short known value does not hide the token around it', async (t) => {
  const redact = await redactorFor(secretsOf('middle'));
  t.equal(redact('with skein1.aaamiddlePLANTED.'), 'with [redacted].');
});

t.test('support: every value of a file in a Secret is known', async (t) => {
  const redact = await redactorFor(
    secretsOf(
      'licences:\n  - { seat: PLANTED0 }\n---\nfile: |\n  inner:\n    seat: "PLANTED1"\n',
      '{"seats":["PLANTED2"],"serial":12345678901234567}',
      'export SEAT="PLANTED3"\n[site]\nseat = PLANTED4\n',
      'seat: PLANTED5\nseat: *PLANTED6\n\tbroken: [\n',
      gzipped({ seat: 'PLANTED7' }),
      await archiveOf({ 'etc/app.yaml': 'seat: PLANTED8' }),
    ),
  );
  t.equal(inEvent(redact, `${planted(9)} 12345678901234567`), redacted(10));
});

t.test('support: the values of charts are known wherever Skein and Helm store them', async (t) => {
  const chartWith = async (seat: string) =>
    base64(
      await archiveOf({
        'till/Chart.yaml': 'description: cannot range',
        'till/templates/a.yaml': '{{ range .Values.licences }}\n',
        'till/values.yaml': `licences: ${seat}`,
      }),
    );
  const manifestWith = (seat: string) =>
    `kind: Service\nspec: { type: LoadBalancer }\n---\nkind: Secret\ndata: { a: ${base64(seat)} }`;
  const content = {
    chart: await chartWith('PLANTED0'),
    files: [
      { name: 'templates/a.yaml', text: manifestWith('PLANTED1') },
      { name: 'b.yaml', gzip: base64(gzipSync('kind: Secret\nstringData: { a: PLANTED2 }')) },
    ],
  };
  const releaseWith = (seat: string) => ({
    info: { description: 'cannot range' },
    config: { seat },
    chart: { values: { seat: 'PLANTED6' }, files: [{ name: 'key', data: base64('PLANTED7\n') }] },
    manifest: manifestWith('PLANTED8'),
    hooks: [{ path: 'templates/a.yaml', manifest: manifestWith('PLANTED9') }],
  });
  const folder = { spec: { content, values: { seat: 'PLANTED3' } } };
  const redact = await redactorFor([
    secretOf({ 'folder.json.gz': gzipped(folder) }, 'skein.io/git-folder'),
    secretOf({ chart: await chartWith('PLANTED4') }),
    secretOf({ release: base64(gzipped(releaseWith('PLANTED5'))) }, 'helm.sh/release.v1'),
    secretOf({ json: '{"values":{"seat":"PLANTED-a"}}' }, 'skein.io/bundle'),
    ['/core/configmaps/a/r', { data: { release: base64(gzipped(releaseWith('PLANTED-b'))) } }],
    ['/helm.cattle.io/helmcharts/a/r', { spec: { valuesContent: 'seat: PLANTED-c' } }],
  ]);
  const cause = 'templates/a.yaml: LoadBalancer: {{ range .Values.licences }} cannot range over';
  t.equal(
    inEvent(redact, `${cause} ${planted(10)} PLANTED-a PLANTED-b PLANTED-c`),
    `${cause} ${redacted(13)}`,
  );
});

t.test('support: a decrypted word is known by its digest', async (t) => {
  const digests = (...words: string[]) => words.map(digestOfWord);
  const secretWords = digests('PLANTED0', 'hunter', '4711', 'true', 'status');
  const listed = { name: '.secret-words.yaml', text: `# ${digests('PLANTED1')}\n` };
  const redact = await redactorFor([
    secretOf({ 'folder.json.gz': gzipped({ secretWords }) }, 'skein.io/git-folder'),
    secretOf({ json: JSON.stringify({ files: [listed] }) }, 'skein.io/bundle'),
    secretOf({ 'secret-words': digests('PLANTED2', 'other').join(' ') }),
  ]);
  t.equal(inEvent(redact, `true map[a:${planted(3)} hunter 4711]`), `true map[a:${redacted(5)}]`);
  t.equal(
    redact('{"status":{"host":"PLANTED0.example","port":4711}}', 'objects/pods.jsonl'),
    '{"status":{"host":"[redacted].example","port":4711}}',
  );
});

t.test('support: the ordinary settings of a chart do not garble the archive', async (t) => {
  const values = 'image: shop/till:1.2\nmode: server\nlisten: 0.0.0.0\npath: /var/lib\n';
  const pod = { spec: { containers: [{ image: 'shop/till:1.2', workingDir: '/var/lib/till' }] } };
  const redact = await redactorFor([...secretsOf(values), ['/core/pods/a/till', pod]]);
  const message = 'pulling shop/till:1.2: the server is down';
  t.equal(inEvent(redact, message), message);
  t.equal(redact(JSON.stringify(pod), 'objects/pods.jsonl'), JSON.stringify(pod));
  t.equal(redact('inet 10.0.0.0/8', 'nodes/a/network.txt'), 'inet 10.0.0.0/8');
});

t.test('support: a value that cannot be opened is reported, and stops no other', async (t) => {
  const bomb = gzipSync(Buffer.alloc(33 * 1024 * 1024));
  for (const value of [bomb, gzipped({ a: 'b' }).subarray(0, 14)]) {
    const known = new KnownValues();
    const [key, object] = secretOf({ before: 'a: PLANTED0', value, after: 'a: PLANTED1' });
    t.equal(await new SecretFinder(known).search(key, object), false);
    t.equal(redactFile('nodes/a/skein.log', planted(2), known), redacted(2));
  }
});

t.test('support: a password is known in files that are neither JSON nor YAML', async (t) => {
  const rows = [
    ['# shop\ndb:5432:shop:clerk:hunter\n*:*:*:me:other\n', 'hunter'],
    [String.raw`db:*:shop:clerk:PLAN\:T\\ED`, String.raw`PLAN:T\ED`],
    ['port 6379\nrequirepass hunter\n', 'hunter'],
    ['# note: none\nmasterauth "PLAN \\"TED"\nsave: no', 'PLAN "TED'],
    ['machine git.example login me password hunter', 'hunter'],
    ['[client]\npassword   =   hunter\n', 'hunter'],
    ['<server><password>hunter</password></server>', 'hunter'],
    ['<?xml version="1.0"?>\n<password>\n  PLAN&amp;T&#69;D\n</password>', 'PLAN&TED'],
    ['<a><password><![CDATA[PLAN<TED]]></password></a>', 'PLAN<TED'],
    ['<add value="hunter" key="db.password"/>', 'hunter'],
    ['<entry key="db.password">hunter</entry>', 'hunter'],
    ['<name>db.password</name>\n<value>hunter</value>', 'hunter'],
    ['password: { new: hunter }', 'hunter'],
    ['SECRET_KEY_BASE: hunter', 'hunter'],
    ['config: requirepass hunter', 'hunter'],
    ['user default on >PLANTED0 ~*', 'PLANTED0'],
    ['"clerk" "PLANTED0"', 'PLANTED0'],
    ["CREATE USER clerk IDENTIFIED BY 'PLANTED0';", 'PLANTED0'],
  ];
  for (const [file = '', password] of rows)
    for (const value of [file, await archiveOf({ 'etc/file': file })]) {
      const redact = await redactorFor(secretsOf(value));
      t.equal(redact(`refused ${password} twice`), 'refused [redacted] twice', file);
    }
});

t.test('support: the words, names and images in such files stay', async (t) => {
  const pod = { spec: { containers: [{ image: 'shop/postgres16:16.4-r1' }] } };
  const redact = await redactorFor([
    ...secretsOf(
      '# password required\nappendonly always\necho password authentication uses sha256\n',
      '<db><name>orders</name><passwordFile>missing</passwordFile><mode>server</mode></db>',
      'credentials: { secretKeyRef: { name: db-login, key: password }, type: static }',
      'image: { repository: shop/postgres16, tag: 16.4-r1 }',
    ),
    ['/core/secrets/a/db-login', { metadata: { name: 'db-login' } }],
    ['/core/pods/a/db', pod],
  ]);
  const message =
    'password authentication always required: sha256 of static server orders is missing in ' +
    'db-login for shop/postgres16:16.4-r1';
  t.equal(inEvent(redact, message), message);
});

t.test('support: the archives of subcharts are opened, within one limit', async (t) => {
  const inner = await archiveOf({ 'cache/values.yaml': 'seat: PLANTED-a' });
  const db = await archiveOf({ 'db/values.yaml': 'seat: PLANTED-b', 'db/charts/c.tgz': inner });
  const redact = await redactorFor(secretsOf(await archiveOf({ 'till/charts/db.tgz': db })));
  t.equal(inEvent(redact, 'PLANTED-a PLANTED-b'), redacted(2));

  const large = await archiveOf({ 'db/logo': Buffer.alloc(17 * 1024 * 1024, 0xff) });
  for (const files of [{ 'a.tgz': large, 'b.tgz': large }, { 'a.tgz': db.subarray(0, 30) }]) {
    const [key, object] = secretOf({ chart: await archiveOf(files) });
    t.equal(await new SecretFinder(new KnownValues()).search(key, object), false);
  }
});

t.test('support: the start of a truncated value is removed', async (t) => {
  const redact = await redactorFor(
    secretsOf('PLANTED.0123456789abcdefghij', 'seat: SEATED-0123456789abcdefghij'),
  );
  const rows = [
    ['cannot unmarshal !!str `PLANTED...` into', 'cannot unmarshal !!str `[redacted]...` into'],
    ['got SEATED-01…', 'got [redacted]…'],
    ['got "PLANTED.01234567" instead', 'got "[redacted]" instead'],
    ['got SEATED-0123456789abc', 'got [redacted]'],
  ];
  for (const [text = '', expected] of rows) t.equal(inEvent(redact, text), expected);
});

t.test('support: a name that only begins like a known value stays', async (t) => {
  const redact = await redactorFor([
    ...secretsOf(
      'shop-database-primary.default.svc',
      'image: example/shop/till:1.25\npath: /var/lib/shop/orders/new\nroom: waiting-room',
    ),
    ['/core/services/a/b', { metadata: { name: 'shop-database-primary' } }],
  ]);
  const message =
    'waiting... for shop-database-primary and shop-database-proxy: example/shop/till:1.3 lacks ' +
    '/var/lib/shop/orders';
  t.equal(inEvent(redact, message), message);
});
