/** The last lines of dead pods in `skein why` and for game days, and who gets to see them. */

import t from 'tap';
import { createLocalClient } from '../../../src/client/local-client.ts';
import type { Explanation } from '../../../src/contracts/diagnostics.ts';
import type { EndedReport, Quote } from '../../../src/contracts/last-lines.ts';
import type { Answers } from '../../../src/diagnostics/types.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { startServer } from '../../api/http/harness.ts';
import { FakeMember } from '../overview/support.ts';

const RBAC = 'rbac.authorization.k8s.io';
const HOUR_MS = 3_600_000;
const namespace = 'shop';

const api = await startServer(t, { diagnostics: { answers: async () => answers } });
const client = createLocalClient(
  { ...api, kinds: allKinds, clock: systemClock, random: seededRandom(1), logger: silentLogger },
  { user: 'admin', groups: ['system:masters'] },
);
t.teardown(() => client.stop());
const member = new FakeMember();
const answers: Answers = member.answers(client, api.store);
await api.createNamespace(namespace);

const spec = { containers: [{ name: 'app', image: 'i' }] };
const template = { metadata: { labels: { app: 'web' } }, spec };
await api.create('/apis/apps/v1/namespaces/shop/deployments', {
  metadata: { name: 'web' },
  spec: { replicas: 0, selector: { matchLabels: { app: 'web' } }, template },
});
const living = await client.create('Pod', { metadata: { namespace, name: 'db-0' }, spec });
const ofLiving = { pod: 'db-0', podUid: living.metadata.uid ?? '' };

const ago = (ms: number) => new Date(Date.now() - ms).toISOString();
const run = (text: string, more: Partial<Quote> = {}): Quote => ({
  node: 'a',
  pod: 'web-1',
  podUid: 'gone',
  container: 'app',
  restartCount: 0,
  endedAt: ago(1000),
  exitCode: 1,
  lines: [text],
  ...more,
});

/** What the nodes keep, the last to end first. */
function keep(runs: readonly Quote[], unasked: readonly string[] = []): void {
  member.lastLines = async ({ choose }) => ({ quotes: choose(runs) as Quote[], unasked });
}

async function userWith(name: string, ...rules: readonly object[]) {
  const metadata = { name };
  const roles = `/apis/${RBAC}/v1/namespaces/shop`;
  const gets = rules.map((rule) => ({ apiGroups: ['', 'apps'], verbs: ['get'], ...rule }));
  await api.create(`${roles}/roles`, { metadata, rules: gets });
  await api.create(`${roles}/rolebindings`, {
    metadata,
    roleRef: { apiGroup: RBAC, kind: 'Role', name },
    subjects: [{ apiGroup: RBAC, kind: 'User', name }],
  });
  return { as: await api.user(name) };
}

type Options = Parameters<typeof api.ask>[1];
const why = (kind: string, name: string, options?: Options) =>
  api.ask(`/skein/v1/why/object?kind=${kind}&namespace=shop&name=${name}`, options);
const evidenceOf = async (kind: string, name: string) =>
  ((await why(kind, name)).body as Explanation).evidence.map(({ text }) => text);
const ended = (query = '', options?: Options) =>
  api.ask(`/skein/v1/why/ended?namespace=shop&sinceTime=${ago(HOUR_MS)}${query}`, options);

await t.test('why: a deleted pod is explained by its last lines and its eviction', async (t) => {
  const subject = { apiVersion: 'v1', kind: 'Pod', namespace, name: 'web-1' };
  member.journal.record({ topic: 'eviction', subject, text: 'web-1 was evicted from a' });
  keep([run('', { lines: ['\x1b[31merror: no database\x1b[0m', 'bye'] })]);
  t.match((await why('pod', 'web-1')).body, {
    severity: 'warning',
    cause: /^Pod shop\/web-1 no longer exists; container app .* exit code 1: error: no database$/,
    remedies: [{ command: 'skein logs -n shop pod/web-1' }],
  });
  t.strictSame(await evidenceOf('pod', 'web-1'), [
    'web-1 was evicted from a',
    'container app of the deleted pod web-1 ended on a with exit code 1',
    'output: error: no database',
    'output: bye',
  ]);
  t.equal((await api.ask('/api/v1/namespaces/shop/pods/web-1/why')).code, 404);
});

await t.test('why: a pod is said never to have run only if all nodes answer', async (t) => {
  keep([]);
  t.equal((await why('pod', 'web-1')).code, 404);
  keep([], ['c']);
  t.match((await why('pod', 'web-1')).body, { severity: 'unknown', reason: 'NodeSilent' });
  t.match((await evidenceOf('pod', 'web-1')).at(-1), /the logs that c may keep/);
});

await t.test('why: it quotes the container that failed in the pod that died last', async (t) => {
  const quoted = async (kind: string, name: string, ...runs: Quote[]) => {
    keep(runs);
    return (await evidenceOf(kind, name)).filter((text) => text.startsWith('output: ')).join();
  };
  const sidecar = run('sidecar', { container: 'proxy', exitCode: 0 });
  const older = run('older', { podUid: 'older' });
  t.equal(await quoted('deploy', 'web', sidecar, run('last'), run('first'), older), 'output: last');
  t.equal(await quoted('deploy', 'web', run('clean', { exitCode: 0 }), older), 'output: clean');
  t.equal(await quoted('deploy', 'web', run('restarted', ofLiving), older), 'output: older');
  t.equal(await quoted('deploy', 'web', run('old', { endedAt: ago(25 * HOUR_MS) })), '');
  t.equal(await quoted('cronjob', 'gone', run('done', { exitCode: 0 }), older), 'output: older');
  t.equal(await quoted('pod', 'db-0', run('replaced', { pod: 'db-0' })), 'output: replaced');
  t.match((await evidenceOf('pod', 'db-0')).join(), 'container app of the earlier pod db-0');
});

await t.test('why: only a user who may read the logs is shown any', async (t) => {
  keep([run('card 4111')]);
  const objects = { resources: ['pods', 'deployments'] };
  const viewer = await userWith('viewer', objects);
  const reader = await userWith('reader', objects, { resources: ['pods/log'] });
  const ofOne = await userWith('one', objects, { resources: ['pods/log'], resourceNames: ['web'] });
  const seen = async (user: Options) => {
    const asked = [why('pod', 'web-1', user), why('deploy', 'web', user), ended('', user)];
    return (await Promise.all(asked)).map(({ code, text }) => text.includes('4111') || code);
  };
  t.strictSame(await seen(reader), [true, true, true]);
  t.strictSame(await seen(viewer), [404, 200, 403]);
  t.strictSame(await seen(ofOne), [404, 200, 403]);
});

await t.test(
  'why/ended: it has the deaths of a period by time, and prefers failures',
  async (t) => {
    const stops = Array.from({ length: 10 }, (_, n) => run(`stop ${9 - n}`, { exitCode: 0 }));
    const late = run('late', { endedAt: ago(0) });
    keep(
      [late, run('crash', ofLiving), run('init', { ...ofLiving, exitCode: 0 }), ...stops],
      ['c'],
    );
    const { quotes, ...rest }: EndedReport = (await ended(`&untilTime=${ago(500)}`)).body;
    t.strictSame(rest, { omitted: 1, unasked: ['c'] });
    t.strictSame(
      quotes.flatMap(({ lines }) => lines),
      [...Array.from({ length: 9 }, (_, n) => `stop ${n}`), 'crash'],
    );
    t.match((await ended('&untilTime=3')).body, {
      code: 400,
      message: /^untilTime: expected a time/,
    });
  },
);
