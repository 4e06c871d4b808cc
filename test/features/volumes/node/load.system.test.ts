import t from 'tap';
import { copyOn } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { MIB, setUp, sh } from './rig.ts';

t.setTimeout(300_000);
const LONG = { timeout: 280_000 };

/** Keeps a request in the FUSE export at nearly all times, until the file `stop` exists. */
const LOAD = `cd "$1"
load() {
  until [ -e stop ]; do
    fio --name=$1 --size=4M --rw=randwrite --direct=1 --ioengine=libaio --iodepth=8 --verify=crc32c
  done > /dev/null
}
load one & load two; wait $!`;

t.test('volumes: jobs end and graphs change in the middle of a write', LONG, async (t) => {
  const { a, b, c, volume } = await setUp(t);
  const path = await volume.create({ fsType: 'ext4', sizeBytes: 64 * MIB });
  await sh('dd if=/dev/urandom of="$1/old" bs=1M count=32 conv=fsync', path);
  const load = sh(LOAD, path);

  await volume.change({ rebuildBytesPerSecond: MIB });
  await volume.apply({ kind: 'add', node: 'c' });
  await volume.until(() => (copyOn(volume.status, 'c')?.progress ?? 0) > 0);
  await volume.change({ rebuildBytesPerSecond: 500 * MIB });
  // The new graph cancels the job that fills the third copy.
  b.signal('receiver', 'SIGKILL');
  await volume.inSync(a, b, c);

  await sh('touch "$1/stop"', path);
  await t.resolves(load);
  t.same(a.events, ['mounted']);
  await t.resolves(volume.closeAndCheck(a, b, c));
});
