/** The views in a browser, on the real handlers with a recorded history. */

import t, { type Test } from 'tap';
import type { ActorTree } from '../../src/contracts/views.ts';
import type { Members } from '../../src/diagnostics/history/ask-members.ts';
import { viewHandlers } from '../../src/diagnostics/history/handlers.ts';
import { NodeHistory } from '../../src/diagnostics/history/node-history.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { node } from '../agents/cluster/support.ts';
import { accessibilityFaults, screenshot } from './support/browser.ts';
import { startConsole, type TestConsole } from './support/console.ts';

const NOW_MS = 239 * 15_000;
const history = new NodeHistory('a');
for (let step = 0; step < 240; step++) {
  if (step > 100 && step < 115) continue;
  const reading = (size: number) => {
    const total = size * (step * 3 + Math.sin(step / 6 + size) * 9);
    return new Map([
      ['all', { cpu: total / 4, memory: size * 2 ** 24, received: total * 9e3, sent: total * 4e3 }],
    ]);
  };
  history.recordNode(step * 15_000, reading(20));
  const pods = ['web-0', 'web-1', 'db-0'];
  history.recordPods(
    step * 15_000,
    pods.map((name, n) => ({ uid: name, name, namespace: 'default', reading: reading(n + 1) })),
  );
}
let restarts = 0;
const actor = (path: string, more = {}): ActorTree => ({
  path,
  depth: 0,
  capacity: 1024,
  processed: 1200,
  rate: 2.5,
  restarts: 0,
  children: [],
  ...more,
});
const members: Members = {
  names: () => ['a'],
  history: async (_, question) => history.answer(NOW_MS, question),
  actors: async () => {
    const { metadata } = await c.client.get('Pod', { namespace, name: 'web-0' });
    const web = actor(`/a/pods/${metadata.uid}`, {
      restarts,
      lastFailure: restarts ? '<b>broke</b>' : null,
    });
    return actor('/a', { children: [actor('/a/pods', { children: [web] }), actor('/a/volumes')] });
  },
};
const handlers = {};
const c: TestConsole = await startConsole(t, { server: { diagnostics: { handlers } } });
const { client } = c;
Object.assign(handlers, viewHandlers({ members, client, clock: systemClock, networkPolicy: true }));
const namespace = 'default';
const zoned = (name: string, zone: string) =>
  node(name, { labels: { 'topology.kubernetes.io/zone': zone } });
await c.nodes.register(zoned('a', 'east'), zoned('b', 'east'), zoned('c', 'west'));
c.nodes.becomesReady = ({ metadata }) => metadata.name !== 'web-2';
for (const [name, nodeName] of Object.entries({
  'web-0': 'a',
  'web-1': 'a',
  'web-2': 'b',
  'db-0': 'a',
})) {
  const app = name.slice(0, -2);
  const resources = {
    requests: { cpu: '100m', memory: '32Mi' },
    limits: { cpu: '250m', memory: '64Mi' },
  };
  const owner = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    name: app,
    uid: app,
    controller: true,
  };
  await c.client.create('Pod', {
    metadata: { namespace, name, labels: { app }, ownerReferences: [owner] },
    spec: { nodeName, containers: [{ name: 'main', image: 'test', resources }] },
  });
}
const createService = (name: string, app: string) =>
  c.client.create('Service', {
    metadata: { namespace, name },
    spec: { selector: { app }, ports: [{ port: 80 }] },
  });
await Promise.all([createService('web', 'web'), createService('db', 'db')]);
const path = (name: string) => ({
  path: `/${name}`,
  pathType: 'Prefix',
  backend: { service: { name, port: { number: 80 } } },
});
await c.client.create('Ingress', {
  metadata: { namespace, name: 'shop' },
  spec: { rules: [{ host: 'shop.example', http: { paths: [path('web'), path('cart')] } }] },
});
await c.client.create('NetworkPolicy', {
  metadata: { namespace, name: 'db' },
  spec: {
    podSelector: { matchLabels: { app: 'db' } },
    ingress: [
      { from: [{ podSelector: { matchLabels: { app: 'web' } } }], ports: [{ port: 5432 }] },
    ],
  },
});

