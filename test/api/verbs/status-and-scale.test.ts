/** The subresources `status` and `scale` of all kinds that have them, one like the other. */

import t from 'tap';
import { SAMPLES } from '../http/samples.ts';
import { type Loose, parse, setUp } from './harness.ts';

const CONDITION = {
  type: 'Tested',
  status: 'True',
  reason: 'Test',
  message: 'set by a test',
  lastTransitionTime: '2020-01-01T00:00:00Z',
};
const CONDITIONS = { conditions: [CONDITION] };
const BALANCED = { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } };

/** A valid status for each kind. */
const STATUSES: Readonly<Record<string, readonly [kind: string, status: object]>> = {
  'apps/daemonsets': ['DaemonSet', CONDITIONS],
  'apps/deployments': ['Deployment', CONDITIONS],
  'apps/replicasets': ['ReplicaSet', CONDITIONS],
  'apps/statefulsets': ['StatefulSet', CONDITIONS],
  'batch/cronjobs': ['CronJob', { lastScheduleTime: '2020-01-01T00:00:00Z' }],
  'batch/jobs': ['Job', { startTime: '2020-01-01T00:00:00Z' }],
  'networking.k8s.io/ingresses': ['Ingress', BALANCED],
  'policy/poddisruptionbudgets': ['PodDisruptionBudget', CONDITIONS],
  namespaces: ['Namespace', CONDITIONS],
  persistentvolumeclaims: ['PersistentVolumeClaim', CONDITIONS],
  persistentvolumes: ['PersistentVolume', { reason: 'Test', message: 'set by a test' }],
  pods: ['Pod', { ...CONDITIONS, message: 'set by a test' }],
  replicationcontrollers: ['ReplicationController', CONDITIONS],
  resourcequotas: ['ResourceQuota', { hard: { pods: '5' } }],
  services: ['Service', CONDITIONS],
};

for (const [resource, [kind, status]] of Object.entries(STATUSES)) {
  t.test(
    `status: of a ${kind} is patched and replaced, with the same result in every read`,
    async (t) => {
      const { verbs, context, target, create, get, update } = await setUp();
      const where = target(resource, 'default', 'a').kind.namespaced ? 'default' : undefined;
      const made: Loose = await create(resource, where, {
        ...SAMPLES[kind],
        metadata: { name: 'a' },
      });
      const door = target(resource, where, 'a', 'status');
      const body = { metadata: { annotations: { patched: 'yes' } }, status };
      const patched = parse(await verbs.patch(context(), door, { type: 'merge', body }));
      t.match(patched, body);
      t.match(parse(await verbs.get(context(), door)), body, 'read at the door');
      const { annotations } = patched.metadata;
      const noted = { ...patched.metadata, annotations: { ...annotations, put: 'yes' } };
      await update(resource, { ...patched, metadata: noted }, 'status');
      const after = await get(resource, where, 'a');
      t.match(after, { metadata: { annotations: { patched: 'yes', put: 'yes' } }, status });
      t.strictSame(after.spec, made.spec, 'the spec stays');
    },
  );
}

for (const [resource, kind] of [
  ['apps/deployments', 'Deployment'],
  ['apps/replicasets', 'ReplicaSet'],
  ['apps/statefulsets', 'StatefulSet'],
  ['replicationcontrollers', 'ReplicationController'],
] as const) {
  t.test(`scale: of a ${kind} is read, replaced and patched`, async (t) => {
    const { verbs, context, target, create, get } = await setUp();
    await create(resource, 'default', { ...SAMPLES[kind], metadata: { name: 'a' } });
    const door = target(resource, 'default', 'a', 'scale');
    const scale = parse(await verbs.get(context(), door));
    t.match(scale, { kind: 'Scale', spec: { replicas: 1 }, status: { selector: 'app=web' } });
    await verbs.update(context(), door, { ...scale, spec: { replicas: 2 } });
    t.equal((await get(resource, 'default', 'a')).spec.replicas, 2);
    await verbs.patch(context(), door, { type: 'merge', body: { spec: { replicas: 4 } } });
    t.equal((await get(resource, 'default', 'a')).spec.replicas, 4);
  });
}
