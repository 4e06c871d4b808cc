/** An object's page, its editor and actions, and the create page, in a browser. */

import type { Locator, Page } from 'playwright-core';
import t from 'tap';
import { valueAt } from '../../src/console/objects/common/values.ts';
import { accessibilityFaults, screenshot } from './support/browser.ts';
import { startConsole } from './support/console.ts';

const CORE = '/api/v1/namespaces/default';
const APPS = '/apis/apps/v1/namespaces/default';
const WEB = `${APPS}/deployments/web`;
const WEB_PAGE = '/ui/kinds/apps/v1/Deployment/default/web';

const c = await startConsole(t, {
  controllers: ['scheduler', 'deployment', 'replicaset', 'statefulset'],
  nodes: ['a'],
});
c.nodes.becomesReady = (pod) => pod.spec.containers[0]?.image !== 'web:typo';

function workload(name: string, image: string) {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image }] } };
  return { metadata: { name, labels }, spec: { selector: { matchLabels: labels }, template } };
}

const read = async (path: string, field: string) =>
  valueAt(JSON.parse((await c.api.ask(path)).text), field);
const imageOf = async (path: string) =>
  valueAt(((await read(path, 'spec.template.spec.containers')) as unknown[])[0], 'image');

async function patch(path: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/merge-patch+json' };
  const { code, text } = await c.api.ask(path, { method: 'PATCH', headers, body });
  if (code !== 200) throw new Error(text);
}

await c.api.create(`${APPS}/deployments`, workload('web', 'web:typo'));
// The editor renders only the lines near those in view.
const page = await c.open(WEB_PAGE, { viewport: { width: 1280, height: 1000 } });
const dialog = page.getByRole('dialog');
const editor = page.getByRole('textbox', { name: 'YAML' });
const press = (name: string, within: Page | Locator = page) =>
  within.getByRole('button', { name, exact: true }).click();
const openTab = (name: string) => page.getByRole('tab', { name, exact: true }).click();
const visit = (path: string) =>
  page.evaluate(`history.pushState(null, '', '${path}'); dispatchEvent(new Event('popstate'))`);
const changedLines = async () =>
  (await dialog.locator('del, ins').allTextContents()).map((line) => line.replace(/ +/g, ' '));

/** Replaces the last `count` characters of the first line that contains `text`. */
async function retype(text: string, count: number, typed: string): Promise<void> {
  await editor.locator('.cm-line', { hasText: text }).first().click();
  await page.keyboard.press('End');
  for (let done = 0; done < count; done++) await page.keyboard.press('Backspace');
  await page.keyboard.insertText(typed);
}

async function look(name: string): Promise<string[]> {
  await screenshot(page, `objects-${name}`);
  return accessibilityFaults(page);
}

await t.test('objects: the page shows pods, dependents and managers', async (t) => {
  await page.getByRole('link', { name: /^web-/ }).waitFor();
  t.same(await look('summary'), []);
  await openTab('Owners');
  await page.getByRole('link', { name: /^Pod web-/ }).waitFor();
  await screenshot(page, 'objects-owners');
  await openTab('Changes');
  await page.getByText('spec.template.spec.containers[name=main].image', { exact: true }).waitFor();
});

await t.test('editor: an invalid edit is marked at its line, and a link asks first', async (t) => {
  await openTab('YAML');
  await page.getByRole('button', { name: 'Review changes' }).waitFor();
  await retype('revisionHistoryLimit', 2, '-1');
  await page.keyboard.press('F1');
  await page.locator('.cm-description', { hasText: 'revisionHistoryLimit (integer)' }).waitFor();
  await press('Review changes');
  await page.getByRole('alert').getByText('spec.revisionHistoryLimit: Invalid value').waitFor();
  t.equal(await page.locator('.cm-lintRange-error').textContent(), 'revisionHistoryLimit');
  t.same(await look('invalid'), []);
  await retype('revisionHistoryLimit', 2, '10\n  minRead');
  await page.locator('.cm-lintRange-error').first().waitFor();
  await page.keyboard.press('Control+Space');
  await page.getByRole('option', { name: 'minReadySeconds' }).click();
  await editor.getByText('minReadySeconds:').waitFor();
  await page.keyboard.press('Tab');
  t.equal(await page.locator('.cm-content:focus').count(), 0, 'Tab leaves the editor');
  await page.getByRole('main').getByRole('link', { name: 'Deployment', exact: true }).click();
  await press('Cancel', dialog);
  await press('Discard changes');
});