const page = await c.open('/ui/usage?namespace=default', {
  viewport: { width: 1280, height: 1000 },
});
const visit = (name: string) =>
  page.getByRole('navigation').getByRole('link', { name, exact: true }).click();
async function inspect(t: Test, name: string) {
  await screenshot(page, name);
  t.strictSame(await accessibilityFaults(page), []);
}

t.test('views: usage is plotted, and summarised as a table', async (t) => {
  await page.locator('canvas').nth(3).waitFor();
  const rows = await page
    .getByRole('table', { name: 'Memory of pods' })
    .locator('tbody tr')
    .allInnerTexts();
  t.match(rows, [/db-0\s+48 MiB/, /web-1\s+32 MiB/, /web-0\s+16 MiB/]);
  await inspect(t, 'usage');
});

t.test("views: a pod's usage has its request and limit", async (t) => {
  await page.getByRole('link', { name: 'db-0' }).first().click();
  const memory = page.getByRole('figure', { name: 'Memory', exact: true });
  await memory.getByText('Limit 64 MiB').waitFor();
  await memory.locator('canvas').waitFor();
  t.match(await memory.textContent(), /Working set48 MiB.*Request 32 MiB/);
  await inspect(t, 'usage-panel');
});

t.test('views: placement shows zones and requests, and follows the arrow keys', async (t) => {
  await visit('Placement');
  await page.getByRole('link', { name: 'default/web-2: Not ready' }).waitFor();
  t.match(await page.locator('main section').allInnerTexts(), [
    /Zone east.*300m of 4 cores/s,
    /Zone west.*0 pods/s,
  ]);
  await page.getByRole('link', { name: 'default/db-0: Ready' }).press('ArrowRight');
  t.equal(await page.locator(':focus').getAttribute('title'), 'default/web-0: Ready');
  await inspect(t, 'placement');
});

t.test('views: the map shows verdicts, and a broken link until it is mended', async (t) => {
  await page.emulateMedia({ colorScheme: 'dark' });
  await visit('Map');
  const db = page.getByRole('table', { name: 'Allowed connections' }).locator('tbody tr').first();
  await db.waitFor();
  t.match(await db.locator('td').allInnerTexts(), [/^web 5432\/TCP\s+NetworkPolicy db$/, /^All/]);
  await page.locator('.edge.broken').waitFor();
  t.equal(await page.locator('.arc').count(), 1);
  t.match(
    await page.getByRole('table', { name: 'Links' }).textContent(),
    /Service cart\s*does not exist/,
  );
  await inspect(t, 'map');
  await page.setViewportSize({ width: 320, height: 800 });
  const overflowing = `[...document.querySelectorAll('.map-table th')]
    .filter((head) => head.scrollWidth > head.clientWidth).map((head) => head.textContent)`;
  t.strictSame(await page.evaluate(overflowing), [], 'on a phone, no head runs into the next');
  await page.setViewportSize({ width: 1280, height: 800 });
  await createService('cart', 'web');
  await page.locator('.edge.broken').waitFor({ state: 'detached' });
});

t.test('views: the actor tree is live, and a failure stays text', async (t) => {
  await page.goto(`${c.api.url}/ui/actors?node=a`);
  await page.getByRole('rowheader', { name: 'web-0' }).waitFor();
  restarts = 3;
  await page.getByRole('cell', { name: '<b>broke</b>' }).waitFor();
  await inspect(t, 'actors');
  await page.getByRole('button', { name: 'pods (1)' }).press('Enter');
  await page.getByRole('rowheader', { name: 'web-0' }).waitFor({ state: 'detached' });
});

t.test('views: a user of one namespace sees its pods and no node', async (t) => {
  const rule = { apiGroups: [''], resources: ['pods', 'nodes'], verbs: ['get', 'list', 'watch'] };
  await page.close();
  const as = await c.user('ada', [rule], namespace);
  const phone = await c.open('/ui/usage?namespace=default', {
    as,
    viewport: { width: 390, height: 1400 },
  });
  await phone.locator('canvas').nth(1).waitFor();
  await phone.getByText('You may not list nodes').waitFor();
  t.equal(await phone.evaluate('document.documentElement.scrollWidth'), 390);
  await screenshot(phone, 'usage-phone');
});
