/**
 * The console in a browser, on a cluster whose nodes are killed one after the other. One tab does
 * it all without a reload: it sees the leader die, fixes a Deployment, rolls it back, and execs.
 */

import t from 'tap';
import type { Deployment } from '../../src/resources/generated/kinds.ts';
import { screenshot } from '../console/support/browser.ts';
import { startLabConsole } from '../console/support/lab.ts';
import { streamsSuite } from './console/streams.ts';
import { viewsSuite } from './console/views.ts';
import { TestCluster, waitFor } from './support/cluster.ts';

const FIRST_IMAGE = 'k8s-demo:latest';
const SECOND_IMAGE = 'k8s-demo:v2';
const MISTYPED_IMAGE = `${SECOND_IMAGE}2`;
const WEB = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{ name: web, image: '${FIRST_IMAGE}', imagePullPolicy: Never }]`;
const HAS_LAZY_SCRIPTS = `document.querySelector('meta[name=lazy-scripts]').content.split(' ')
  .every((path) => performance.getEntriesByName(location.origin + path).length > 0)`;

const cluster = await TestCluster.start(t, { name: 'e2e-console' });
const lab = await startLabConsole(t, cluster);
await cluster.kubectl(['create', '-f', '-'], { input: WEB });
/** The node that the tab talks to. */
let present = await cluster.leader();
const page = await lab.open(present);
const button = (name: string) => page.getByRole('button', { name, exact: true });

/** Kills the tab's node; returns it when the console has gone on at another. */
async function killPresent(): Promise<string> {
  const killed = present;
  await cluster.kill(killed);
  const notice = await page.getByText(`${killed} stopped answering`).textContent();
  present = /connected to (\w+)/.exec(notice ?? '')?.[1] ?? '';
  return killed;
}

/** Waits for the rollout; returns the Deployment's image. */
async function rolledOut(): Promise<string | undefined> {
  const at = { host: present };
  await cluster.kubectl(['rollout', 'status', 'deployment/web'], at);
  const { spec } = await cluster.get<Deployment>('deployment', 'web', at);
  return spec.template.spec?.containers[0]?.image;
}

await t.test(
  'console: the leader dies, and a broken Deployment is fixed at another node',
  async (t) => {
    t.setTimeout(0);
    await page.getByText(`${present} leads in term`).waitFor();
    await rolledOut();
    await cluster.kubectl(['set', 'image', 'deployment/web', `web=${MISTYPED_IMAGE}`]);
    const problems = page.getByRole('region', { name: 'Problems' });
    await problems.getByText(MISTYPED_IMAGE).first().waitFor();
    await waitFor('the lazy scripts', () => page.evaluate<boolean>(HAS_LAZY_SCRIPTS));

    const killed = await killPresent();
    await page.getByText(`${await cluster.leader()} leads in term`).waitFor();
    await page.getByRole('row', { name: killed }).getByText('Unreachable').waitFor();
    await screenshot(page, 'leader-died');

    await page.getByRole('navigation').getByRole('link', { name: 'Deployments' }).click();
    await page.getByRole('link', { name: 'web', exact: true }).click();
    await page.getByRole('tab', { name: 'YAML' }).click();
    await page.locator('.cm-line', { hasText: MISTYPED_IMAGE }).click();
    await page.keyboard.press('End');
    await page.keyboard.press('Backspace');
    await cluster.startHost(killed);
    await button('Review changes').click();
    await button('Apply').waitFor();
    await screenshot(page, 'review');
    await button('Apply').click();
    await page.getByText('Deployment web is changed').waitFor();
    t.equal(await rolledOut(), SECOND_IMAGE);
  },
);

await t.test('console: a rollback begins at one node and is sent to the next', async (t) => {
  t.setTimeout(0);
  await cluster.settled();
  await button('Roll back').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Revision').selectOption('1');
  const killed = await killPresent();
  await cluster.leader();
  await dialog.getByRole('button', { name: 'Roll back' }).click();
  await page.getByText('rolling back to revision 1').waitFor();
  await cluster.startHost(killed);
  t.equal(await rolledOut(), FIRST_IMAGE);
});

await t.test('console: the terminal works at the node that it has followed', async (t) => {
  t.setTimeout(0);
  const name = await waitFor('one pod', async () => {
    const names = await cluster.kubectl(['get', 'pods', '-o=jsonpath={.items[*].metadata.name}']);
    return !names.includes(' ') && names;
  });
  await page.getByRole('navigation').getByRole('link', { name: 'Pods' }).click();
  await page.getByRole('link', { name, exact: true }).click();
  await page.getByRole('tab', { name: 'Terminal' }).click();
  const terminal = page.locator('.xterm-rows');
  await terminal.getByText('#').waitFor();
  await page.keyboard.type('cat /tmp/www/index.html\n');
  t.match(await terminal.getByText('hello').textContent(), `k8s-demo from ${name}`);
});

await t.test('console: streams, and the history of usage', async (t) => {
  t.setTimeout(0);
  const tab = await lab.open(present);
  t.teardown(() => tab.close());
  await Promise.all([
    streamsSuite(t, { page: tab, cluster }),
    viewsSuite(t, { cluster, host: present }),
  ]);
});

await t.test('console: the last node serves it, and logs in, without a quorum', async (t) => {
  t.setTimeout(0);
  await page.getByRole('navigation').getByRole('link', { name: 'Overview' }).click();
  const [last = '', other = ''] = cluster.hosts.filter((host) => host !== present);
  await cluster.kill(other);
  await killPresent();
  t.equal(present, last);
  for (const tab of [page, await lab.open(last)]) {
    const first = tab.getByRole('region', { name: 'Problems' }).getByRole('listitem').first();
    await first
      .getByText(/quorum/i)
      .first()
      .waitFor();
  }
  await screenshot(page, 'no-quorum');
});
