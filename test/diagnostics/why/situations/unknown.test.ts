/** Each verdict that lacks its observation is unknown, and no problem of the overview. */

import t from 'tap';
import { SKEIN_DOWN_MESSAGE } from '../../../../agents/common/host-state.ts';
import { LOCAL_VOLUMES } from '../../../../agents/common/local-volume-report.ts';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { node, pod } from '../../../agents/cluster/support.ts';
import { createVolume, inSync, setCopies, VOLUME } from '../../../support/stored-volumes.ts';
import { addLocalVolume } from './claims.ts';
import { inDefault, Scene } from './harness.ts';
import { create, key, patch, serveWeb } from './steps.ts';
import { deploy, podSpec, WEB } from './workload-support.ts';

const CLAIM = inDefault('PersistentVolumeClaim', 'data');
const OK = { severity: 'ok' };
const unknown = (reason: string) => ({ severity: 'unknown', reason });

function stopSkein(scene: Scene, name: string) {
  const conditions = [{ type: 'Ready', status: 'Unknown', message: SKEIN_DOWN_MESSAGE }];
  return patch(scene, 'Node', name, { status: { conditions } });
}

function reportVolumes(scene: Scene, name: string, report: object) {
  const annotations = { [LOCAL_VOLUMES]: JSON.stringify({ deleted: [], problems: [], ...report }) };
  return patch(scene, 'Node', name, { metadata: { annotations } });
}

t.test('why: a workload is ready only as far as its pods are observed', async (t) => {
  const scene = await Scene.start(t, { nodes: ['a'] });
  await deploy(scene, podSpec());
  await scene.settle(() => scene.explain(WEB)?.reason === 'Ready');
  await patch(scene, 'Deployment', 'web', { spec: { revisionHistoryLimit: 3 } });
  t.match(scene.explain(WEB), unknown('StatusOutdated'));
  t.match(scene.unobserved(), { count: 1, missedCount: 0, objects: [{ subject: WEB }] });
  await scene.cluster.pass(200);
  t.match(scene.explain(WEB), OK);
  await stopSkein(scene, 'a');
  const first = inDefault('Pod', scene.cluster.list('Pod')[0]?.metadata.name ?? '');
  for (const subject of [WEB, first]) t.match(scene.explain(subject), unknown('NodeSilent'));
  scene.nodes.stop();
  await patch(scene, 'Deployment', 'web', { spec: { replicas: 2 } });
  await scene.cluster.pass(200);
  scene.mayRead = ({ kind }) => kind === 'Deployment';
  t.match(scene.explain(WEB), unknown('PodsHidden'));
  t.strictSame(scene.problems(), []);
});

t.test('why: a local claim is bound only if its present node has seen the data', async (t) => {
  const scene = await Scene.start(t, { controllers: ['persistent-volumes'], nodes: ['c'] });
  await addLocalVolume(scene);
  await scene.cluster.pass(200);
  const expect = (answer: object, why: string) => {
    for (const subject of [CLAIM, refTo('PersistentVolume', undefined, 'disk')])
      t.match(scene.explain(subject), answer, `${subject.kind}: ${why}`);
  };
  expect(unknown('NotObserved'), 'a machine that has just taken the name');
  await reportVolumes(scene, 'c', { isPartial: true });
  expect(unknown('NotObserved'), 'a report that is cut');
  await reportVolumes(scene, 'c', { full: [{ name: 'disk', hasRoom: true }] });
  t.match(scene.problems(), [{ severity: 'warning', reason: 'VolumeAlmostFull' }]);
  await reportVolumes(scene, 'c', {});
  expect(OK, 'a report without a problem');
  await stopSkein(scene, 'c');
  expect(unknown('NodeSilent'), 'an old report');
  const conditions = [{ type: 'Ready', status: 'Unknown', reason: 'OlderCopy', message: 'a; b' }];
  await patch(scene, 'Node', 'c', { status: { conditions } });
  expect({ reason: 'OlderCopy' }, 'a machine from an old image');
});

t.test(
  'why: a volume that Skein has not provisioned needs its node, and a ready pod',
  async (t) => {
    const scene = await Scene.start(t, { controllers: ['persistent-volumes'] });
    await addLocalVolume(scene, 'example.com/disks');
    await scene.cluster.pass(200);
    t.match(scene.problems(), [{ subject: CLAIM, reason: 'VolumeNodeGone' }]);
    await scene.nodes.register(node('c'));
    await reportVolumes(scene, 'c', {});
    t.match(scene.explain(CLAIM), unknown('NotObserved'));
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    await scene.client.create('Pod', pod('db', { volumes }));
    await scene.cluster.pass(500);
    t.match(scene.explain(CLAIM), OK);
  },
);

t.test('why: a replicated volume is full if its primary says so', async (t) => {
  const scene = await Scene.start(t, { controllers: ['persistent-volumes'] });
  await createVolume(scene.client);
  await setCopies(scene.client, [inSync('a'), inSync('b')], { primary: { node: 'a' } });
  await scene.cluster.pass(200);
  const full = [{ name: VOLUME, hasRoom: false }];
  await reportVolumes(scene, 'b', { full });
  t.match(scene.explain(CLAIM), OK);
  await stopSkein(scene, 'b');
  t.match(scene.explain(CLAIM), unknown('NodeSilent'));
  await reportVolumes(scene, 'a', { full });
  t.match(scene.explain(CLAIM), { reason: 'VolumeFull', remedies: [{ command: /"storage"/ }] });
});

