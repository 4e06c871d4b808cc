/** `skein volume undelete` with each kind of volume, and the space of deleted volumes. */

import t, { type Test } from 'tap';
import { LOCAL_PROVISIONER } from '../../src/resources/core/volumes/storage.ts';
import { runCases } from './replicated-volumes/cases.ts';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import { Workload } from './replicated-volumes/workload.ts';
import { waitFor } from './support/cluster.ts';

const VOLUMES = '/var/lib/skein/volumes';
const FILL = `cat /dev/zero >> ${VOLUMES}/other || true`;

await runCases(t, { name: 'e2e-undelete', nodes: 2 }, { undelete });

async function undelete(t: Test, lab: VolumeLab): Promise<void> {
  const onHosts = (script: string) =>
    Promise.all(lab.hosts.map((host) => lab.cluster.onHost(host, ['sh', '-ec', script])));
  await onHosts(`mkdir -p ${VOLUMES}; mount -t tmpfs -o size=200m,mode=700 volumes ${VOLUMES}`);
  await lab.apply({
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'sized' },
    provisioner: LOCAL_PROVISIONER,
    parameters: { enforceSize: 'true' },
  });
  await Promise.all(['local', 'sized', 'replicated'].map((name) => replaceNewClaim(t, lab, name)));

  const listed = () => lab.skein('volume', 'deleted');
  await waitFor('the replaced volume to be kept', async () =>
    /default.replicated/.test(await listed()),
  );
  await waitFor('a full disk to lose its copy', async () => {
    await lab.cluster.onHost('node2', ['sh', '-c', FILL]);
    return /replicated +node1 /.test(await listed());
  });
  await onHosts(`rm -f ${VOLUMES}/other`);
  await lab.skein('volume', 'undelete', 'default/replicated', '--to', 'default/heir');
  const heir = await Workload.start(lab, 'heir', { sizeMib: 16 });
  t.equal(await heir.exec('cat /data/word'), 'second', 'one copy is enough');
  await heir.healthy();
  const typo = ['annotate', `pv/${heir.volume}`, 'skein.io/keep-deleted-for=1d'];
  t.match((await lab.cluster.tryKubectl(typo)).stderr, 'has no effect; set it to a duration');
  await heir.delete();
  await waitFor('its second deletion', async () => /default.heir/.test(await listed()));
  t.match(await lab.kubectl('events'), 'DeletedVolumeGivenUp');

  await waitFor('full disks to lose deleted volumes', async () => {
    await onHosts(FILL);
    return /No deleted volume/.test(await listed());
  });
  for (const name of ['local', 'sized', 'replicated']) {
    t.match(
      await lab.kubectl('exec', `${name}-0`, '--', 'cat', '/data/word'),
      'first',
      `${name} stays`,
    );
  }
  await onHosts(`rm ${VOLUMES}/other`);
}

async function replaceNewClaim(t: Test, lab: VolumeLab, name: string): Promise<void> {
  const options = { sizeMib: 16, claim: { storageClassName: name } };
  const first = await Workload.start(lab, name, options);
  await first.exec('echo first > /data/word');
  await first.delete();
  await lab.kubectl('wait', '--for=delete', `pv/${first.volume}`, '--timeout=55s');
  const second = await Workload.start(lab, name, options);
  t.equal(
    await second.exec('ls /data; echo second > /data/word'),
    '',
    `${name}: a namesake is empty`,
  );
  const command = ['volume', 'undelete', `default/${name}`];
  await t.rejects(lab.skein(...command), /exists. Add --replace/);
  t.match(await lab.skein(...command, '--replace', '--yes'), `${first.volume} is back`);
  await first.ready();
  t.equal(await first.exec('cat /data/word'), 'first', `${name}: the data is back`);
}
