/** The frame and the live tables, in a browser. */

import type { Page } from 'playwright-core';
import t from 'tap';
import type { ClusterUsage } from '../../src/contracts/usage.ts';
import { accessibilityFaults, screenshot } from './support/browser.ts';
import { startConsole } from './support/console.ts';

const PODS = '/ui/kinds/core/v1/Pod';
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const PHONE = { width: 375, height: 700 };
const HOSTILE = '<img src=x onerror=alert(1)>';

let quorumProblem: string | undefined;
const health = [{ name: 'quorum', of: 'ready', check: () => quorumProblem } as const];
const used = (memoryBytes: number) => ({ cpuNanocores: 25e6, cpuTotalNanoseconds: 1, memoryBytes });
const podUsing = (pod: string, bytes: number) => {
  const containers = ['main', 'sidecar'].map((name) => ({ name, ...used(bytes / 2) }));
  return { namespace: 'default', pod, containers };
};
const usage: ClusterUsage = async () => {
  const pods = [podUsing('web-2', 2 ** 30), podUsing('web-10', 900 * 2 ** 20)];
  return [{ node: 'a', atMs: Date.now(), windowMs: 15_000, ...used(2 ** 31), pods }];
};
const c = await startConsole(t, { server: { health, usage } });
const podsOf = (namespace: string) => `/api/v1/namespaces/${namespace}/pods`;

function createPod(namespace: string, name: string, app = 'web') {
  const spec = { containers: [{ name: 'main', image: 'web' }] };
  return c.api.create(podsOf(namespace), { metadata: { name, labels: { app } }, spec });
}

async function patch(path: string, type: 'merge' | 'json', body: object): Promise<void> {
  const headers = { 'content-type': `application/${type}-patch+json` };
  const { code, text } = await c.api.ask(path, { method: 'PATCH', headers, body });
  if (code !== 200) throw new Error(text);
}

function setStatus(name: string, status: object): Promise<void> {
  return patch(`${podsOf('default')}/${name}/status`, 'merge', { status });
}

function removePod(namespace: string, name: string) {
  return c.api.ask(`${podsOf(namespace)}/${name}?gracePeriodSeconds=0`, { method: 'DELETE' });
}

/** Waits until the table has exactly these rows, in this order. */
async function shows(page: Page, ...names: string[]): Promise<void> {
  const grid = page.locator(`[role=grid][aria-rowcount="${names.length + 1}"]`);
  for (const [index, name] of names.entries()) {
    const row = grid.locator(`[aria-rowindex="${index + 2}"]`);
    await row.getByRole('link', { name, exact: true }).waitFor();
  }
}

function activeCell(page: Page): Promise<string> {
  return page.evaluate(
    `document.getElementById(document.activeElement.getAttribute('aria-activedescendant')).textContent`,
  );
}

await c.api.createNamespace('shop');
for (const name of ['web-10', 'web-2']) await createPod('default', name);
await createPod('shop', 'db-0', 'db');
await setStatus('web-2', { phase: 'Running' });
const page = await c.open(PODS);

await t.test('tables: rows follow the cluster, and ages tick', async (t) => {
  await shows(page, 'web-2', 'web-10', 'db-0');
  t.equal(await page.title(), 'Pods · Skein');
  await page.getByRole('row', { name: /web-2.*50m\s*1 GiB/ }).waitFor();
  t.same(await page.getByRole('columnheader').allTextContents(), [
    ...['', 'Name', 'Namespace', 'Ready', 'Status', 'Restarts', 'Age', 'Node', 'CPU', 'Memory'],
  ]);
  await createPod('default', 'web-3');
  await shows(page, 'web-2', 'web-3', 'web-10', 'db-0');
  await setStatus('web-10', { phase: 'Failed', reason: 'Evicted' });
  await page.getByRole('row', { name: /web-10.*Evicted/ }).waitFor();
  await removePod('default', 'web-3');
  await shows(page, 'web-2', 'web-10', 'db-0');
  const age = page.getByRole('row', { name: /db-0/ }).locator('time');
  await age.filter({ hasNotText: new RegExp(`^${await age.textContent()}$`) }).waitFor();
});

await t.test('tables: filters, order and namespace are kept in the address', async (t) => {
  await page.getByLabel('Labels').fill('app in (');
  await page.getByRole('alert').getByText('unable to parse requirement').waitFor();
  await page.getByLabel('Labels').fill('app=web');
  await shows(page, 'web-2', 'web-10');
  await page.getByRole('columnheader', { name: 'Status' }).click();
  await page.getByLabel('Wide').check();
  await page.reload();
  await shows(page, 'web-10', 'web-2');
  t.equal(await page.getByRole('columnheader', { name: 'IP', exact: true }).count(), 1);
  await page.getByLabel('Text', { exact: true }).fill('web !evicted');
  await shows(page, 'web-2');
  await page.getByLabel('Fields').fill('status.phase=Pending');
  await page.getByRole('link', { name: 'Clear the filters' }).click();
  await shows(page, 'web-2', 'web-10', 'db-0');
  await page.getByRole('combobox', { name: 'Namespace' }).selectOption('shop');
  await shows(page, 'db-0');
  t.match(page.url(), /\?namespace=shop$/);
  await page.getByRole('combobox', { name: 'Namespace' }).selectOption('');
});