await t.test('editor: a fix is applied after its diff, and keeps changes of others', async (t) => {
  await retype('image: web:typo', 4, '1');
  await patch(WEB, { spec: { replicas: 2 } });
  await press('Review changes');
  await dialog.waitFor();
  t.same(await changedLines(), ['- - image: web:typo', '+ - image: web:1']);
  t.same(await look('diff'), []);
  await patch(`${WEB}/status`, { status: { collisionCount: 1 } });
  await press('Apply', dialog);
  await page.getByText('Deployment web is changed.').waitFor();
  t.same([await imageOf(WEB), await read(WEB, 'spec.replicas')], ['web:1', 2]);
});

await t.test('editor: a conflict keeps the edit and asks before it overwrites', async (t) => {
  await editor.getByText('replicas: 2').first().waitFor();
  await retype('progressDeadlineSeconds', 3, '700');
  await press('Review changes');
  await dialog.waitFor();
  await patch(WEB, { spec: { progressDeadlineSeconds: 800 } });
  await press('Apply', dialog);
  await dialog.getByText('Somebody else changed spec.progressDeadlineSeconds').waitFor();
  t.equal(await read(WEB, 'spec.progressDeadlineSeconds'), 800);
  await press('Overwrite and apply', dialog);
  await dialog.waitFor({ state: 'detached' });
  t.equal(await read(WEB, 'spec.progressDeadlineSeconds'), 700);
});

await t.test('actions: a Deployment is scaled, rolled back and restarted', async (t) => {
  await openTab('Events');
  await press('Scale');
  await dialog.getByLabel('Replicas').fill('1');
  await press('Scale', dialog);
  await page.getByText('web is scaled to 1 replica.').waitFor();
  t.equal(await read(WEB, 'spec.replicas'), 1);
  await press('Roll back');
  await dialog.locator('ins').waitFor();
  t.same(await changedLines(), ['- - image: web:1', '+ - image: web:typo']);
  await screenshot(page, 'objects-rollback');
  await press('Roll back', dialog);
  await dialog.waitFor({ state: 'detached' });
  t.equal(await imageOf(WEB), 'web:typo');
  await press('Restart');
  await press('Restart', dialog);
  await dialog.waitFor({ state: 'detached' });
  t.match(JSON.stringify(await read(WEB, 'spec.template.metadata.annotations')), /restartedAt/);
});

await t.test('actions: a StatefulSet is rolled back and deleted', async (t) => {
  const db = `${APPS}/statefulsets/db`;
  await c.api.create(`${APPS}/statefulsets`, workload('db', 'db:1'));
  await visit('/ui/kinds/apps/v1/StatefulSet/default/db');
  await page.getByRole('link', { name: 'db-0' }).first().waitFor();
  await patch(db, workload('db', 'db:2'));
  await press('Roll back');
  await dialog.locator('ins', { hasText: 'db:1' }).waitFor();
  t.same(await changedLines(), ['- - image: db:2', '+ - image: db:1']);
  await press('Roll back', dialog);
  await dialog.waitFor({ state: 'detached' });
  t.equal(await imageOf(db), 'db:1');
  await press('Delete');
  await press('Delete', dialog);
  await page.getByRole('heading', { name: 'StatefulSets', level: 1 }).waitFor();
  t.equal((await c.api.ask(db)).code, 404);
});

