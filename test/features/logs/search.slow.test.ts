/** Searches over the API, with real files, gzip and grep. */

import { randomInt } from 'node:crypto';
import { readdir, readFile, truncate } from 'node:fs/promises';
import t from 'tap';
import { serveBytes } from '../../../src/extension/byte-stream.ts';
import { searchCluster } from '../../../src/features/logs/api/search-cluster.ts';
import { filesIn, folderOf } from '../../../src/features/logs/keep/kept-files.ts';
import { SEARCH_PROTOCOL } from '../../../src/features/logs/protocol/stream.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { until } from '../../support/until.ts';
import { podOf, type Written } from './log-files.ts';
import { LogCluster, type LogNode } from './support.ts';

/** After the namespace was made. */
const START_MS = Date.now() + 3_600_000;
const at = (seconds: number): number => START_MS + seconds * 1000;
const iso = (seconds: number): string => new Date(at(seconds)).toISOString();
const said = (...seconds: number[]): Written[] => seconds.map((one) => [at(one), `line ${one}`]);
const many = (count: number, text: (index: number) => string): Written[] =>
  Array.from({ length: count }, (_, index) => [at(0) + index, text(index)]);
/** They make a file so large that programs read it. */
const PADDING = many(2_000, () => `#${randomInt(2 ** 47)}`);
const SHOP = { kind: 'Deployment', name: 'shop' };
const ofShop = (hash: string) =>
  podOf(`ReplicaSet/shop-${hash}`, { app: 'shop', 'pod-template-hash': hash });

async function packed(node: LogNode, run: { namespace: string; id: string }) {
  const files = () => filesIn(folderOf(`${node.directory}/kept-logs`, run));
  await until(async () => (await files()).every(({ isPacked }) => isPacked));
  return files();
}

/** The programs that this process has started, and that still run. */
const children = async () =>
  (await readFile(`/proc/self/task/${process.pid}/children`, 'utf8')).trim();

t.test('logs: a time with fewer digits than a line has includes that line', async (t) => {
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a');
  const secondMs = Math.ceil(START_MS / 1000) * 1000;
  const lines = [-1, 0, 250, 259, 260, 999, 1000].map((ms): Written => [secondMs + ms, `${ms}`]);
  await node.run({ pod: 'p', files: [lines] });
  const within = async (fraction: string) => {
    const time = new Date(secondMs).toISOString().replace('.000', fraction);
    return (await cluster.search({ sinceTime: time, untilTime: time })).lines;
  };
  t.same(await within('.25'), ['p 250', 'p 259']);
  t.same(await within(''), ['p 0', 'p 250', 'p 259', 'p 260', 'p 999']);
});

t.test("logs: lines that Docker has written after their container's end are found", async (t) => {
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a');
  await node.ran({ pod: 'burst', files: [said(1, 14)], ended: { atMs: at(2), exitCode: 0 } });
  await node.ran({ pod: 'quiet', files: [said(12)] });
  t.same((await cluster.search({ sinceTime: iso(13) })).lines, ['burst line 14']);
  t.same((await cluster.search({ tailLines: '1' })).lines, ['burst line 14']);
});

t.test('logs: living and removed containers of all nodes are merged by time', async (t) => {
  const cluster = await LogCluster.start(t);
  const [a, b] = [await cluster.addNode('a'), await cluster.addNode('b')];
  await packed(b, await b.ran({ pod: 'old', metadata: ofShop('1'), files: [said(1), said(3, 6)] }));
  await a.ran({ pod: 'old2', container: 'init', metadata: ofShop('1'), files: [said(2, 4)] });
  await a.run({ pod: 'new', metadata: ofShop('2'), files: [said(5), said(70)] });
  await a.run({ pod: 'other', metadata: podOf('ReplicaSet/shop-api-1'), files: [said(2)] });
  await a.ran({ pod: 'foreign', namespace: 'bank', metadata: ofShop('1'), files: [said(2)] });
  const numbers = async (query: Record<string, string>) =>
    (await cluster.search({ ...SHOP, ...query })).lines.map((line) => Number(line.split(' ')[2]));

  const { lines, end, sources } = await cluster.search(SHOP);
  t.same(lines.slice(0, 3), ['old line 1', 'old2 line 2', 'old line 3']);
  t.strictSame(end, {
    type: 'end',
    isComplete: true,
    selected: 3,
    unasked: [],
    gaps: [],
    isRestricted: false,
  });
  t.match(sources.at(-1), { node: 'b', pod: 'old', ended: { exitCode: 1 } });
  t.same(await numbers({}), [1, 2, 3, 4, 5, 6, 70]);
  t.same(await numbers({ sinceTime: iso(3), untilTime: iso(5) }), [3, 4, 5]);
  t.same(await numbers({ tailLines: '3' }), [5, 6, 70]);
  t.same(await numbers({ tailLines: '2', untilTime: iso(4) }), [3, 4]);
  t.same(await numbers({ tailLines: '2', grep: '[1-3]$' }), [2, 3]);
  t.same(await numbers({ tailLines: '0' }), []);
  t.same(await numbers({ container: 'init' }), [2, 4]);
  t.same(await numbers({ labelSelector: 'pod-template-hash!=1' }), [5, 70]);
  t.same(await numbers({ kind: 'Pod', name: 'old' }), [1, 3, 6]);
  t.match(await cluster.search({ ...SHOP, sinceTime: iso(99) }), { end: { selected: 3 } });
  t.equal((await cluster.search({ ...SHOP, name: 'shpo' })).end.selected, 0);
});