await t.test(
  'tables: memory is ordered by value, and a pod without a figure comes last',
  async () => {
    const sorted = await c.open(`${PODS}?sort=Memory`);
    await sorted.getByText('900 MiB').waitFor();
    await shows(sorted, 'web-10', 'web-2', 'db-0');
    await sorted.close();
  },
);

await t.test('tables: a phone shows the status beside a long name', async (t) => {
  const name = 'checkout-service-worker-7d9f8b6c54-x2k9q';
  await createPod('default', name);
  await setStatus(name, { phase: 'Failed', reason: 'CrashLoopBackOff' });
  const phone = await c.open(PODS, { viewport: PHONE });
  const box = await phone.getByText('CrashLoopBackOff').boundingBox();
  t.ok(box && box.x + box.width <= PHONE.width, `it ends at ${box && box.x + box.width}`);
  await screenshot(phone, 'table-phone-status');
  await phone.close();
  await removePod('default', name);
});

await t.test('palette: it finds an object, also for a user of one namespace', async () => {
  const rules = [{ apiGroups: [''], resources: ['pods'], verbs: ['get', 'list', 'watch'] }];
  const as = await c.user('finder', rules, 'shop');
  for (const tab of [await c.open(PODS), await c.open(`${PODS}?namespace=shop`, { as })]) {
    await tab.getByRole('grid').waitFor();
    await tab.keyboard.press('Control+k');
    await tab.getByRole('combobox', { name: 'Page, kind or object' }).fill('db-');
    await tab.getByRole('option', { name: 'db-0 Pod in shop' }).waitFor();
    await tab.keyboard.press('Enter');
    await tab.waitForURL(/\/Pod\/shop\/db-0/);
    await tab.close();
  }
});

await t.test('tables: a selection holds no row that is hidden or was replaced', async () => {
  await shows(page, 'web-2', 'web-10', 'db-0');
  await page.getByLabel('Select all').check();
  await page.getByText('3 selected').waitFor();
  await removePod('shop', 'db-0');
  await createPod('shop', 'db-0', 'db');
  await page.getByText('2 selected').waitFor();
  await page.getByRole('row', { name: /db-0/, selected: false }).waitFor();
  await page.getByLabel('Text', { exact: true }).fill('evicted');
  await page.getByText('1 selected').waitFor();
  await page.getByLabel('Text', { exact: true }).fill('');
  await shows(page, 'web-2', 'web-10', 'db-0');
});

await t.test('shell: both themes and a phone pass axe', async (t) => {
  t.same(await accessibilityFaults(page), []);
  await screenshot(page, 'table-light');
  await page.getByRole('button', { name: 'admin' }).click();
  await page.getByRole('menuitem', { name: 'Dark theme' }).click();
  await page.locator('html[data-theme=dark]').waitFor();
  t.same(await accessibilityFaults(page), []);
  await screenshot(page, 'table-dark');
  await page.setViewportSize(PHONE);
  t.equal(await page.evaluate('document.documentElement.scrollWidth'), PHONE.width);
  await screenshot(page, 'table-phone');
  await page.getByRole('button', { name: 'Navigation' }).click();
  t.same(await accessibilityFaults(page), []);
  await screenshot(page, 'drawer-phone');
  await page.getByRole('dialog').getByRole('link', { name: 'Namespaces' }).click();
  await shows(page, 'default', 'shop');
  t.equal(await page.getByRole('dialog').count(), 0);
  await page.setViewportSize({ width: 1280, height: 800 });
});

await t.test('tables: a new custom kind appears, and its hostile cells stay text', async (t) => {
  const column = (name: string) => ({ name, type: 'string', jsonPath: `.spec.${name}` });
  const schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const version = { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: schema } };
  await c.api.create(DEFINITIONS, {
    metadata: { name: 'crates.example.org' },
    spec: {
      group: 'example.org',
      scope: 'Cluster',
      names: { kind: 'Crate', plural: 'crates' },
      versions: [{ ...version, additionalPrinterColumns: [column('size'), column('note')] }],
    },
  });
  await page.getByText('All other kinds').click();
  await page.getByRole('link', { name: 'Crates' }).click();
  await page.getByText('No Crates').waitFor();
  for (const [name, size] of Object.entries({ a: '1Gi', b: '900Mi', c: '2G' })) {
    const crate = { apiVersion: 'example.org/v1', kind: 'Crate', spec: { size, note: HOSTILE } };
    await c.api.create('/apis/example.org/v1/crates', { ...crate, metadata: { name } });
  }
  await page.getByRole('columnheader', { name: 'size' }).click();
  await shows(page, 'b', 'a', 'c');
  t.equal(await page.getByRole('gridcell', { name: HOSTILE }).count(), 3);
  await page.getByLabel('Labels').fill(HOSTILE);
  await page.getByRole('alert').waitFor();
  t.equal(await page.locator('img').count(), 0);
});

