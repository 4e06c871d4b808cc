/** What a webhook hears from three real nodes, across the death of the leader and of the quorum. */

import { mkdir, writeFile } from 'node:fs/promises';
import t from 'tap';
import type { AlertReceiver } from '../../src/features/alerts/kinds/alert-receiver.ts';
import { loadLab } from '../../src/lab/state.ts';
import { AlertHook } from '../support/alert-hook.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const cluster = await TestCluster.start(t, { name: 'alerts', images: false });
const [subnet] = (await loadLab(cluster.name)).plan.subnets;
const hook = await AlertHook.start(t, { host: subnet?.uplinkAddress ?? '127.0.0.1' });
await cluster.settled();
const first = await cluster.leader();
const [host = '', third = ''] = cluster.hosts.filter((one) => one !== first);
const folder = `${cluster.directory(host)}/root/etc/skein/manifests/shop`;

const RECEIVER = `
apiVersion: skein.io/v1
kind: AlertReceiver
metadata: {name: office}
spec: {site: shop-7, url: "${hook.url}", holdSeconds: 3, heartbeatSeconds: 1}
`;

const hears = (statuses: RegExp, ...labels: string[]) =>
  waitFor(`${statuses} of ${labels}`, async () => statuses.test(hook.told(...labels)));

async function heartbeats(count: number): Promise<void> {
  const wanted = hook.about('Watchdog').length + count;
  await waitFor('heartbeats', async () => hook.about('Watchdog').length >= wanted);
}

t.beforeEach((t) => t.setTimeout(0));
t.afterEach((ended) => {
  if (ended.passing()) return;
  for (const {
    status,
    alerts: [{ labels, annotations }],
  } of hook.about())
    if (labels['alertname'] !== 'Watchdog')
      t.comment(status, labels['alertname'], annotations['summary']);
});

await t.test('a problem is sent once, and its end by the next leader', async (t) => {
  await waitFor('the kind to be served', () => cluster.apply(RECEIVER));
  await mkdir(folder, { recursive: true });
  await writeFile(`${folder}/kustomization.yaml`, 'resources: [missing.yaml]');
  await waitFor('the delivery to be recorded', async () => {
    const { status } = await cluster.get<AlertReceiver>('alertreceiver', 'office');
    return status?.alerts?.some(
      ({ labels, state }) => labels['kind'] === 'Manifest' && state === 'Sent',
    );
  });
  t.match(await cluster.kubectl(['get', 'alertreceivers']), /office +Webhook +True/);
  t.match(
    (await cluster.tryOnHost(host, [SKEIN, 'why'])).stdout,
    /cannot be applied.*missing.yaml/s,
  );
  await cluster.kill(first);
  await hears(/firing/, 'Node', first);
  await heartbeats(5);
  t.equal(hook.told('ManifestFailed'), 'firing');
  await writeFile(`${folder}/kustomization.yaml`, 'configMapGenerator: [{name: shop}]');
  await hears(/^firing resolved/, 'ManifestFailed');
  t.match(await cluster.kubectl(['get', 'configmaps'], { host }), /^shop-\w+/m);
});

await t.test('the last node tells of the lost quorum, also after a restart', async (t) => {
  await cluster.kill(third);
  await hears(/firing$/, 'NoQuorum', host);
  const beats = hook.about('Watchdog').length;
  await cluster.kill(host);
  await cluster.startHost(host);
  await hears(/firing firing$/, 'NoQuorum', host);
  t.equal(hook.about('Watchdog').length, beats, 'the heartbeat has stopped');
  await cluster.startHost(first);
  await hears(/resolved$/, 'NoQuorum', host);
  await hears(/resolved/, 'Node', first);
  await heartbeats(1);
});