await t.test('actions: a drain asks for consent and waits for a budget', async (t) => {
  const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';
  const { metadata, spec } = workload('lone', 'lone');
  await c.api.create(`${CORE}/pods`, { metadata, spec: spec.template.spec });
  await c.api.create(budgets, { metadata, spec: { minAvailable: 1, selector: spec.selector } });
  await visit('/ui/kinds/core/v1/Pod/default/lone');
  await page.getByRole('region', { name: 'Containers' }).getByText('lone').waitFor();
  await page.getByRole('link', { name: 'a', exact: true }).waitFor();
  await screenshot(page, 'objects-pod');
  await visit('/ui/kinds/core/v1/Node/a');
  await press('Drain');
  await dialog.getByText('No controller will replace default/lone.').waitFor();
  t.ok(await dialog.getByRole('button', { name: 'Drain' }).isDisabled());
  await dialog.getByLabel('Evict pods without a controller').check();
  await press('Drain', dialog);
  await dialog.getByRole('row', { name: /lone Waiting/ }).waitFor();
  t.equal(await read('/api/v1/nodes/a', 'spec.unschedulable'), true);
  t.same(await look('drain'), []);
  await press('Stop draining', dialog);
  t.equal(await read(`${CORE}/pods/lone`, 'metadata.deletionTimestamp'), undefined);
  await c.api.ask(`${budgets}/lone`, { method: 'DELETE' });
  await press('Drain');
  await dialog.getByLabel('Evict pods without a controller').check();
  await press('Drain', dialog);
  await dialog.getByText('The node is drained.').waitFor();
  t.same(await read(`${CORE}/pods?fieldSelector=spec.nodeName=a`, 'items'), []);
  await press('Done', dialog);
  await press('Uncordon');
  await page.getByText('a is uncordoned.').waitFor();
  t.equal(await read('/api/v1/nodes/a', 'spec.unschedulable'), undefined);
});

await t.test('create: a form makes nothing until all its objects are valid', async (t) => {
  await visit('/ui/create');
  const fields = { Name: 'shop', Image: 'shop:1', Ports: '8080', Environment: 'DEBUG=yes' };
  for (const [name, value] of Object.entries(fields)) {
    await page.getByRole('textbox', { name, exact: true }).fill(value);
  }
  await page.getByLabel('Add a Service').check();
  await page.getByLabel('Ingress host').fill('no host');
  await press('Create');
  await page.getByRole('alert').getByText('spec.rules[0].host').waitFor();
  t.same(await look('form'), []);
  t.equal((await c.api.ask(`${APPS}/deployments/shop`)).code, 404);
  await page.getByLabel('Ingress host').fill('shop.example.com');
  await press('Create');
  await page.getByText('Created Deployment shop, Service shop, Ingress shop.').waitFor();
  t.match(await read(`${APPS}/deployments/shop`, 'spec.template.spec.containers'), [
    { env: [{ name: 'DEBUG', value: 'yes' }] },
  ]);
});

await t.test('create: YAML fills a namespace that it makes; a Secret stays hidden', async (t) => {
  const text = (field: string) =>
    'apiVersion: v1\nkind: Namespace\nmetadata: {name: new}\n---\n' +
    `apiVersion: v1\nkind: Secret\nmetadata: {name: s, namespace: new}\n${field}: {key: hunter2}\n`;
  const enter = async (field: string) => {
    await editor.press('Control+a');
    await page.keyboard.insertText(text(field));
    await press('Create');
  };
  await visit('/ui/create?apiVersion=batch/v1&kind=CronJob');
  await editor.getByText('jobTemplate').waitFor();
  await enter('stringDate');
  await page.getByRole('alert').getByRole('button', { name: 'Line 8' }).waitFor();
  t.equal((await c.api.ask('/api/v1/namespaces/new')).code, 404);
  await enter('stringData');
  await page.getByText('Created Namespace new, Secret s.').waitFor();
  await visit('/ui/kinds/core/v1/Secret/new/s');
  await page.getByText('7 bytes').waitFor();
  t.notMatch(await page.content(), /hunter2|aHVudGVyMg/);
  await press('Show key');
  await page.getByText('hunter2').waitFor();
});