await t.test('tables: a hostile name stays text and leads to its object', async (t) => {
  const name = `${HOSTILE}?#"`;
  await c.api.create('/apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles', {
    metadata: { name },
  });
  await page.getByRole('link', { name: 'Roles', exact: true }).click();
  await page.getByRole('link', { name }).click();
  await page.waitForURL((url) => decodeURIComponent(url.pathname).endsWith(`/shop/${name}`));
  t.equal(await page.locator('img').count(), 0);
});

await t.test(
  'tables: the keyboard reaches the last of many rows, of which few exist',
  async (t) => {
    // More than the first page of a list.
    const count = 520;
    for (let index = 0; index < count; index++) {
      await c.api.create('/api/v1/namespaces/shop/configmaps', {
        metadata: { name: `map-${index}` },
      });
    }
    await page.keyboard.press('Control+k');
    await page.getByRole('combobox', { name: 'Page, kind or object' }).waitFor();
    await page.keyboard.type('cm');
    await screenshot(page, 'palette');
    await page.keyboard.press('Enter');
    await page.locator(`[role=grid][aria-rowcount="${count + 1}"]`).waitFor();
    await page.getByRole('main').getByRole('link', { name: 'Create' }).waitFor();
    // From the top of the page: Create, three filters, the grid.
    for (let stop = 0; stop < 5; stop++) await page.keyboard.press('Tab');
    t.equal(await activeCell(page), 'map-0');
    for (const key of ['Control+End', 'Home', 'ArrowRight', 'Space'])
      await page.keyboard.press(key);
    await page.getByRole('row', { name: /map-518/ }).waitFor();
    t.equal(await activeCell(page), 'map-519');
    t.equal(await page.getByRole('row', { selected: true }).getAttribute('aria-rowindex'), '521');
    t.ok((await page.getByRole('row').count()) < 40);
    await c.api.create('/api/v1/namespaces/shop/configmaps', { metadata: { name: 'first' } });
    await page.getByText('521 rows').waitFor();
    await page.keyboard.press('Enter');
    await page.waitForURL(/\/ConfigMap\/shop\/map-519$/);
    await page.close();
  },
);

await t.test('tables: a user of one namespace names it, and is offered no Create', async (t) => {
  const rules = [{ apiGroups: [''], resources: ['pods'], verbs: ['list', 'watch'] }];
  const page = await c.open(PODS, { as: await c.user('ann', rules, 'shop') });
  await page.getByRole('alert').getByText('cannot list resource "pods"').waitFor();
  await screenshot(page, 'forbidden');
  const reviewed = page.waitForResponse(
    (response) => response.request().postData()?.includes('"namespace":"shop"') === true,
  );
  await page.getByRole('textbox', { name: 'Namespace' }).fill('shop');
  await page.keyboard.press('Enter');
  await reviewed;
  await createPod('shop', 'db-1');
  await shows(page, 'db-0', 'db-1');
  t.equal(await page.getByRole('main').getByRole('link', { name: 'Create' }).count(), 0);
  await page.close();
});

await t.test('shell: a hidden tab pauses, and later catches up with all it missed', async (t) => {
  const page = await c.open('/ui/kinds/example.org/v1/Crate');
  await shows(page, 'a', 'b', 'c');
  await page.clock.install();
  const hide = (hidden: boolean) =>
    page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${hidden}, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'))`);
  await hide(true);
  await page.clock.fastForward(10_000);
  await page.getByRole('banner').getByText('Paused').waitFor();
  const path = '/spec/versions/0/additionalPrinterColumns/0';
  await patch(`${DEFINITIONS}/crates.example.org`, 'json', [{ op: 'remove', path }]);
  await c.api.ask('/apis/example.org/v1/crates/a', { method: 'DELETE' });
  quorumProblem = 'no leader is known';
  await page.getByRole('link', { name: 'a', exact: true }).waitFor();
  await hide(false);
  await shows(page, 'b', 'c');
  const cells = page.getByRole('row').last().getByRole('gridcell');
  t.same(await cells.allTextContents(), ['', 'c', HOSTILE], 'rows have the new columns');
  await page.getByRole('banner').getByText('No quorum').waitFor();
  await page.close();
});
