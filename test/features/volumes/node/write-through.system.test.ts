import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { VOLUME_SPACE } from '../../../../agents/common/volume-space.ts';
import { flushMsOf, measureFlushMs } from '../../../../src/features/volumes/node/write-through.ts';
import { MIB, setUp, sh, type TestNode, type TestVolume } from './rig.ts';
import { Writer } from './writer.ts';

t.setTimeout(300_000);
const LONG = { timeout: 150_000 };
const SMALL = { fsType: 'ext4', sizeBytes: 32 * MIB } as const;

/** Whether the image of each node has the attribute. */
async function synchronous(volume: TestVolume, ...nodes: TestNode[]): Promise<boolean[]> {
  const lines = await sh('lsattr -l "$@"', ...nodes.map((node) => volume.imageOn(node)));
  return lines
    .trim()
    .split('\n')
    .map((line) => line.includes('Synchronous_Updates'));
}

t.test('volumes: the fastest writes of the probe tell the time of a flush', async (t) => {
  const writes = (...seconds: string[]) =>
    seconds.map((one) => `4096 bytes (4.1 kB, 4.0 KiB) copied, ${one} s, 1 MB/s\n`).join('');
  t.equal(flushMsOf(`${writes('0.5', '5e-04')}synchronous\n${writes('0.012', '0.9')}`), 11.5);
  t.equal(flushMsOf(`${writes('0.004')}synchronous\n${writes('0.004')}`), 3);
  t.equal(flushMsOf(`${writes('0.004')}synchronous\n`), Infinity);
  t.equal(flushMsOf(''), Infinity);
  t.equal(await measureFlushMs('/dev/shm'), Infinity, 'only ext4 and XFS are relied on');
});

t.test('volumes: a session that writes through gets no flush', LONG, async (t) => {
  const { a, volume } = await setUp(t);
  const path = await volume.create(SMALL);
  await a.stop();
  const device = await sh('sync -f "$1"; findmnt -no SOURCE -T "$1"', path);
  a.signal('session', 'SIGSTOP');
  const flush = sh('dd of="$1" count=0 conv=notrunc,fsync', device.trim());
  const outcome = await Promise.race([
    flush.then(() => 'ended'),
    delay(20_000, 'waits for the daemon', { ref: false }),
  ]);
  a.signal('session', 'SIGCONT');
  await flush;
  t.equal(outcome, 'ended');
});

t.test('volumes: an image that loses its attribute gets it back', LONG, async (t) => {
  const { a, volume } = await setUp(t);
  const path = await volume.create(SMALL);
  await sh('chattr -S "$1"', volume.imageOn(a));
  t.same(await synchronous(volume, a), [false]);
  await sh('echo data > "$1/file"; sync "$1/file"', path);
  await volume.until(() => JSON.stringify(a.logged).includes('lost its attribute'));
  t.same(await synchronous(volume, a), [true]);
});

t.test('volumes: sessions of both kinds follow each other', LONG, async (t) => {
  const { a, b, volume } = await setUp(t);
  await b.stop();
  b.flushMsMax = -Infinity;
  await b.start();
  let path = await volume.create(SMALL);
  t.same(await synchronous(volume, a, b), [true, false]);
  for (const [lost, next, expected] of [
    [a, b, [false, false]],
    [b, a, [true, false]],
  ] as const) {
    const writer = new Writer(path, lost.name);
    await writer.goesOn();
    await lost.cutPower();
    await writer.ended;
    path = await volume.promote(next);
    t.same(await writer.missingIn(path), []);
    await lost.boot();
    await volume.inSync(a, b);
    t.same(await synchronous(volume, a, b), expected, `${next.name} is the primary`);
  }
  await t.resolves(volume.closeAndCheck(a, b));
});

t.test(
  'volumes: no session writes through while a node of 0.4.0 may get a copy',
  LONG,
  async (t) => {
    const { a, client, volume } = await setUp(t);
    const report = (space: object) => {
      const metadata = { annotations: { [VOLUME_SPACE]: JSON.stringify(space) } };
      return client.patch('Node', { name: 'c' }, { type: 'merge', body: { metadata } });
    };
    await report({ freeBytes: 0 });
    await volume.create(SMALL);
    t.same(await synchronous(volume, a), [false]);
    await report({ freeBytes: 0, writesThrough: true });
    await volume.close();
    await volume.promote(a);
    t.same(await synchronous(volume, a), [true]);

    await volume.close();
    const { generations, ...untracked } = volume.status;
    await volume.revertTo(untracked);
    await volume.promote(a);
    t.same(await synchronous(volume, a), [false], 'nor below feature level 5');
  },
);