t.test('logs: a pattern matches the message, and not the JSON around it', async (t) => {
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a');
  const texts = ['GET <b> & "c"', 'Größe\t1', 'time out\r', '-v $(exit 3)', ''];
  await packed(
    node,
    await node.ran({ pod: 'p', files: [[...PADDING, ...many(5, (index) => `${texts[index]}`)]] }),
  );
  const found = async (grep: string, more = {}) =>
    (await cluster.search({ grep, ...more })).lines.map((line) => line.slice(2));
  t.same(await found('stdout|log|u003c|Z'), []);
  t.same(await found('^GET <b> & "c"$'), [texts[0]]);
  t.same(await found('GRÖ.E\\s1', { ignoreCase: 'true' }), [texts[1]]);
  t.same(await found('time.*out$'), ['time out']);
  t.same(await found('-v \\$\\(exit'), [texts[3]]);
  t.same(await found('\\\\d|\\(?\\btime\\W'), ['time out']);
  t.same(await found('^$'), ['']);
  await node.run({ pod: 'q', files: [[...PADDING, ...said(9, 10)]] });
  t.same(await found('LINE 9', { ignoreCase: 'true' }), ['line 9']);
  t.same(await found('', { tailLines: '2' }), ['line 9', 'line 10']);
  t.equal((await found('')).length, 2 * PADDING.length + 7);
});

