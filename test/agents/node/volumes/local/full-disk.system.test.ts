/** The deletion of a local volume on a real file system that has no block left. */

import { existsSync } from 'node:fs';
import t from 'tap';
import { DeletedVolumes } from '../../../../../agents/node/volumes/local/deleted-volumes.ts';
import { VolumeDirectories } from '../../../../../agents/node/volumes/local/volume-directories.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { testdir } from '../../../../support/testdir.ts';
import { referenceTo, volume } from '../../../cluster/persistent-volumes/objects.ts';

const { signal } = new AbortController();

t.test('local volumes: the rest of an interrupted removal is not kept as a volume', async (t) => {
  const directory = testdir(t, { disk: {} });
  const root = `${directory}/disk`;
  const sh = (script: string) => runCommand('sh', ['-ec', `cd "$1"; ${script}`, 'sh', directory]);
  const deps = { clock: systemClock, signal, reconcile: () => ({ add() {} }) };
  const isKeptAfterStart = async (name: string): Promise<boolean> => {
    const deleted = new DeletedVolumes(deps as never, root);
    await deleted.maybeKeep(volume(name, { claimRef: referenceTo('data') }));
    return deleted.has(name);
  };
  await sh('truncate -s 8M image; /usr/sbin/mkfs.ext4 -q image; mount -o loop image disk');
  try {
    await sh(`cd disk; mkdir pvc-1 pvc-2; touch pvc-1/rows pvc-2/rows
      for round in 1 2 3; do dd if=/dev/zero bs=1k >> pvc-1/log || sync -f .; done`);
    t.notOk(await isKeptAfterStart('pvc-1'), 'there is no room for its record');
    await sh('rm disk/pvc-1/log; sync -f disk');
    t.notOk(await isKeptAfterStart('pvc-1'), 'the removal of a part has made room');
    t.ok(await isKeptAfterStart('pvc-2'), 'which serves a volume that is whole');
    await new VolumeDirectories(root).remove('pvc-1', signal);
    t.notOk(existsSync(`${root}/pvc-1`));
  } finally {
    await sh('umount disk');
  }
});
