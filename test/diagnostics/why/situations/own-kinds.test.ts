/** The kinds that are explained by their condition Healthy. */

import t, { type Test } from 'tap';
import { ALERT_RECEIVERS } from '../../../../src/features/alerts/kinds/alert-receiver.ts';
import { putDefinitions, putObject } from '../../../support/stored-definitions.ts';
import { inDefault, Scene } from './harness.ts';
import { create, key } from './steps.ts';

const FAULT = { type: 'Healthy', status: 'False', reason: 'Stuck', message: 'a; b; mend it' };
const EXPLAINED = { severity: 'error', cause: /one: a; b$/, remedies: [{ text: 'Mend it' }] };
const UNKNOWN = { severity: 'unknown' };
const HOLD = { type: 'RemovalHeld', status: 'True', message: 'Held; confirm it' };
const HELD = { ...EXPLAINED, remedies: [{ text: /^Mend it.*Held; confirm it$/ }] };

/** A cluster with the old object `one` of that kind. */
async function withObject(
  t: Test,
  { group, kind }: { group: string; kind: string },
  status: object,
  options: Parameters<typeof Scene.start>[1] = {},
) {
  const scene = await Scene.start(t, options);
  const { store } = scene.cluster;
  const plural = `${kind.toLowerCase()}s`.replace(/rys$/, 'ries');
  const spec = { ...ALERT_RECEIVERS.definition().spec, group, names: { kind, plural } };
  await putDefinitions(store, [{ metadata: { name: `${plural}.${group}` }, spec }]);
  const type = { apiVersion: `${group}/v1`, kind };
  const metadata = { name: 'one', generation: 2, creationTimestamp: '2000-01-01T00:00:00Z' };
  const object = { ...type, metadata, status };
  await store.transact({ checks: [], operations: [putObject(object, { group, plural })] });
  return { scene, type };
}

for (const [group, kind, condition, answer, problems, ...others] of [
  ['skein.io', 'Bundle', FAULT, HELD, 1, HOLD],
  ['skein.io', 'Upgrade', FAULT, EXPLAINED, 1],
  ['helm.cattle.io', 'HelmChart', FAULT, EXPLAINED, 1],
  ['skein.io', 'Restore', { ...FAULT, status: 'True' }, { severity: 'ok', cause: /: a; b/ }, 0],
  ['skein.io', 'BackupRun', { ...FAULT, type: 'Complete', reason: 'Failed' }, EXPLAINED, 0],
  ['skein.io', 'BackupSchedule', { ...FAULT, status: 'Unknown' }, UNKNOWN, 0],
  ['skein.io', 'RebootPolicy', { ...FAULT, status: 'True', observedGeneration: 1 }, UNKNOWN, 0],
  ['example.com', 'Scale', { ...FAULT, status: 'Unknown' }, UNKNOWN, 0],
  ['example.com', 'Till', FAULT, { severity: 'warning' }, 1],
] as const) {
  t.test(`why: ${kind} with ${condition.type}=${condition.status}`, async (t) => {
    const { scene, type } = await withObject(
      t,
      { group, kind },
      { conditions: [condition, ...others] },
    );
    t.match(scene.explain({ ...type, name: 'one' }), answer);
    t.equal(scene.problems().length, problems);
    scene.mayRead = (ref) => ref.kind !== kind;
    t.strictSame(scene.problems(), [], 'only for those who may read it');
  });
}

for (const [group, kind, status, severity] of [
  ['skein.io', 'BackupSchedule', {}, 'unknown'],
  ['skein.io', 'UpgradeKey', {}, 'ok'],
  ['snapshot.storage.k8s.io', 'VolumeSnapshot', { readyToUse: false }, 'unknown'],
  ['snapshot.storage.k8s.io', 'VolumeSnapshot', { error: { message: 'no room' } }, 'warning'],
  ['snapshot.storage.k8s.io', 'VolumeSnapshot', { readyToUse: true }, 'ok'],
] as const) {
  t.test(`why: ${kind} with the status ${JSON.stringify(status)} is ${severity}`, async (t) => {
    const { scene, type } = await withObject(t, { group, kind }, status);
    t.match(scene.explain({ ...type, name: 'one' }), { severity });
    t.equal(scene.problems().length, Number(severity === 'warning'));
  });
}

const KEYS = [
  '/core/configmaps/default/settings',
  '/core/services/default/till',
  '/networking.k8s.io/ingresses/default/shop',
];

for (const [group, kind, status] of [
  ['skein.io', 'SiteBundle', { conditions: [FAULT], objects: KEYS }],
  ['helm.cattle.io', 'HelmChart', { conditions: [FAULT], missing: KEYS }],
  ['skein.io', 'Manifest', { state: 'Failed', message: 'denied', copies: [], objects: KEYS }],
] as const) {
  t.test(`why: a failing ${kind} is an outage while it lacks a Service or Ingress`, async (t) => {
    const { scene } = await withObject(t, { group, kind }, status);
    const problem = () => scene.problems().find(({ subject }) => subject.kind === kind);
    t.match(problem(), {
      outage: inDefault('Service', 'till'),
      cause: /^Service default.till is missing\. /,
    });
    await create(scene, 'Service', 'till', { spec: { ports: [{ port: 80 }] } });
    t.strictSame(problem()?.outage, inDefault('Ingress', 'shop'));
    scene.mayRead = (ref) => ref.kind !== 'Ingress';
    t.strictSame([problem()?.severity, problem()?.outage], ['error', undefined]);
  });
}