t.test('logs: bad parameters are refused by name', async (t) => {
  const cluster = await LogCluster.start(t);
  await cluster.addNode('a');
  const cases: [Record<string, string>, RegExp][] = [
    [{ namespace: '' }, /namespace is required/],
    [{ follow: 'true' }, /unknown parameter "follow"/],
    [{ kind: 'Service', name: 'x' }, /kind: expected one of Pod, Deployment/],
    [{ kind: 'Pod' }, /name is required/],
    [{ labelSelector: 'a in' }, /^labelSelector: /],
    [{ sinceTime: 'yesterday' }, /sinceTime: expected a time/],
    [{ sinceSeconds: '1', untilSeconds: '2' }, /later than until/],
    [{ tailLines: '10001' }, /tailLines: at most 10000/],
    [{ grep: 'a\nb' }, /grep: expected one line/],
    [{ grep: '\\d+ms' }, /^grep: grep -E does not know \\d; write \[0-9\]/],
    [{ grep: '(?i)error' }, /^grep: grep -E does not know \(\?;/],
    [{ grep: '(a' }, /grep -E fails with this pattern: .*Unmatched \(/],
    [{ grep: '((a{999}){999}){999}' }, /grep -E fails with this pattern/],
  ];
  for (const [query, message] of cases)
    t.match(await cluster.search(query), { code: 400, message });
  t.match(await cluster.search({ namespace: '../shop' }), { code: 404 });
});

t.test('logs: nodes that are down, old, silent or malformed are named', async (t) => {
  const cluster = await LogCluster.start(t);
  await (await cluster.addNode('a')).run({ pod: 'p', files: [said(1)] });
  cluster.network.kill((await cluster.addMember('down')).self);
  const answer = (...records: object[]) =>
    async function* () {
      for (const record of records) yield Buffer.from(`${JSON.stringify(record)}\n`);
    };
  const listed = { type: 'listed', selected: 0 };
  const forged = { type: 'line', source: 0, time: `${iso(0).slice(0, -1)}000000Z`, text: 'x' };
  serveBytes(await cluster.addMember('forger'), SEARCH_PROTOCOL, answer(listed, forged));
  const source = { pod: 'p', podUid: 'u', container: 'c', restartCount: 0 };
  const sources = [{ ...source, startedAt: '2027-13-01T00:00:00.000000000Z' }];
  const over = { type: 'end', isKeeping: true };
  const undated = answer({ type: 'sources', sources }, listed, over);
  serveBytes(await cluster.addMember('undated'), SEARCH_PROTOCOL, undated);
  const negative = answer({ ...listed, selected: -1 }, over);
  serveBytes(await cluster.addMember('negative'), SEARCH_PROTOCOL, negative);
  serveBytes(await cluster.addMember('short'), SEARCH_PROTOCOL, answer(listed));
  serveBytes(await cluster.addMember('old'), SEARCH_PROTOCOL, () => {
    // What the mesh throws for a protocol that the peer lacks.
    throw new SkeinError('remote-failed', 'not served');
  });
  const { lines, end } = await cluster.search();
  t.same(lines, ['p line 1']);
  t.match(end, {
    isComplete: false,
    unasked: [
      { node: 'down', reason: 'unreachable' },
      { node: 'forger', reason: 'failed', message: /malformed/ },
      { node: 'negative', reason: 'failed', message: /selected/ },
      { node: 'old', reason: 'outdated' },
      { node: 'short', reason: 'failed', message: /broke off/ },
      { node: 'undated', reason: 'failed', message: /startedAt/ },
    ],
  });

  (await cluster.addMember('silent')).handle(SEARCH_PROTOCOL, () => {});
  const options = { signal: new AbortController().signal, node: 'silent', listMsMax: 50 };
  const batches =
    cluster.searched && searchCluster(cluster.searched, { namespace: 'shop' }, options);
  t.match((await Array.fromAsync(batches ?? [])).flat(), [
    { unasked: [{ node: 'silent', reason: 'unreachable' }] },
  ]);
});

t.test(
  'logs: a damaged file or a failing Docker spares the other lines, and is told',
  async (t) => {
    const cluster = await LogCluster.start(t);
    const node = await cluster.addNode('a');
    const run = await node.ran({ pod: 'p', files: [PADDING, said(1), said(2)] });
    const [large, small] = await packed(node, run);
    await truncate(`${large?.path}`, 9_000);
    await truncate(`${small?.path}`, 20);
    const damaged = await cluster.search({ grep: 'line' });
    t.same(damaged.lines, ['p line 2']);
    t.match(damaged.end.unasked, [
      { reason: 'failed', message: /log of p\/app cannot be read: gzip/ },
    ]);
    node.dockerFailure = new Error('no socket');
    const kept = await cluster.search({ grep: 'line' });
    t.same(kept.lines, ['p line 2']);
    t.match(kept.end, { isComplete: false, unasked: [{ message: /runtime fails: no socket/ }] });
  },
);

t.test('logs: the answer says when the asked time reaches back before what is kept', async (t) => {
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a', { containerLogMaxFiles: 2 });
  await node.ran({ pod: 'p', files: [said(10), said(20, 21)] });
  const gaps = async (query = {}) => (await cluster.search(query)).end.gaps;
  t.match(await gaps(), [{ node: 'a', keptSince: iso(12).slice(0, 19) }], 'rotated away');
  t.same(await gaps({ sinceTime: iso(15) }), []);
  t.same(await gaps({ tailLines: '2' }), []);
  const off = await cluster.addNode('b', { keptLogsMib: 0 });
  await off.ran({ pod: 'q', files: [said(30)] });
  t.same(await gaps({ sinceTime: iso(15) }), [{ node: 'b' }]);
  t.same(await readdir(off.directory), []);
});

t.test('logs: a namespace that is made again does not read those of the one before', async (t) => {
  const cluster = await LogCluster.start(t);
  const { server } = cluster;
  const node = await cluster.addNode('a');
  const spec = { containers: [{ name: 'app', image: 'x' }] };
  const pod = await server.create('/api/v1/namespaces/shop/pods', {
    metadata: { name: 'p' },
    spec,
  });
  // With a clock that is ahead, only the namespace's uid tells them apart.
  await node.ran({ pod: 'p', podUid: pod.body.metadata.uid, files: [said(1)] });
  t.same((await cluster.search()).lines, ['p line 1']);
  const keys = [
    '/core/namespaces//shop',
    '/core/serviceaccounts/shop/default',
    '/core/pods/shop/p',
  ];
  await server.store.transact({
    checks: [],
    operations: keys.map((key) => ({ op: 'delete', key })),
  });
  await server.createNamespace('shop');
  // The node was down meanwhile, and removes this one only now.
  const metadata = { ...podOf('Job/x'), creationTimestamp: '2020-01-01T00:00:00Z' };
  await node.ran({ pod: 'late', metadata, files: [said(2)] });
  await node.ran({ pod: 'own', files: [said(3)] });
  t.same((await cluster.search()).lines, ['own line 3']);
});

t.test(
  'logs: readers that stall hold four searches, and their programs end with them',
  async (t) => {
    const cluster = await LogCluster.start(t);
    const node = await cluster.addNode('a');
    const files = Array(4).fill(many(1_000, (index) => `${index}`.padEnd(10_000, 'x')));
    await packed(node, await node.ran({ pod: 'p', files }));
    const readers = [];
    for (const _ of Array(4))
      readers.push(await cluster.server.open('/skein/v1/logs?namespace=shop'));
    t.match(await cluster.search(), { code: 429, message: /4 searches of shop are running/ });
    await cluster.server.createNamespace('bank');
    t.equal((await cluster.search({ namespace: 'bank' })).end.isComplete, true);
    await until(async () => (await children()) !== '');
    for (const reader of readers) reader.destroy();
    await until(async () => (await children()) === '');
    t.equal((await cluster.search({ tailLines: '1' })).lines.length, 1);
    t.match((await cluster.search({ tailLines: '1000' })).end.unasked, [
      { message: /ask for fewer/ },
    ]);
  },
);

t.test('logs: a pattern that backtracks without end is stopped', async (t) => {
  t.setTimeout(120_000);
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a');
  await node.run({ pod: 'p', files: [many(2_000, () => `${'a'.repeat(200)}cb`)] });
  const { end } = await cluster.search({ grep: '^(a*)(a*)(a*)(a*)\\1\\2\\3\\4b' });
  t.match(end.unasked, [{ message: /fails with this pattern: (it takes over 5 s|.*memory)/ }]);
});

t.test("logs: containerd's are searched like Docker's, live, kept and compressed", async (t) => {
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a');
  const runtime = 'containerd';
  await node.ran({ pod: 'old', files: [said(3)] });
  // Rotations have cut two lines.
  const files: Written[][] = [
    [...PADDING, [at(4), 'li', 'P']],
    [[at(5), 'ne 4'], ...PADDING.map(([, text]): Written => [at(5.5), text]), [at(6), 'l', 'P']],
    [[at(7), 'ine 6'], ...said(8)],
  ];
  const kept = await node.ran({ pod: 'p', runtime, files });
  await node.run({ pod: 'live', runtime, files: [[[at(9), 'lin', 'P']], [[at(10), 'e 9']]] });
  const all = ['old line 3', 'p line 4', 'p line 6', 'p line 8', 'live line 9'];
  for (const state of ['plain', 'compressed']) {
    t.same((await cluster.search({ grep: '^line [0-9]$' })).lines, all, state);
    t.same((await cluster.search({ grep: '^[^#]' })).lines, all, 'without their halves');
    t.same((await cluster.search({ tailLines: '3' })).lines, all.slice(-3));
    t.same((await cluster.search({ sinceTime: iso(6) })).lines, all.slice(-3));
    await packed(node, kept);
  }
});

t.test('logs: a line that was stored a minute after the end is found by its time', async (t) => {
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a');
  const ended = { atMs: at(2), exitCode: 0, loggedAtMs: at(62) };
  await node.ran({ pod: 'p', files: [said(1, 62)], ended });
  t.same((await cluster.search({ sinceTime: iso(60) })).lines, ['p line 62']);
});

t.test('logs: the answer is incomplete if it covers an end that may lack lines', async (t) => {
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a');
  const ended = { atMs: at(2), exitCode: 1, mayLackLastLines: true };
  await node.run({ pod: 'live', files: [said(1)], ended });
  await node.ran({ pod: 'kept', files: [said(0)], ended });
  await node.ran({ pod: 'fine', files: [said(60)] });
  for (const name of ['live', 'kept']) {
    const { lines, end } = await cluster.search({ kind: 'Pod', name });
    t.equal(lines.length, 1);
    const message = `the last lines of ${name}/app may be missing`;
    t.match(end, { isComplete: false, unasked: [{ node: 'a', message }] });
  }
  const others = [{ sinceTime: iso(30) }, { untilTime: iso(1) }, { tailLines: '1' }];
  for (const query of [...others, { kind: 'Pod', name: 'fine' }])
    t.ok((await cluster.search(query)).end.isComplete, JSON.stringify(query));
});

t.test('logs: the notice of lost last lines does not hide that of earlier ones', async (t) => {
  const cluster = await LogCluster.start(t);
  const node = await cluster.addNode('a', { containerLogMaxFiles: 2 });
  const ended = { atMs: at(2), exitCode: 1, mayLackLastLines: true };
  for (const letter of 'pqr')
    await node.run({ pod: letter.repeat(200), files: [said(1), said(2)], ended });
  const { end } = await cluster.search();
  t.match(end.unasked[0]?.message, /^the last lines of .* may be missing, as .* store them\. /);
  t.match(end.unasked[0]?.message, /Lines before \S+Z may be missing: not all are kept there$/);
});
