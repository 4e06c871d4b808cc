import t from 'tap';
import { copyOn } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { MIB, setUp, sh } from './rig.ts';

t.setTimeout(600_000);
const timeout = 200_000;
const SMALL = { fsType: 'ext4', sizeBytes: 32 * MIB } as const;

t.test(
  'volumes: a scrub finds damage and nothing else, and overwrites nothing',
  { timeout },
  async (t) => {
    const { a, b, volume } = await setUp(t);
    const path = await volume.create({ ...SMALL, rebuildBytesPerSecond: 16 * MIB });
    await sh('yes sold | head -c 4M > "$1/cold"; sync -f "$1"', path);
    const rewrite =
      'dd if=/dev/urandom of=hot bs=16k count=256 oflag=direct conv=notrunc status=none';
    const load = sh(`cd "$1"; until [ -e stop ]; do ${rewrite}; done`, path);
    t.equal(await volume.scrub(), 0, 'under writes');

    const damage = `at=$(grep -abo sold "$1" | sed -n '400000s/:.*//p')
    dd if=/dev/zero of="$1" bs=4k seek=$((at / 4096)) count=1 oflag=direct conv=notrunc`;
    await sh(damage, volume.imageOn(a));
    t.equal(await volume.scrub(), 256 * 1024);
    await sh('touch "$1/stop"', path);
    await load;

    b.signal('receiver', 'SIGKILL');
    await volume.until(() => /kept as it is/.test(copyOn(volume.status, 'b')?.problem ?? ''));
    await volume.apply({ kind: 'choose', node: 'b' });
    await t.resolves(sh('yes sold | head -c 4M | cmp - "$1/cold"', await volume.promote(b)));
    await volume.until(() => volume.status.scrub?.last?.differingBytes === 0);
    await t.resolves(volume.closeAndCheck(a, b));
  },
);