const DATABASE = ['/apps/statefulsets/default/database'];

for (const [group, kind, annotation, status] of [
  ['skein.io', 'SiteBundle', 'skein.io/bundle', { conditions: [FAULT], objects: DATABASE }],
  [
    'helm.cattle.io',
    'HelmChart',
    'meta.helm.sh/release-name',
    { conditions: [FAULT], missing: DATABASE },
  ],
  [
    'skein.io',
    'Manifest',
    'skein.io/manifest',
    { state: 'Failed', message: 'denied', copies: [], objects: DATABASE },
  ],
] as const) {
  t.test(
    `why: a ${kind} without its workload is an outage while its Service has no pod`,
    async (t) => {
      const { scene } = await withObject(t, { group, kind }, status);
      const problem = () => scene.problems().find(({ subject }) => subject.kind === kind);
      const serve = (name: string, owner: string) =>
        create(scene, 'Service', name, {
          metadata: { ...key(name), annotations: { [annotation]: owner } },
          spec: { selector: { app: 'database' }, ports: [{ port: 5432 }] },
        });
      await serve('foreign', 'two');
      await serve('own', 'one');
      t.equal(problem()?.outage, undefined, 'the Service is new');
      scene.laterMs = 120_000;
      t.match(problem(), {
        outage: inDefault('Service', 'own'),
        cause: /^StatefulSet default.database is missing, and Service default.own has no pod\. /,
      });
      const labels = { app: 'other' };
      const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'i' }] } };
      const spec = { replicas: 0, selector: { matchLabels: labels }, template };
      await create(scene, 'StatefulSet', 'database', { spec });
      t.strictSame([problem()?.severity, problem()?.outage], ['error', undefined]);
    },
  );
}

const HOOK = ['/batch/jobs/default/migrate'];
const WAITING = { ...FAULT, status: 'Unknown', reason: 'Progressing' };

for (const [group, kind, status] of [
  ['helm.cattle.io', 'HelmChart', { conditions: [WAITING], hooks: HOOK }],
  ['helm.cattle.io', 'HelmChart', { conditions: [FAULT], hooks: HOOK }],
  ['skein.io', 'SiteBundle', { conditions: [WAITING], objects: HOOK }],
  ['skein.io', 'GitRepository', { conditions: [FAULT], objects: HOOK }],
] as const) {
  const isFailed = status.conditions[0] === FAULT;
  t.test(
    `why: a ${isFailed ? 'failed' : 'waiting'} ${kind} names the refusal of its hook's pod`,
    async (t) => {
      const { scene, type } = await withObject(t, { group, kind }, status, {
        controllers: ['job'],
      });
      const containers = [{ name: 'main', image: 'none' }];
      const template = {
        spec: { restartPolicy: 'Never', serviceAccountName: 'absent', containers },
      };
      await create(scene, 'Job', 'migrate', { spec: { activeDeadlineSeconds: 60, template } });
      const cause = /^Job default.migrate cannot create pods: ServiceAccount absent does not exist/;
      const answer = () => scene.explain({ ...type, name: 'one' });
      await scene.settle(() => cause.test(answer()?.cause ?? ''));
      t.match(answer(), {
        severity: 'error',
        remedies: [{ command: /create serviceaccount absent/ }],
      });
      await scene.cluster.pass(61_000);
      t.match(scene.explain(inDefault('Job', 'migrate')), { cause }, 'also after its deadline');
      scene.mayRead = (ref) => ref.kind !== 'Job';
      t.notMatch(answer()?.cause, cause);
      scene.mayRead = () => true;
      await scene.client.delete('Job', key('migrate'), { propagationPolicy: 'Background' });
      t.equal(
        cause.test(answer()?.cause ?? ''),
        isFailed && kind === 'HelmChart',
        'once it is deleted',
      );
    },
  );
}

t.test('why: a Manifest whose Job has failed points to the log of the Job', async (t) => {
  const message =
    'Job migrate: Job has reached the specified backoff limit; later waves wait for it';
  const status = { state: 'Failed', node: 'a', message, copies: [], objects: HOOK };
  const { scene, type } = await withObject(t, { group: 'skein.io', kind: 'Manifest' }, status);
  const commands = () =>
    scene.explain({ ...type, name: 'one' })?.remedies.map(({ command }) => command);
  const containers = [{ name: 'main', image: 'none' }];
  const template = { spec: { restartPolicy: 'Never', containers } };
  await create(scene, 'Job', 'migrate', { spec: { template } });
  t.strictSame(commands(), ['skein manifests'], 'not while the Job runs');
  const job = await scene.client.get('Job', key('migrate'));
  const conditions = ['FailureTarget', 'Failed'].map((type) => ({ type, status: 'True' }));
  const startTime = '2000-01-01T00:00:00Z';
  await scene.client.updateStatus('Job', { ...job, status: { conditions, failed: 1, startTime } });
  t.strictSame(commands(), ['kubectl -n default logs job/migrate', 'skein manifests']);
  scene.mayRead = (ref) => ref.kind !== 'Job';
  t.strictSame(commands(), ['skein manifests']);
});
