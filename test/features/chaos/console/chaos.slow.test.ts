/** The chaos page in a browser. The test writes the status, as the controller would. */

import t from 'tap';
import type { KindName } from '../../../../src/client/types.ts';
import {
  apiVersionOf,
  CHAOS_KINDS,
  type ExperimentKind,
} from '../../../../src/features/chaos/kinds/kinds.ts';
import type { ChaosStatus } from '../../../../src/features/chaos/kinds/status.ts';
import type { ChaosStopReport } from '../../../../src/features/chaos/protocol/chaos-stop.ts';
import { accessibilityFaults, screenshot } from '../../../console/support/browser.ts';
import { startConsole } from '../../../console/support/console.ts';
import { failedStep, SPEC, statusOf, step } from '../cli/game-day/support.ts';
import { installChaosDefinitions, optIn } from '../cluster/definitions/install.ts';

const c = await startConsole(t);
await installChaosDefinitions(c.client);
await optIn(c.client, 'default');
const controller = await c.api.user('system:serviceaccount:kube-system:chaos-controller', [
  'system:masters',
]);

const definitionOf = (kind: ExperimentKind) => CHAOS_KINDS[kind] as KindName;
const keyOf = (kind: ExperimentKind, name: string) => ({
  name,
  ...(kind !== 'NodeChaos' && { namespace: 'default' }),
});
const annotationsOf = async (kind: ExperimentKind, name: string) =>
  (await c.client.get(definitionOf(kind), keyOf(kind, name))).metadata.annotations;

async function create(kind: ExperimentKind, name: string, spec: unknown, more = {}) {
  const metadata = { ...keyOf(kind, name), ...more };
  await c.client.create(definitionOf(kind), {
    apiVersion: apiVersionOf(kind),
    kind,
    metadata,
    spec,
  } as never);
}

async function setStatus(kind: ExperimentKind, name: string, status: object) {
  const [plural, group] = CHAOS_KINDS[kind].split('.');
  const scope = kind === 'NodeChaos' ? '' : '/namespaces/default';
  const path = `/apis/${apiVersionOf(kind)}${scope}/${plural}/${name}${group === 'skein' ? '/status' : ''}`;
  const headers = { 'content-type': 'application/merge-patch+json' };
  const { code, text } = await c.api.ask(path, {
    method: 'PATCH',
    body: { status },
    headers,
    as: controller,
  });
  if (code !== 200) throw new Error(text);
}

function injected(ids: readonly string[], more: Partial<ChaosStatus>): ChaosStatus {
  const record = {
    selectorKey: '.',
    phase: 'Injected',
    injectedCount: 1,
    recoveredCount: 0,
  } as const;
  return {
    experiment: { desiredPhase: 'Run', containerRecords: ids.map((id) => ({ id, ...record })) },
    phase: 'Injected',
    targets: { selected: ids.length, injected: ids.length, failed: 0 },
    message: `The fault holds for ${ids.length} of ${ids.length} targets.`,
    startTime: new Date().toISOString(),
    endTime: new Date(Date.now() + 590_000).toISOString(),
    ...more,
  };
}

const page = await c.open('/ui/chaos?namespace=default');
const rowOf = (name: string) => page.getByRole('row', { name: new RegExp(`^${name}`) });

t.test('chaos: an experiment appears with its targets, its effect and the time left', async (t) => {
  await page.getByText('No experiments').waitFor();
  await create('NetworkChaos', 'cut-db', SPEC.faults[1]?.spec);
  const pods = [0, 1, 2, 3, 4, 5].map((index) => `default/shop-${index}`);
  await setStatus(
    'NetworkChaos',
    'cut-db',
    injected(pods, { effect: 'NoEffect', counters: { packetsDropped: 0 } }),
  );
  await rowOf('cut-db').getByText('No effect').waitFor();
  t.match(await rowOf('cut-db').locator('td').allInnerTexts(), [
    /NetworkChaos partition/,
    /Injected/,
    /shop-3\nand 2 more$/,
    /packets dropped: 0/,
    /^\dm(\d+s)?$/,
    /Stop/,
  ]);
  const timeLeft = rowOf('cut-db').locator('time');
  await timeLeft.filter({ hasNotText: String(await timeLeft.textContent()) }).waitFor();
  await create('PodChaos', 'kill-shop', SPEC.faults[0]?.spec);
  await setStatus(
    'PodChaos',
    'kill-shop',
    injected([], { phase: 'Finished', effect: 'NoEffect', message: '<b>No</b> targets.' }),
  );
  await setStatus('NetworkChaos', 'cut-db', {
    effect: 'Proven',
    counters: { packetsDropped: 1200 },
  });
  await rowOf('cut-db').getByText('packets dropped: 1,200').waitFor();
  await rowOf('kill-shop').getByText('<b>No</b> targets.').waitFor();
  t.equal(await rowOf('cut-db').getByText('No effect').count(), 0);
  t.equal(await rowOf('kill-shop').getByRole('button').count(), 0);
});

t.test('chaos: who may only look gets no button, and is told what is hidden', async (t) => {
  const rules = [{ apiGroups: ['chaos-mesh.org'], resources: ['*'], verbs: ['list', 'watch'] }];
  const tab = await c.open('/ui/chaos?namespace=default', {
    as: await c.user('vi', rules, 'default'),
  });
  await tab.getByText('You may not list GameDay, NodeChaos.').waitFor();
  await tab.getByText('packets dropped: 1,200').waitFor();
  t.equal(await tab.getByRole('button', { name: /^Stop/ }).count(), 0);
  await tab.close();
});

