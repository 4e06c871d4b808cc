/** The timeline in a browser, on the real search of real log files, at a hub and at its site. */

import type { Page } from 'playwright-core';
import t from 'tap';
import type { Answers } from '../../src/diagnostics/types.ts';
import { lastLines } from '../../src/features/logs/api/last-lines.ts';
import type { SearchedCluster } from '../../src/features/logs/api/search-cluster.ts';
import { FakeMember } from '../diagnostics/overview/support.ts';
import { gameDayWith, statusOf, step } from '../features/chaos/cli/game-day/support.ts';
import { ALL_CHAOS_KINDS, preinstalled } from '../features/chaos/cluster/definitions/install.ts';
import { startNorth } from '../features/fleet/cluster/access/support.ts';
import { podOf, type Written } from '../features/logs/log-files.ts';
import { LogCluster } from '../features/logs/support.ts';
import { accessibilityFaults, screenshot } from './support/browser.ts';
import { startConsole, type TestConsole } from './support/console.ts';

const START_MS = Math.floor(Date.now() / 1000) * 1000 - 600_000;
const at = (seconds: number) => START_MS + seconds * 1000;
const iso = (seconds: number) => new Date(at(seconds)).toISOString();
const [DEAD, LIVING] = ['web-6d4f9b7c58-x2k7q', 'web-6d4f9b7c58-m5n8r'];
const WEB = '/ui/timeline?namespace=shop&name=web';
const namespace = 'shop';

let north!: Awaited<ReturnType<typeof startNorth>>;
const site = await LogCluster.start(t, {}, async (t, options) => {
  north = await startNorth(t, options);
  return north.site;
});
await (await site.addNode('n1')).ran({ pod: 'till', files: [[[at(1), 'paid at north']]] });

let c!: TestConsole;
const server = { openSite: north.openSite, diagnostics: { answers: async () => answers } };
const cluster = await LogCluster.start(t, server, async (t, server = {}) => {
  c = await startConsole(t, { server });
  return c.api;
});
const member = new FakeMember();
member.lastLines = (query) => lastLines(cluster.searched as SearchedCluster, query);
const answers: Answers = member.answers(c.client, c.api.store);
await north.serve(c.api);

const [a, b] = [await cluster.addNode('a'), await cluster.addNode('b')];
await cluster.addMember('c');
const metadata = podOf('ReplicaSet/web-6d4f9b7c58', { 'pod-template-hash': '6d4f9b7c58' });
const lastWords: Written[] = [
  [at(1), 'listening on 8080'],
  [at(4), '\x1b[31m<img src=x>\x1b[0m Timeout (db.shop)'],
];
await a.ran({ pod: DEAD, metadata, files: [lastWords] });
const serving: Written[] = [
  [at(2), 'GET /orders 200'],
  [at(6), 'GET /orders 500'],
];
await b.run({ pod: LIVING, metadata, files: [serving], ended: undefined as never });
const many = Array.from({ length: 3000 }, (_, n): Written => [at(100) + n, `row ${n}`]);
await a.ran({ pod: 'chatty', files: [many] });
for (const name of [DEAD, 'other']) {
  await c.client.create('Event', {
    metadata: { namespace, name },
    involvedObject: { apiVersion: 'v1', kind: 'Pod', namespace, name },
    type: 'Warning',
    reason: 'Unhealthy',
    message: 'the probe failed',
    lastTimestamp: iso(3),
  });
}
const subject = { apiVersion: 'v1', kind: 'Pod', namespace, name: DEAD };
member.journal.record({ topic: 'eviction', subject, text: `${DEAD} was evicted from a` });

const reads = (...resources: string[]) => [{ apiGroups: ['*'], resources, verbs: ['get', 'list'] }];
const viewer = await c.user('viewer', reads('pods', 'events', 'gamedays'), namespace);

/** A search by role would lay out every row. */
const timeline = (page: Page) => page.locator('section[aria-label=Timeline]');

/** The texts of the rows without their times, once `last` is among them. */
async function rowsOf(page: Page, last: string): Promise<string[]> {
  await timeline(page).getByText(last).first().waitFor({ state: 'attached' });
  const texts = await timeline(page).locator('li > p').allTextContents();
  return texts.map((text) => text.replace(DEAD, 'dead').replace(LIVING, 'living'));
}

