import t, { type Test } from 'tap';
import type { Presence } from '../../../../agents/cluster/node-lifecycle/protocol.ts';
import type { Job, PersistentVolumeClaim } from '../../../../agents/common/kinds.ts';
import { replicaSet } from '../objects.ts';
import { node, TestCluster } from '../support.ts';
import { Presences } from './presences.ts';

const WORKING: Presence = { kind: 'present', ready: undefined };
const NO_SANDBOX: Presence = {
  ...WORKING,
  symptoms: [{ part: 'sandbox', kind: 'hung', detail: 'a test sandbox does not start' }],
};

/** A claim, and a ReplicaSet whose pod uses the claim on the node `n1`. */
function appWithClaim(name: string, accessMode: string) {
  const claim: PersistentVolumeClaim = {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name, namespace: 'default' },
    spec: { accessModes: [accessMode], resources: { requests: { storage: '1Gi' } } },
  };
  const app = replicaSet(name, 1);
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
  Object.assign(app.spec.template?.spec ?? {}, { nodeName: 'n1', volumes });
  return [claim, app];
}

async function start(t: Test) {
  const presences = new Presences();
  presences.set(WORKING, 'n1', 'n2');
  const cluster = await TestCluster.start({ agents: { nodeLifecycle: { liveness: presences } } });
  t.teardown(() => cluster.stop());
  await cluster.apply([node('n1'), node('n2')]);
  await cluster.lead('node-lifecycle', 'replicaset', 'job');
  /** Closes `n1`, and returns the apps whose pods are deleted. No pod ever starts. */
  const leavingAfterFault = async () => {
    await cluster.pass(3000);
    presences.set(NO_SANDBOX, 'n1');
    await cluster.pass(6000);
    const leaving = cluster.list('Pod').filter(({ metadata }) => metadata.deletionTimestamp);
    return leaving.map(({ metadata }) => metadata.labels?.['app']);
  };
  return { cluster, leavingAfterFault };
}

t.test('evictions: a pod that is the only writer of a volume does not leave early', async (t) => {
  const { cluster, leavingAfterFault } = await start(t);
  await cluster.apply([
    ...appWithClaim('shared', 'ReadWriteMany'),
    ...appWithClaim('single', 'ReadWriteOnce'),
  ]);
  t.same(await leavingAfterFault(), ['shared']);
});

t.test("evictions: a Job's pod that has not started leaves a closed node", async (t) => {
  const { cluster, leavingAfterFault } = await start(t);
  const containers = [{ name: 'work', image: 'work:1' }];
  const template = {
    metadata: { labels: { app: 'report' } },
    spec: { nodeName: 'n1', restartPolicy: 'Never', containers },
  };
  const metadata = { name: 'report', namespace: 'default' };
  const job: Job = { apiVersion: 'batch/v1', kind: 'Job', metadata, spec: { template } };
  await cluster.apply([job]);
  t.same(await leavingAfterFault(), ['report']);
});