t.test("chaos: stopping a GameDay's fault aborts the GameDay", async (t) => {
  await create('GameDay', 'shop', SPEC);
  const { verdict: _, ...status } = statusOf([step(0), step(1, { phase: 'Injecting' })]);
  await setStatus('GameDay', 'shop', { ...status, phase: 'Running' });
  const spec = { action: 'partition', target: { nodes: ['a'] }, duration: '10m' };
  await create('NodeChaos', 'lose-node', spec, {
    annotations: { 'skein.io/game-day': 'default/shop' },
  });
  await setStatus('NodeChaos', 'lose-node', injected(['a'], { counters: { packetsDropped: 31 } }));
  const stop = rowOf('lose-node').getByRole('button', { name: 'Stop GameDay shop' });
  await stop.waitFor();
  await rowOf('shop').getByText('Fault 2 of 2, cut-db: injecting.').waitFor();
  await screenshot(page, 'chaos');
  t.strictSame(await accessibilityFaults(page), []);
  await stop.click();
  await rowOf('shop').getByText('Stopping').waitFor();
  t.match(await annotationsOf('GameDay', 'shop'), { 'skein.io/abort': /console/ });
});

t.test('chaos: at any width every cell is in view, and none covers another', async (t) => {
  const name = 'delay-between-the-checkout-and-its-database-1893456000';
  await create('NetworkChaos', name, SPEC.faults[1]?.spec);
  const pods = ['default/checkout-frontend-canary-54bf4b897d-ttbch/metrics-exporter'];
  await setStatus(
    'NetworkChaos',
    name,
    injected(pods, { counters: { packetsDelayed: 1_200_300 } }),
  );
  await rowOf(name).getByText('packets delayed').waitFor();
  const cells = '.chaos td:not(:empty)';
  t.ok(await page.locator(cells, { hasText: 'Stop' }).count(), 'the cells include those of Stop');
  for (const width of [360, 800, 1100, 1200, 1300, 1920]) {
    await page.setViewportSize({ width, height: 900 });
    await screenshot(page, `chaos-${width}`);
    const hidden =
      await page.evaluate(`[...document.querySelectorAll('${cells}')].filter((cell) => {
      const [own, next, table] = [cell, cell.nextElementSibling, cell.closest('section')].map((one) => one?.getBoundingClientRect());
      return own.right > table.right + 1 || (next?.top === own.top && next.left < own.right - 1);
    }).map((cell) => cell.textContent)`);
    t.strictSame(hidden, [], `${width} px`);
  }
});

t.test('chaos: on a phone, Stop is in view and pauses the experiment', async (t) => {
  await page.setViewportSize({ width: 360, height: 800 });
  const stop = page.getByRole('button', { name: 'Stop NetworkChaos cut-db' });
  const { x = 0, width = 999 } = (await stop.boundingBox()) ?? {};
  t.ok(x + width <= 360);
  await screenshot(page, 'chaos-phone');
  await stop.click();
  await rowOf('cut-db').getByText('Stopping').waitFor();
  t.match(await annotationsOf('NetworkChaos', 'cut-db'), {
    'experiment.chaos-mesh.org/pause': 'true',
  });
  await setStatus('NetworkChaos', 'cut-db', { phase: 'Paused' });
  await rowOf('cut-db').getByText('Paused').waitFor();
});

t.test('chaos: stopping all says what may go on', async (t) => {
  // This server has no nodes to ask.
  const report: ChaosStopReport = { ended: [], paused: [], unreached: [{ node: 'b', why: 'cut' }] };
  const methods: string[] = [];
  await page.route('**/skein/v1/chaos/stop', (route) => {
    methods.push(route.request().method());
    return route.fulfill({ json: report });
  });
  await page.getByRole('button', { name: 'Stop all in the cluster' }).click();
  await page.locator('.toast.error', { hasText: 'b was not reached: cut.' }).waitFor();
  t.strictSame(methods, ['POST']);
});

t.test(
  'chaos: a Schedule leads to its GameDays, each with its plot and the other runs',
  async (t) => {
    await create('Schedule', 'weekly', { schedule: '@weekly', type: 'GameDay', gameDay: SPEC });
    const owner = {
      apiVersion: apiVersionOf('Schedule'),
      kind: 'Schedule',
      name: 'weekly',
      uid: 'u',
    };
    const metadata = { labels: { 'managed-by': 'weekly' }, ownerReferences: [owner] };
    for (const [name, first] of [
      ['weekly-1', failedStep(0, '<b>refused</b>')],
      ['weekly-2', step(0)],
    ] as const) {
      await create('GameDay', name, SPEC, metadata);
      await setStatus('GameDay', name, statusOf([first, step(1)]));
    }
    const verdict = { run: 'weekly-2', outcome: 'Passed', reason: 'SteadyStateHeld', message: '' };
    await setStatus('Schedule', 'weekly', { verdict });
    await page.getByText('Last run: Passed.').waitFor();
    await page.setViewportSize({ width: 1300, height: 1300 });
    await page.getByRole('link', { name: 'weekly', exact: true }).click();
    const runs = page.getByRole('region', { name: 'Runs' });
    await runs.getByRole('link', { name: 'weekly-2' }).click();
    const plot = page.getByRole('img', { name: /^Errors and latency/ });
    await plot.waitFor();
    t.equal(await plot.locator('.step.Passed').count(), 2);
    await runs.getByRole('link', { name: 'weekly-1' }).click();
    await plot.locator('.step.Failed').waitFor();
    await runs.getByText('<b>refused</b>').waitFor();
    t.strictSame(await runs.locator('.badge').allInnerTexts(), ['Passed', 'Failed']);
    await screenshot(page, 'game-day');
    t.strictSame(await accessibilityFaults(page), []);
  },
);
