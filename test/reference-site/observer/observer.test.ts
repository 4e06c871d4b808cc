import { globSync, readFileSync } from 'node:fs';
import t from 'tap';
import { shopBooks } from './books.ts';
import { Ledger } from './ledger.ts';
import { movedPods, unrestOf } from './pods.ts';
import { type Alert, firing, SIGNS, Silences } from './signs.ts';
import { Terminal } from './terminal.ts';
import { baselineOf, leaksBetween, MEMORY } from './usage.ts';

/** Entry `n` is sent at 10 n, and acknowledged 5 ms later. */
function ledgerOf(...ids: number[]): Ledger {
  const ledger = new Ledger('orders', 0);
  for (const id of ids) ledger.acknowledge({ id, sentMs: 10 * id, acknowledgedMs: 10 * id + 5 });
  return ledger;
}

t.test('observer: it shares no code with the product', async (t) => {
  const imports = globSync(`${import.meta.dirname}/*.ts`).flatMap((file) =>
    [...readFileSync(file, 'utf8').matchAll(/(?:from |import\(?) ?'(.+?)'/g)].map(([, at]) => at),
  );
  const outside = imports.filter((name = '') => !/^(node:|\.\/[\w-]+\.ts$)/.test(name));
  t.strictSame(new Set(outside), new Set(['tap', 'yaml']));
});

t.test('observer: an entry is owed from its acknowledgement on', async (t) => {
  const ledger = ledgerOf(1, 2, 4);
  t.equal(ledger.lossIn([1, 2, 3], 44), undefined);
  t.equal(ledger.lossIn([1, 2, 3], 45), '1 of 3 acknowledged orders are missing: 4');
  t.match(ledger.lossIn([1, 2, 4], 14), /nothing can be compared/);
  ledger.rollBack(25);
  t.equal(ledger.lossIn([1], 99), '1 of 2 acknowledged orders are missing: 2');
});

t.test('observer: a book is back only with fresh writes in a row', async (t) => {
  t.ok(ledgerOf(1, 3, 4, 5).hasStreak(3, 30));
  t.notOk(ledgerOf(1, 3, 4, 5).hasStreak(3, 31));
  t.notOk(ledgerOf(1, 3, 4, 5).hasStreak(4, 0));
  t.notOk(ledgerOf(1, 2).hasStreak(3, 0));
  t.notOk(Object.assign(ledgerOf(1, 2, 3), { failure: 'status 503' }).hasStreak(3, 0));
});

t.test('observer: a book has resumed with the first answer after its last failure', async (t) => {
  const ledger = ledgerOf(1, 2);
  t.equal(ledger.resumedMs, 0);
  ledger.failure = 'status 503';
  for (const id of [4, 5]) ledger.acknowledge({ id, sentMs: 10 * id, acknowledgedMs: 10 * id + 5 });
  t.equal(ledger.resumedMs, 45);
});

t.test('observer: an answer that breaks off is neither a list nor a receipt', async (t) => {
  for (const book of shopBooks(async () => '1\n2\n')) {
    await t.rejects(book.read(), /breaks off/);
    await t.rejects(book.write(3), /breaks off/);
  }
  t.strictSame(await shopBooks(async () => '\n1\n\n2\ndone\n')[0]?.read(), [1, 2]);
});

t.test('observer: each sign must tell in each minute of an outage', async (t) => {
  const silences = new Silences();
  const at = (seconds: number, alerts: string[], outageSinceMs = 10_000) =>
    silences.observe(
      { 'skein status --check': [], 'skein why': [], alerts },
      { outageSinceMs, atMs: seconds * 1000 },
    );
  t.strictSame(at(69, ['HostDown']), []);
  t.strictSame(at(70, []), ['skein status --check', 'skein why']);
  t.strictSame(at(129, []), ['skein status --check', 'skein why']);
  t.strictSame(at(130, []), SIGNS);
  t.strictSame(at(300, [], 250_000), []);
});

t.test('observer: a replica that gives no answer is not passed over', async (t) => {
  const terminal = new Terminal({
    alertsFile: '/dev/null',
    running: async () => ['a', 'b'],
    shell: async (host) => ({ code: 0, stdout: host === 'a' ? '{"problems":[]}' : '', stderr: '' }),
  });
  await t.rejects(terminal.signs(), /skein why on b gives no answer/);
  terminal.avoid('b');
  t.match(await terminal.views(), { length: 1, 0: { host: 'a' } }, 'unless it is the broken one');
});

t.test('observer: a replica that still starts is not silent, and hides no other', async (t) => {
  const starting = { code: 3, stdout: '', stderr: 'skein: no Skein process answers at /socket' };
  const terminal = new Terminal({
    alertsFile: '/dev/null',
    running: async () => ['a', 'b'],
    shell: async (host) =>
      host === 'a' ? { code: 0, stdout: '{"problems":[]}', stderr: '' } : starting,
  });
  t.strictSame(
    (await terminal.signs()).map((signs) => SIGNS.filter((sign) => signs[sign].length > 0)),
    [[], ['skein status --check', 'skein why']],
  );
  await terminal.signs();
  await terminal.signs();
  await t.rejects(terminal.signs(), /skein why on b gives no answer/, 'unless its start hangs');
});

t.test('observer: an alert fires until its end, and NoQuorum until a heartbeat', async (t) => {
  const alert = (alertname: string, status: Alert['status'] = 'firing'): Alert => ({
    status,
    fingerprint: alertname,
    labels: { alertname },
    annotations: { summary: 'node1' },
  });
  t.strictSame(firing([alert('HostDown'), alert('Watchdog')]), ['HostDown: node1']);
  t.strictSame(firing([alert('HostDown'), alert('HostDown', 'resolved')]), []);
  t.strictSame(firing([alert('Watchdog'), alert('NoQuorum')]), ['NoQuorum: node1']);
  t.strictSame(firing([alert('NoQuorum'), alert('Watchdog')]), []);
});

t.test(
  'observer: what moves between nodes is no leak, and what is uncounted no success',
  async (t) => {
    const nodes = (...counts: number[]) =>
      counts.map((count) => new Proxy({}, { get: (_, what) => (what === 'mounts' ? count : 1) }));
    t.strictSame(leaksBetween(nodes(9, 5), nodes(5, 9)), []);
    t.strictSame(leaksBetween(nodes(9, 5), nodes(6, 9)), ['mounts: from 9 + 5 to 6 + 9']);
    t.strictSame(leaksBetween(nodes(5, 5), nodes(9, 0)), ['mounts: a count has failed']);
  },
);

t.test('observer: each replica may hold as much memory as the first leader', async (t) => {
  const nodes = (...mib: number[]) => mib.map((one) => ({ [MEMORY]: one, mounts: one }));
  const baseline = baselineOf(nodes(84, 119, 52), 2);
  t.strictSame(
    baseline.map((node) => node[MEMORY]),
    [119, 119, 52],
  );
  t.strictSame(
    baseline.map((node) => node['mounts']),
    [84, 119, 52],
  );
});

t.test('observer: the pods are at rest only if all are ready on full replicas', async (t) => {
  const pod = (app: string, nodeName: string, status = 'True') => ({
    metadata: { name: app, labels: { app } },
    spec: { nodeName },
    status: { conditions: [{ type: 'Ready', status }] },
  });
  const replica = (node: string) => [pod('web', node), ...Array(24).fill(pod('shelf', node))];
  const others = [...replica('a'), ...replica('b'), pod('till', 'c')];
  t.strictSame(unrestOf([...others, pod('database', 'a')], ['a', 'b']), []);
  t.strictSame(unrestOf(others, ['c']), ['database has 0 pods, not 1', 'c has only 1 pods']);
  t.strictSame(unrestOf([...others, pod('database', 'a', 'False'), pod('report', 'b')], ['a']), [
    'pod database on a is not at rest',
    'pod report on b is not at rest',
  ]);
});

t.test('observer: a pod has moved even if its successor has the same name', async (t) => {
  const pod = (app: string, uid: string, deletionTimestamp = '') => ({
    metadata: { name: app, uid, labels: { app }, deletionTimestamp },
    spec: { nodeName: 'a' },
    status: {},
  });
  const before = [pod('database', '1'), pod('web', '2'), pod('till', '3'), pod('report', '4')];
  const after = [pod('database', '5'), pod('web', '2', 'now'), pod('till', '3')];
  t.strictSame(movedPods(before, after), ['pod database has left a', 'pod web has left a']);
});