await t.test('timeline: lines, events and decisions of a workload that is gone', async (t) => {
  const page = await c.open(WEB);
  t.strictSame(await rowsOf(page, 'evicted'), [
    'Pod dead: container app started on a',
    'dead listening on 8080',
    'Pod living: container app started on b',
    'living GET /orders 200',
    'Pod dead Unhealthy the probe failed',
    'dead <img src=x> Timeout (db.shop)',
    'Pod dead: container app ended with exit code 1',
    'living GET /orders 500',
    'Pod dead was evicted from a',
  ]);
  await page.getByText('Node c could not be asked').waitFor();
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme });
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
    await screenshot(page, `timeline-${colorScheme}`);
    t.strictSame(await accessibilityFaults(page), []);
  }

  await page.getByLabel('Lines that contain').fill('timeout (DB.');
  await page.getByLabel('From').fill(iso(3));
  await page.keyboard.press('Enter');
  await timeline(page).getByText('GET /orders 500').waitFor({ state: 'detached' });
  t.strictSame((await rowsOf(page, 'evicted')).slice(0, 2), [
    'Pod dead Unhealthy the probe failed',
    'dead <img src=x> Timeout (db.shop)',
  ]);
  await page.getByLabel('To', { exact: true }).fill('soon');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').getByText('To: "soon" is no time').waitFor();
});

await t.test("timeline: a deleted pod's page has it, and pages through many lines", async (t) => {
  const page = await c.open('/ui/kinds/core/v1/Pod/shop/chatty');
  await page.getByText('Pod "chatty" does not exist').waitFor();
  const numbers = async (last: string) =>
    (await rowsOf(page, last)).flatMap((text) => /row (\d+)/.exec(text)?.[1] ?? []).map(Number);
  const range = (from: number, length: number) => Array.from({ length }, (_, n) => from + n);
  t.strictSame(await numbers('row 2999'), range(1000, 2000));
  const [box, newest] = [await timeline(page).boundingBox(), timeline(page).locator('li').last()];
  t.ok(
    Number((await newest.boundingBox())?.y) < Number(box?.y) + Number(box?.height),
    'at the end',
  );
  await screenshot(page, 'timeline-deleted-pod');
  await page.locator('a', { hasText: 'Show earlier lines' }).click();
  t.strictSame(await numbers('row 0'), range(0, 1000));
  await page.goBack();
  t.equal((await numbers('row 2999')).length, 2000);
});

await t.test('timeline: each part needs its permission, and the others stay', async (t) => {
  const page = await c.open(WEB, { as: viewer, viewport: { width: 390, height: 800 } });
  t.strictSame(await rowsOf(page, 'evicted'), [
    'Pod dead Unhealthy the probe failed',
    'Pod dead was evicted from a',
  ]);
  await page.getByText(/^Lines are missing: .*pods\/log/).waitFor();
  await screenshot(page, 'timeline-phone');
  const other = await c.open(WEB, { as: await c.user('reader', reads('pods/log'), namespace) });
  t.notMatch((await rowsOf(other, 'GET /orders 500')).join(), /Unhealthy|evicted/);
  await other.getByText(/^Events are missing: .*forbidden/).waitFor();
});

await t.test("timeline: at a site it has the site's lines", async (t) => {
  const page = await c.open('/ui/sites/north/kinds/core/v1/Pod/default/till');
  await page.getByRole('tab', { name: 'Timeline' }).click();
  await page.getByText('No node has a log of Pod till in default').waitFor();
  await page.goto(`${c.api.url}/ui/sites/north/timeline?namespace=shop`);
  t.strictSame((await rowsOf(page, 'paid')).slice(1, -1), ['till paid at north']);
});

await t.test('game day: its page quotes dead containers to those who may read logs', async (t) => {
  for (const kind of ALL_CHAOS_KINDS)
    await c.api.create(
      '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
      preinstalled(kind),
    );
  const key = { namespace, name: 'drill' };
  const annotations = { 'chaos-mesh.org/inject': 'enabled' };
  await c.client.patch(
    'Namespace',
    { name: namespace },
    { type: 'merge', body: { metadata: { annotations } } },
  );
  const path = '/apis/skein.io/v1/namespaces/shop/gamedays';
  await c.api.until(async () => (await c.api.ask(path)).code === 200);
  await c.api.create(path, { ...gameDayWith(undefined), metadata: key });
  const status = { ...statusOf([step(0)]), startTime: iso(0), completionTime: iso(44) };
  const headers = { 'content-type': 'application/merge-patch+json' };
  await c.api.ask(`${path}/drill/status`, { method: 'PATCH', body: { status }, headers });
  const href = '/ui/kinds/skein.io/v1/GameDay/shop/drill';
  const page = await c.open(href, { viewport: { width: 1280, height: 1100 } });
  t.strictSame(
    await page.getByRole('figure', { name: DEAD }).locator('pre').textContent(),
    'listening on 8080\n<img src=x> Timeout (db.shop)',
  );
  await screenshot(page, 'game-day-last-lines');
  const other = await c.open(href, { as: viewer });
  await other.getByRole('heading', { name: 'Faults' }).waitFor();
  t.notMatch(await other.getByRole('main').textContent(), /listening/);
});
