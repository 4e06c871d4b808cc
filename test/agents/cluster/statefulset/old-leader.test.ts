/** A scale-down with `whenScaled: Delete` in a cluster in which release 0.5.0 may lead next. */

import t, { type Test } from 'tap';
import { FakeNodes, node, pod, TestCluster } from '../support.ts';

const OTHERS = ['storage-protection', 'garbage-collector'];
const STOP_MS = 10_000;
const keyOf = (name: string) => ({ namespace: 'default', name });

/** A set that is being scaled from three pods to one: db-2 terminates, and db-1 still runs. */
async function startScaleDown(t: Test, release: { isMixed: boolean }) {
  const statefulSets = { mayOldReleaseLead: () => release.isMixed };
  const cluster = await TestCluster.start({ agents: { statefulSets } });
  const nodes = new FakeNodes(cluster);
  nodes.stopMs = STOP_MS;
  t.teardown(() => {
    nodes.stop();
    return cluster.stop();
  });
  await nodes.register(node('n1'));
  await cluster.lead('statefulset', ...OTHERS);
  const labels = { app: 'db' };
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  await cluster.client.create('StatefulSet', {
    metadata: keyOf('db'),
    spec: {
      replicas: 3,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod('x', { nodeName: 'n1' }).spec },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec }],
      persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' },
    },
  });
  await cluster.until('all run', () => cluster.list('StatefulSet')[0]?.status?.readyReplicas === 3);
  const uids = cluster.list('PersistentVolumeClaim').map(({ metadata }) => metadata.uid);
  const change = (spec: object) =>
    cluster.client.patch('StatefulSet', keyOf('db'), { type: 'merge', body: { spec } });
  await change({ replicas: 1 });
  const isLeaving = () => cluster.list('Pod').some(({ metadata }) => metadata.deletionTimestamp);
  await cluster.until('db-2 terminates', isLeaving);
  /** The ordinals whose first claim is still there. */
  const kept = () =>
    cluster
      .list('PersistentVolumeClaim')
      .filter(({ metadata }) => uids.includes(metadata.uid) && !metadata.deletionTimestamp)
      .map(({ metadata }) => metadata.name.at(-1))
      .sort()
      .join();
  // The StatefulSet controller of 0.5.0 does nothing to the claims that a set wants or retains, so
  // only the garbage collector of such a leader matters.
  const leadAsOldRelease = () => cluster.lead(...OTHERS);
  return { cluster, change, kept, leadAsOldRelease };
}

/** Makes admission refuse the deletion of the claim with this name. */
async function protect({ client }: TestCluster, name: string): Promise<void> {
  const metadata = { name: 'protect' };
  const resources = ['persistentvolumeclaims'];
  const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['DELETE'], resources };
  await client.create('ValidatingAdmissionPolicy', {
    metadata,
    spec: {
      matchConstraints: { resourceRules: [rule] },
      validations: [{ expression: `oldObject.metadata.name != '${name}'` }],
    },
  });
  await client.create('ValidatingAdmissionPolicyBinding', {
    metadata,
    spec: { policyName: metadata.name, validationActions: ['Deny'] },
  });
}

const REVERSALS = {
  'scaled up again': { replicas: 3 },
  'changed to Retain': { persistentVolumeClaimRetentionPolicy: { whenScaled: 'Retain' } },
};

for (const [name, reversal] of Object.entries(REVERSALS)) {
  t.test(`statefulset: a set that is ${name} under an old leader keeps its claims`, async (t) => {
    const { cluster, change, kept, leadAsOldRelease } = await startScaleDown(t, { isMixed: true });
    await leadAsOldRelease();
    await change(reversal);
    await cluster.client.delete('Pod', keyOf('db-1'));
    await cluster.pass(STOP_MS + 1000);
    t.equal(kept(), '0,1,2');
    await cluster.lead('statefulset', ...OTHERS);
    await cluster.pass(1000);
    t.equal(kept(), '0,1,2', 'also under the next new leader');
    const annotated = cluster
      .list('PersistentVolumeClaim')
      .filter(({ metadata }) => metadata.annotations?.['skein.io/scaled-down-by']);
    t.strictSame(annotated, []);
  });
}

t.test('statefulset: pods stop owning their claims when a downgrade begins', async (t) => {
  const release = { isMixed: false };
  const { cluster, change, kept, leadAsOldRelease } = await startScaleDown(t, release);
  await cluster.pass(1000);
  const claims = cluster.list('PersistentVolumeClaim');
  t.equal(claims.filter(({ metadata }) => metadata.ownerReferences?.length).length, 2);
  release.isMixed = true;
  await cluster.pass(3000);
  await leadAsOldRelease();
  await change({ replicas: 3 });
  await cluster.pass(STOP_MS);
  t.equal(kept(), '0,1,2');
});

t.test('statefulset: a scale-down in a mixed cluster deletes the claims', async (t) => {
  const { cluster, kept } = await startScaleDown(t, { isMixed: true });
  await cluster.lead('statefulset', ...OTHERS);
  await cluster.pass(1000);
  t.equal(kept(), '0,1,2', 'not before their pods are gone');
  await cluster.until('both pods are gone', () => cluster.list('Pod').length === 1);
  await cluster.pass(1000);
  t.equal(kept(), '0');
});

t.test('statefulset: a claim that may not be deleted holds up nothing else', async (t) => {
  const { cluster, kept } = await startScaleDown(t, { isMixed: true });
  await protect(cluster, 'data-db-2');
  await cluster.until('both pods are gone', () => cluster.list('Pod').length === 1);
  await cluster.pass(1000);
  t.equal(kept(), '0,2');
  const uid = cluster.list('Pod')[0]?.metadata.uid;
  await cluster.client.delete('Pod', keyOf('db-0'));
  await cluster.pass(STOP_MS + 1000);
  const successors = cluster.list('Pod').filter(({ metadata }) => metadata.uid !== uid);
  t.equal(successors.length, 1, 'a deleted pod is replaced without a backoff');
  await cluster.client.delete('ValidatingAdmissionPolicyBinding', { name: 'protect' });
  await cluster.until('the deletion is tried again', () => kept() === '0', 120_000);
});
