/** A node finishes the expansion of local PersistentVolumes that Skein did not provision. */

import { mkdir, rmdir, statfs } from 'node:fs/promises';
import t, { type Test } from 'tap';
import type { PersistentVolume } from '../../../../../agents/common/kinds.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { readMounts } from '../../../../../src/lib/linux/mounts.ts';
import { until as untilWithin } from '../../../../support/dockerd.ts';
import { claim, referenceTo, volume } from '../../../cluster/persistent-volumes/objects.ts';
import { isReady, NODE } from '../support/cluster.ts';
import { loopDevice } from '../support/loop-device.ts';
import { directory, memoryMounter } from '../support/volumes.ts';
import { sleeper, world } from '../support/world.ts';

const CLAIM = { namespace: 'default', name: 'data' };
const ALLOCATED = { allocatedResources: { storage: '2Gi' } };
const PENDING = { ...ALLOCATED, allocatedResourceStatuses: { storage: 'NodeResizePending' } };
const FINISHED = { phase: 'Bound', capacity: { storage: '2Gi' } };

const until = (what: string, holds: () => unknown) =>
  untilWithin(what, 20_000, async () => Boolean(await holds()));

/** A node with the bound claim `data` of 1Gi, whose volume is `local` or a new directory. */
async function bound(t: Test, local?: { readonly path: string; readonly fsType: string }) {
  const mounter = { ...memoryMounter, unmountBelow: systemMounter.unmountBelow };
  const { node } = await world(t, { mounter });
  const { client } = node;
  const path = await directory();
  const created = await client.create('PersistentVolumeClaim', claim('data', { volumeName: 'pv' }));
  const term = { key: 'kubernetes.io/hostname', operator: 'In', values: [NODE] };
  const spec: Partial<PersistentVolume['spec']> = {
    hostPath: undefined,
    local: local ?? { path },
    claimRef: referenceTo('data', created.metadata.uid),
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [term] }] } },
  };
  await client.create('PersistentVolume', volume('pv', spec));
  const setStatus = (status: object) => {
    const patch = { type: 'merge', body: { status } } as const;
    return client.patch('PersistentVolumeClaim', CLAIM, patch, { subresource: 'status' });
  };
  await setStatus({ phase: 'Bound', capacity: { storage: '1Gi' } });
  const status = () => client.informer('PersistentVolumeClaim').get(CLAIM)?.status;
  return {
    node,
    path,
    status,
    setStatus,
    enlarge() {
      const body = { spec: { capacity: { storage: '2Gi' } } };
      return client.patch('PersistentVolume', { name: 'pv' }, { type: 'merge', body });
    },
    async run(name: string, readOnly = false) {
      await node.run(name, {
        containers: [{ ...sleeper, volumeMounts: [{ name: 'v', mountPath: '/v' }] }],
        volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'data', readOnly } }],
      });
      await node.podUntil(name, 'is ready', isReady);
    },
    told: (text: string) =>
      until(text, async () =>
        (await node.events('data')).some(({ message }) => message?.includes(text)),
      ),
  };
}

t.test('local expansion: the claim follows its volume, also after a restart', async (t) => {
  const { node, run, enlarge, told, status, setStatus } = await bound(t);
  await run('a');
  await node.restartAgent();
  await enlarge();
  await told('NodeExpandVolume succeeded');
  t.same(status(), FINISHED);
  await setStatus(PENDING);
  await until(
    'the late handover to end',
    () => status()?.allocatedResources && !status()?.allocatedResourceStatuses?.['storage'],
  );
  t.same(status(), { ...FINISHED, ...ALLOCATED });
});

t.test('local expansion: a resizer hands over, and a failure is shown and retried', async (t) => {
  const { path, run, enlarge, told, status, setStatus } = await bound(t);
  await setStatus({
    ...ALLOCATED,
    allocatedResourceStatuses: { storage: 'ControllerResizeInProgress' },
  });
  await enlarge();
  await run('a');
  await rmdir(path);
  await setStatus(PENDING);
  await told(`NodeExpandVolume failed for volume "pv" : path "${path}" does not exist`);
  await until('the condition', () => status()?.conditions?.length);
  t.match(status(), { capacity: { storage: '1Gi' }, conditions: [{ type: 'NodeResizeError' }] });
  await mkdir(path);
  await told('NodeExpandVolume succeeded');
  t.same(status(), { ...FINISHED, ...ALLOCATED });
});

t.test('local expansion: it waits for a pod that may write, and says so', async (t) => {
  const { run, enlarge, told, status } = await bound(t);
  await enlarge();
  await run('reader', true);
  await told('the volume is read-only here');
  t.same(status()?.capacity, { storage: '1Gi' });
  await run('writer');
  await told('NodeExpandVolume succeeded');
  t.same(status(), FINISHED);
});

t.test('local expansion: the file system on a device grows while it is mounted', async (t) => {
  const { device, resize } = await loopDevice(t, 320);
  const { node, run, enlarge, told, status } = await bound(t, { path: device, fsType: 'xfs' });
  await run('a');
  const mounted = async () => (await readMounts()).find(({ source }) => source === device);
  const point = (await mounted())?.point ?? '';
  const sizeMib = () => statfs(point).then(({ blocks, bsize }) => (blocks * bsize) / 2 ** 20);
  const before = await sizeMib();
  await resize(640);
  await enlarge();
  await told('NodeExpandVolume succeeded');
  t.same(status(), FINISHED);
  t.equal((await sizeMib()) - before, 320);
  await node.client.delete('Pod', { namespace: 'default', name: 'a' }, { gracePeriodSeconds: 0 });
  await until('the device is unmounted', async () => (await mounted()) === undefined);
});
