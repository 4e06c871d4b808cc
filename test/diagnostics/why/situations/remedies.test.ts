/** Failures that only an Event or a condition reports, and whose remedy depends on its message. */

import t, { type Test } from 'tap';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { inDefault, Scene } from './harness.ts';
import { create, key } from './steps.ts';
import { podSpec } from './workload-support.ts';

/** Gives the object `one` a warning, and returns its explanation a minute later. */
async function explainWarning(scene: Scene, kind: 'Pod' | 'PersistentVolumeClaim', event: object) {
  const { client, cluster } = scene;
  const { uid } = (await client.get(kind, key('one'))).metadata;
  await client.create('Event', {
    metadata: key('warning'),
    involvedObject: { ...inDefault(kind, 'one'), uid },
    type: 'Warning',
    lastTimestamp: isoSeconds(cluster.clock.nowMs()),
    ...event,
  });
  await cluster.pass(50);
  scene.laterMs = 60_000;
  return scene.explain(inDefault(kind, 'one'));
}

/** A cluster with the pending pod `one`, whose status only the test writes. */
async function withPod(t: Test, nodeName: string | undefined, condition: object) {
  const scene = await Scene.start(t, { nodes: ['a'] });
  scene.nodes.stop();
  const spec = podSpec({}, { schedulerName: 'none', ...(nodeName && { nodeName }) });
  await create(scene, 'Pod', 'one', { spec });
  const pod = await scene.client.get('Pod', key('one'));
  const conditions = [{ type: '', status: 'False', ...condition }];
  await scene.client.updateStatus('Pod', { ...pod, status: { phase: 'Pending', conditions } });
  await scene.cluster.pass(50);
  return scene;
}

const NO_SANDBOX = { type: 'PodReadyToStartContainers' };

t.test('why: a pod that waits for a certificate needs its signer', async (t) => {
  const scene = await withPod(t, 'a', NO_SANDBOX);
  const message =
    'MountVolume.SetUp failed for volume "identity" : credential bundle is not issued yet: PodCertificateRequest "default/req-1" waits for the signer example.com/pods';
  t.match(await explainWarning(scene, 'Pod', { reason: 'FailedMount', message }), {
    reason: 'MountFailed',
    remedies: [
      { text: /^Start the signer example.com\/pods/, command: /get podcertificaterequests$/ },
    ],
  });
});

t.test('why: a pod whose DRA driver is not registered needs that driver', async (t) => {
  const scene = await withPod(t, 'a', NO_SANDBOX);
  const message = 'Failed to create pod sandbox: DRA driver gpu.example.com is not registered';
  t.match(await explainWarning(scene, 'Pod', { reason: 'FailedCreatePodSandBox', message }), {
    reason: 'SandboxFailed',
    remedies: [{ text: /^Start the DRA driver gpu.example.com on node a/, command: /nodeName=a/ }],
  });
});

t.test('why: a pod whose claims cannot be allocated needs devices', async (t) => {
  const message = '0/1 nodes are available: 1 cannot allocate all claims.';
  const scene = await withPod(t, undefined, {
    type: 'PodScheduled',
    reason: 'Unschedulable',
    message,
  });
  t.match(scene.explain(inDefault('Pod', 'one')), {
    reason: 'Unschedulable',
    remedies: [{ text: /free devices/, command: 'kubectl get resourceslices' }],
  });
});

t.test('why: a claim that is smaller than its snapshot needs a larger request', async (t) => {
  const scene = await Scene.start(t);
  await create(scene, 'StorageClass', 'fast', { provisioner: 'csi.example.com' });
  const resources = { requests: { storage: '1Gi' } };
  const spec = { accessModes: ['ReadWriteOnce'], storageClassName: 'fast', resources };
  await create(scene, 'PersistentVolumeClaim', 'one', { spec });
  const reason = 'ProvisioningFailed';
  const message =
    'failed to provision volume with StorageClass "fast": spec.resources.requests.storage: request at least 2Gi, the size of "before"';
  t.match(await explainWarning(scene, 'PersistentVolumeClaim', { reason, message }), {
    reason,
    remedies: [
      { text: /a request of at least 2Gi$/, command: /delete persistentvolumeclaim\/one/ },
    ],
  });
});