t.test('why: a budget or a policy that selects no pod is no success', async (t) => {
  const scene = await Scene.start(t);
  const spec = { minAvailable: 1, selector: { matchLabels: { app: 'wbe' } } };
  await create(scene, 'PodDisruptionBudget', 'web', { spec });
  t.match(scene.explain(inDefault('PodDisruptionBudget', 'web')), unknown('NoPods'));
  await create(scene, 'NetworkPolicy', 'all', { spec: { podSelector: {} } });
  const policy = () => scene.explain(inDefault('NetworkPolicy', 'all'));
  t.match(policy(), unknown('NoPods'));
  await scene.client.create('Pod', pod('db', { nodeName: 'a' }));
  t.match(policy(), OK);
  await stopSkein(scene, 'a');
  t.match(policy(), unknown('NotObserved'));
  scene.networkPolicy = false;
  t.match(policy(), { severity: 'warning', reason: 'NotEnforced' });
});

t.test('why: a CronJob is fine only to those who may read its Jobs', async (t) => {
  const scene = await Scene.start(t);
  const jobTemplate = { spec: { template: { spec: { ...podSpec(), restartPolicy: 'Never' } } } };
  await create(scene, 'CronJob', 'report', { spec: { schedule: '0 3 * * *', jobTemplate } });
  t.match(scene.explain(inDefault('CronJob', 'report')), OK);
  scene.mayRead = ({ kind }) => kind !== 'Job';
  t.match(scene.explain(inDefault('CronJob', 'report')), unknown('JobsHidden'));
});

t.test('why: the scheduler is not blamed for a pod whose ResourceClaim is hidden', async (t) => {
  const scene = await Scene.start(t);
  const resourceClaims = [{ name: 'gpu', resourceClaimName: 'large' }];
  await create(scene, 'Pod', 'solo', { spec: podSpec({}, { resourceClaims }) });
  scene.laterMs = 60_000;
  scene.mayRead = ({ kind }) => kind !== 'ResourceClaim';
  t.match(scene.explain(inDefault('Pod', 'solo')), unknown('ClaimsHidden'));
});

t.test('why: a webhook is fine only if the pods behind it were seen', async (t) => {
  const scene = await Scene.start(t);
  await serveWeb(scene);
  const kind = 'ValidatingWebhookConfiguration';
  const add = async (name: string, clientConfig: object) => {
    const webhook = {
      name: 'check.example.com',
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
    };
    await create(scene, kind, name, {
      metadata: { name },
      webhooks: [{ ...webhook, clientConfig }],
    });
    return refTo(kind, undefined, name);
  };
  t.match(scene.explain(await add('outer', { url: 'https://127.0.0.1/' })), unknown('NotProbed'));
  const inner = await add('inner', { service: { ...key('web'), port: 80 } });
  t.match(scene.explain(inner), OK);
  scene.mayRead = ({ kind }) => kind !== 'Pod';
  t.match(scene.explain(inner), unknown('BackendHidden'));
});

t.test('why: an APIService is available only after its server has answered', async (t) => {
  const scene = await Scene.start(t);
  const name = 'v1.example.com';
  const priorities = { groupPriorityMinimum: 100, versionPriority: 1 };
  const spec = { group: 'example.com', version: 'v1', service: key('web'), ...priorities };
  await create(scene, 'APIService', name, { metadata: { name }, spec });
  const api = refTo('APIService', undefined, name);
  t.match(scene.explain(api), unknown('NotObserved'));
  await patch(scene, 'APIService', name, {
    status: { conditions: [{ type: 'Available', status: 'True' }] },
  });
  t.match(scene.explain(api), OK);
});

t.test('why: a cordon does not hide that probes fail at its node', async (t) => {
  const scene = await Scene.start(t);
  await serveWeb(scene);
  await patch(scene, 'Node', 'b', { spec: { unschedulable: true } });
  t.match(scene.problems(), { length: 1, 0: { reason: 'Cordoned' } });
  scene.traffic.answer = ({ from, to }) => (from === 'a' && to === 'b' ? 'timeout' : 'open');
  t.match(scene.problems(), { length: 1, 0: { subject: { name: 'b' }, reason: 'PodUnreachable' } });
});

t.test('why: external DNS fails while the last report on one of its zones says so', async (t) => {
  const scene = await Scene.start(t);
  const { client, cluster } = scene;
  const metadata = { namespace: 'kube-system', name: 'skein-external-dns' };
  const secret = refTo('Secret', metadata.namespace, metadata.name);
  await client.create('Namespace', { metadata: { name: metadata.namespace } });
  await client.create('Secret', { metadata });
  const reasons = () => scene.problems().map(({ reason }) => reason);
  t.strictSame(reasons(), ['InvalidDNSSettings']);
  const stringData = {
    server: '127.0.0.1',
    zones: 'a.test,b.test',
    'tsig-key-name': 'k',
    'tsig-secret': 'c2VjcmV0',
  };
  await client.patch('Secret', metadata, { type: 'merge', body: { stringData } });
  t.match(scene.explain(secret), unknown('NotObserved'));
  const report = (name: string, reason: string, message: string) => {
    cluster.clock.advance(1000);
    const event = {
      involvedObject: secret,
      reason,
      message,
      lastTimestamp: isoSeconds(cluster.clock.nowMs()),
    };
    return client.create('Event', { metadata: { ...metadata, name }, ...event });
  };
  await report('one', 'DNSZoneFailed', 'Zone a.test: no answer');
  await report('two', 'DNSZoneReady', 'Zone b.test is kept');
  t.strictSame(reasons(), ['DNSZoneFailed']);
  await report('three', 'DNSZoneReady', 'Zone a.test is kept');
  t.match(scene.explain(secret), OK);
});
