/** The forecast in a browser, with the node's real answers and users of RBAC. */

import t from 'tap';
import type { Answers } from '../../src/diagnostics/types.ts';
import { node } from '../agents/cluster/support.ts';
import { deployment, FakeMember } from '../diagnostics/overview/support.ts';
import { accessibilityFaults, screenshot } from './support/browser.ts';
import { startConsole } from './support/console.ts';

const member = new FakeMember();
const c = await startConsole(t, {
  controllers: ['scheduler', 'deployment', 'replicaset'],
  nodes: ['a'],
  server: { diagnostics: { answers: async () => answers } },
});
const answers: Answers = member.answers(c.client, c.api.store);
const wiki = deployment('wiki', 'wiki:1');
for (const one of [
  deployment('web', 'web:1'),
  deployment('till', 'till:1', { 'kubernetes.io/hostname': 'a' }),
  { ...wiki, spec: { ...wiki.spec, strategy: { type: 'Recreate' } } },
])
  await c.client.create('Deployment', one);
const deployments = c.client.informer('Deployment');
await c.api.until(
  async () => deployments.list().filter(({ status }) => status?.readyReplicas === 2).length === 3,
);
await c.nodes.register(node('b'), node('c', { pods: '0' }));

await t.test('what-if: the page lists the outages of each machine, with remedies', async (t) => {
  const page = await c.open('/ui/');
  await page.getByRole('link', { name: 'What if' }).click();
  const machine = page.getByRole('region', { name: 'a', exact: true });
  await machine.getByRole('heading', { name: 'If a dies, 3 workloads stop' }).waitFor();
  t.match(await machine.locator('summary').allInnerTexts(), [
    /^stays down\s+Deployment default\/till: No other node suits/,
    /^about 5 min\s+Deployment default\/wiki: .* its strategy is Recreate/,
    /^about 5 s\s+Deployment default\/web: A stand-in starts on b/,
  ]);
  await page.getByRole('heading', { name: 'If b dies, no workload stops' }).waitFor();
  await machine.getByText('about 5 min').click();
  await machine.getByText('kubectl -n default edit deployment/wiki').waitFor();
  await screenshot(page, 'what-if');
  t.strictSame(await accessibilityFaults(page), []);

  member.lost = ['c'];
  await page.getByRole('button', { name: 'Forecast again' }).click();
  await machine.getByText('because c is away').waitFor();
  await screenshot(page, 'what-if-quorum');
  member.lost = [];
});

await t.test('what-if: a user must list nodes, and sees only readable workloads', async (t) => {
  const reading = (...resources: string[]) => [
    { apiGroups: ['*'], resources, verbs: ['get', 'list'] },
  ];
  const author = await c.user('author', reading('deployments', 'pods'));
  const refused = await c.open('/ui/what-if', { as: author });
  t.match(await refused.getByRole('alert').textContent(), /cannot list resource "nodes"/);
  for (const resources of [['pods'], ['deployments']]) {
    const as = await c.user(`of-${resources}`, reading('nodes', ...resources));
    const page = await c.open('/ui/what-if?node=a', { as });
    t.equal(
      await page.getByRole('heading', { name: /^If / }).textContent(),
      'If a dies, no workload stops',
    );
  }
  t.equal((await c.api.ask('/skein/v1/what-if?node=x')).code, 400);
});