await t.test('apply: YAML changes what exists and creates the rest, after a diff', async (t) => {
  const SECRET = '/api/v1/namespaces/new/secrets/s';
  const MAP = `${CORE}/configmaps/applied`;
  await c.api.create(`${CORE}/configmaps`, { metadata: { name: 'applied' }, data: { a: '1' } });
  await visit('/ui/create?tab=yaml');
  await editor.getByText('selector').waitFor();
  await editor.press('Control+a');
  await page.keyboard.insertText(
    [
      '{apiVersion: v1, kind: ConfigMap, metadata: {name: applied}, data: {a: "2"}}',
      '{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: new}, data: {key: bmV3}}',
      '{apiVersion: v1, kind: ServiceAccount, metadata: {name: fresh}}',
    ].join('\n---\n'),
  );
  await press('Review and apply');
  await dialog.getByText('Applying takes over .data.a').waitFor();
  t.match(await changedLines(), [
    '- a: "1"',
    '+ a: "2"',
    '- key: (hidden)',
    '+ key: (hidden, new)',
  ]);
  t.notMatch(await dialog.textContent(), /hunter2|aHVudGVyMg/);
  t.same(await look('apply'), []);
  await patch(MAP, { data: { b: 'meanwhile' } });
  await press('Overwrite and apply', dialog);
  await dialog.getByText('ConfigMap applied changed during your review').waitFor();
  t.equal(await read(SECRET, 'data.key'), 'aHVudGVyMg==', 'nothing was written');
  await press('Cancel', dialog);
  await press('Review and apply');
  await press('Overwrite and apply', dialog);
  await page.getByText('Applied ConfigMap applied, Secret s, ServiceAccount fresh.').waitFor();
  t.same(await read(MAP, 'data'), { a: '2', b: 'meanwhile' });
  t.equal(await read(SECRET, 'data.key'), 'bmV3');
  t.equal((await c.api.ask(`${CORE}/serviceaccounts/fresh`)).code, 200);
});

await t.test('summary: an Ingress shows its rules, and a node its memory in GiB', async (t) => {
  const INGRESS = '/apis/networking.k8s.io/v1/namespaces/default/ingresses/shop';
  await patch(INGRESS, { spec: { tls: [{ hosts: ['*.example.com'], secretName: 'cert' }] } });
  await patch(`${INGRESS}/status`, {
    status: { loadBalancer: { ingress: [{ ip: '192.0.2.7' }] } },
  });
  await visit('/ui/kinds/networking.k8s.io/v1/Ingress/default/shop');
  await page.getByRole('definition').getByText('192.0.2.7').waitFor();
  const cells = await page.getByRole('region', { name: 'Rules' }).getByRole('cell').allInnerTexts();
  t.strictSame(cells, ['shop.example.com', '/', 'Prefix', 'shop:8080', 'cert']);
  t.same(await look('ingress'), []);
  await patch('/api/v1/nodes/a/status', { status: { allocatable: { memory: '24271588Ki' } } });
  await visit('/ui/kinds/core/v1/Node/a');
  await page.getByText('memory: 23.1 GiB').waitFor();
});

await t.test('actions: the selected rows of a table are deleted', async (t) => {
  for (const name of ['one', 'two'])
    await c.api.create(`${CORE}/configmaps`, { metadata: { name } });
  await visit('/ui/kinds/core/v1/ConfigMap');
  await page.getByRole('row', { name: 'one' }).getByRole('checkbox').check();
  await press('Delete');
  await press('Delete', dialog);
  await page.getByText('Deleting 1 object.').waitFor();
  const codes = ['one', 'two'].map(
    async (name) => (await c.api.ask(`${CORE}/configmaps/${name}`)).code,
  );
  t.same(await Promise.all(codes), [404, 200]);
  await page.close();
});

await t.test('objects: a user who may only view gets no actions, also on a phone', async (t) => {
  const rules = [{ apiGroups: ['*'], resources: ['*'], verbs: ['get', 'list', 'watch'] }];
  const phone = await c.open(`${WEB_PAGE}?tab=yaml`, {
    as: await c.user('viewer', rules, 'default'),
    viewport: { width: 375, height: 700 },
    colorScheme: 'dark',
  });
  await phone.getByText('Read-only').waitFor();
  await phone.getByRole('textbox', { name: 'YAML' }).press('Q');
  t.notMatch(await phone.getByRole('textbox', { name: 'YAML' }).textContent(), 'Q');
  const actions = phone.getByRole('button', { name: /Scale|Restart|Roll back|Delete|Review/ });
  t.equal(await actions.count(), 0);
  await screenshot(phone, 'objects-phone');
  t.same(await accessibilityFaults(phone), []);
});
