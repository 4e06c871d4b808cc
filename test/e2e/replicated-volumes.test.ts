/** Replicated volumes without faults: sizes, mounts, expansion, snapshots and reclaim policies. */

import { stat } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { LOCAL_PROVISIONER } from '../../src/resources/core/volumes/storage.ts';
import { REPLICATED_DRIVER } from '../../src/resources/storage/replicated/replicated-volume.ts';
import { runCases } from './replicated-volumes/cases.ts';
import { lostWrites } from './replicated-volumes/journal.ts';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import { MIB, Workload, XFS_MIB } from './replicated-volumes/workload.ts';
import { recordsOf, Writer } from './replicated-volumes/writer.ts';
import { waitFor } from './support/cluster.ts';

const SNAPSHOT_GROUP = 'snapshot.storage.k8s.io';

await runCases(
  t,
  { name: 'e2e-volumes', nodes: 2 },
  { size, mounts, expansion, snapshots, reclaim, local },
);

async function size(t: Test, lab: VolumeLab): Promise<void> {
  const workload = await Workload.start(lab, 'size');
  const { primary, other } = await workload.healthy();
  t.equal(await workload.ready(), primary);
  for (const host of [primary, other]) {
    const image = await stat(workload.imageOn(host));
    t.equal(image.size, 64 * MIB, `the copy on ${host} has the claim's size`);
    t.ok(image.blocks * 512 >= image.size, 'and its space is reserved');
  }
  t.equal(await workload.exec('ls -A /data'), '', 'a new volume is empty');
  await checkLimitOf64Mib(t, workload);
  await t.rejects(workload.exec('dd if=/dev/zero of=/data/rest bs=64k conv=fsync'), /No space/);
  const overview = () => lab.kubectl('get', '--raw', '/skein/v1/overview');
  await waitFor(
    'its report',
    async () => /\/size is bound[^"]*is full/.test(await overview()),
    100_000,
  );
  await workload.closeAndCheck();
}

async function mounts(t: Test, lab: VolumeLab): Promise<void> {
  const workload = await Workload.start(lab, 'mounts', {
    pod: { securityContext: { runAsUser: 1000, fsGroup: 2000 } },
    container: { volumeMounts: [{ name: 'data', mountPath: '/part', subPath: 'a/b' }] },
  });
  await workload.exec('dd if=/dev/zero of=/part/file bs=1M count=20 conv=fsync');
  t.equal(await workload.exec('stat -c %g /data'), '2000', 'fsGroup owns the volume');
  t.equal(
    await workload.exec('stat -c %u:%g /data/a/b/file'),
    '1000:2000',
    'and a file in a subPath',
  );
  const path = `/api/v1/nodes/${await workload.ready()}/proxy/metrics`;
  const metric = async (name: string) => {
    const pattern = new RegExp(`^kubelet_volume_stats_${name}{.*"mounts".*} (\\S+)`, 'm');
    return Number(pattern.exec(await lab.kubectl('get', '--raw', path))?.[1]);
  };
  await waitFor(
    'the file in the metrics',
    async () => (await metric('used_bytes')) >= 20 * MIB,
    90_000,
  );
  t.equal(await metric('capacity_bytes'), await capacityOf(workload));
  await workload.closeAndCheck();
}

async function expansion(t: Test, lab: VolumeLab): Promise<void> {
  const writer = await Writer.start(lab, 'expansion', { sizeMib: XFS_MIB });
  const before = await capacityOf(writer);
  const storage = `${XFS_MIB + 160}Mi`;
  await lab.kubectl(
    'patch',
    'pvc/expansion',
    '-p',
    JSON.stringify({ spec: { resources: { requests: { storage } } } }),
  );
  await untilField(lab, 'pvc/expansion', `{.status.capacity.storage}=${storage}`);
  t.equal((await capacityOf(writer)) - before, 160 * MIB, 'the file system has grown');
  await writer.exec(`busybox fallocate -l ${XFS_MIB * MIB} /data/large`);
  await writer.writes();
  t.same(await writer.disruptions(), [], 'under a running pod');
  t.ok(await writer.verify());
  await writer.closeAndCheck();
}

async function snapshots(t: Test, lab: VolumeLab): Promise<void> {
  const source = await Writer.start(lab, 'source', { sizeMib: XFS_MIB });
  const startFrom = (name: string, dataSource: { apiGroup?: string; kind: string; name: string }) =>
    Workload.start(lab, name, { sizeMib: XFS_MIB, claim: { dataSource } });
  const apiVersion = `${SNAPSHOT_GROUP}/v1`;
  await source.exec('echo first > /data/word; busybox sync /data/word');
  const atSnapshot = await source.notes();
  await lab.apply(
    {
      apiVersion,
      kind: 'VolumeSnapshotClass',
      metadata: { name: 'own' },
      driver: REPLICATED_DRIVER,
      deletionPolicy: 'Delete',
    },
    {
      apiVersion,
      kind: 'VolumeSnapshot',
      metadata: { name: 'first' },
      spec: { volumeSnapshotClassName: 'own', source: { persistentVolumeClaimName: 'source' } },
    },
  );
  await untilField(lab, 'volumesnapshot/first', '{.status.readyToUse}=true');
  await source.exec('echo second > /data/word; busybox sync /data/word');

  const atClone = await source.notes();
  const clone = await startFrom('clone', { kind: 'PersistentVolumeClaim', name: 'source' });
  t.same(lostWrites(atClone, await recordsOf(clone)), [], 'a clone has all earlier writes');
  t.equal(await clone.exec('cat /data/word; echo third > /data/word'), 'second');
  await clone.closeAndCheck();
  t.equal(await source.exec('cat /data/word'), 'second', 'and does not change its source');
  t.same(await source.disruptions(), [], "the source's pod saw no error and no restart");
  await source.delete();

  const restored = await startFrom('restored', {
    apiGroup: SNAPSHOT_GROUP,
    kind: 'VolumeSnapshot',
    name: 'first',
  });
  t.same(
    lostWrites(atSnapshot, await recordsOf(restored)),
    [],
    'a snapshot has all earlier writes',
  );
  t.equal(await restored.exec('cat /data/word'), 'first', 'and no later one');
  await lab.kubectl('delete', 'volumesnapshot/first');
  await waitFor(
    "the snapshot's volume to go",
    async () => !(await volumeNames(lab)).includes('/snapshot-'),
  );
  await restored.closeAndCheck();
}

async function reclaim(t: Test, lab: VolumeLab): Promise<void> {
  await lab.apply(
    storageClass('kept', { provisioner: REPLICATED_DRIVER, reclaimPolicy: 'Retain' }),
    storageClass('final', { provisioner: REPLICATED_DRIVER, parameters: { keepDeletedFor: '0s' } }),
  );
  const [kept, deleted] = await Promise.all([
    Workload.start(lab, 'kept', { claim: { storageClassName: 'kept' } }),
    Workload.start(lab, 'deleted', { claim: { storageClassName: 'final' } }),
  ]);
  await kept.exec('echo kept > /data/word');
  await Promise.all([kept.delete(), deleted.delete()]);
  await waitFor(
    'the objects to go',
    async () => !(await volumeNames(lab)).includes(deleted.volume),
  );
  await waitFor('the copies to go', async () => deleted.hostsWithImage().length === 0);
  t.same(await deleted.processes(), [], 'Delete with keepDeletedFor: 0s leaves nothing');

  await untilField(lab, `pv/${kept.volume}`, '{.status.phase}=Released');
  t.same(kept.hostsWithImage(), lab.hosts, 'Retain keeps both copies');
  await lab.kubectl('patch', `pv/${kept.volume}`, '-p', '{"spec":{"claimRef":null}}');
  const claim = { storageClassName: 'kept', volumeName: kept.volume };
  const next = await Workload.start(lab, 'next', { claim });
  t.equal(await next.exec('cat /data/word'), 'kept', 'for another claim');
}

async function local(t: Test, lab: VolumeLab): Promise<void> {
  await lab.apply(
    storageClass('sized', { provisioner: LOCAL_PROVISIONER, parameters: { enforceSize: 'true' } }),
  );
  const workload = await Workload.start(lab, 'local', { claim: { storageClassName: 'sized' } });
  await checkLimitOf64Mib(t, workload);
  await workload.exec('echo kept > /data/word; busybox sync /data/word');
  const capacity = await capacityOf(workload);
  await lab.cutPower(await workload.ready());
  await lab.mend();
  t.equal(await waitFor('the new container', () => capacityOf(workload)), capacity);
  t.equal(await workload.exec('cat /data/word'), 'kept', 'it is mounted again after a power cut');
}

async function checkLimitOf64Mib(t: Test, workload: Workload): Promise<void> {
  const fill = (mib: number) =>
    workload.exec(`dd if=/dev/urandom of=/data/fill bs=1M count=${mib} conv=fsync`);
  await t.rejects(fill(64), /No space left on device/, 'the size is enforced');
  await t.resolves(fill(48), 'most of it can be used, also after it was full');
}

async function capacityOf(workload: Workload): Promise<number> {
  return Number(await workload.exec('echo $(($(stat -f -c "%b * %S" /data)))'));
}

function untilField(lab: VolumeLab, object: string, condition: string): Promise<string> {
  return lab.kubectl('wait', object, `--for=jsonpath=${condition}`, '--timeout=55s');
}

function volumeNames(lab: VolumeLab): Promise<string> {
  return lab.kubectl('get', 'pv,replicatedvolumes', '-o', 'name');
}

function storageClass(name: string, fields: object): object {
  return {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name },
    volumeBindingMode: 'WaitForFirstConsumer',
    ...fields,
  };
}
