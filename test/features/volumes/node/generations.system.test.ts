/** Images and statuses that go back in time. */

import t from 'tap';
import { copyOn } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { WENT_BACK } from '../../../../src/resources/storage/replicated/summary.ts';
import { MIB, setUp, sh } from './rig.ts';

t.setTimeout(600_000);
const timeout = 200_000;
const SMALL = { fsType: 'ext4', sizeBytes: 32 * MIB } as const;

const put = (path: string, name: string) => sh('echo sold > "$1/$2"; sync -f "$1"', path, name);
const save = (image: string) => sh('dd if="$1" of="$1.old" bs=1M iflag=direct conv=fsync', image);
const putBack = (image: string) => sh('dd if="$1.old" of="$1" bs=1M conv=notrunc,fsync', image);

t.test('volumes: an older image of a copy never wins', { timeout }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const count = () => volume.status.generations?.current?.count ?? 0;
  const path = await volume.create(SMALL);
  await save(volume.imageOn(a));
  await put(path, 'first');
  // The image may have a generation that the status gets only now.
  const line = await sh('grep -ao "skein-generation .*" "$1.old"', volume.imageOn(a));
  await volume.until(() => count() > Number(line.split(' ').at(-1)));
  await a.cutPower();
  await a.boot(() => putBack(volume.imageOn(a)));
  await volume.until(() => copyOn(volume.status, 'a')?.problem === WENT_BACK);
  const onB = await volume.promote(b);
  t.equal(await sh('ls "$1"', onB), 'first\n', "the primary's, from the session that crashed");
  await volume.inSync(a, b);

  await save(volume.imageOn(a));
  await put(onB, 'second');
  await volume.close();
  await putBack(volume.imageOn(a));
  await volume.promote(b);
  await volume.until(() => copyOn(volume.status, 'a')?.problem === undefined);
  await volume.inSync(a, b);
  await t.resolves(volume.closeAndCheck(a, b), "the other's, from just before the close");
});

t.test('volumes: the next generation does not hide an older image', { timeout }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const count = () => volume.status.generations?.current?.count ?? 0;
  const image = volume.imageOn(b);
  await volume.create(SMALL);
  for (const when of ['under writes', 'at the close']) {
    await save(image);
    await volume.close();
    const path = await volume.promote(a);
    await put(path, when);
    // Its receiver runs on, and its node sees the image only with the next generation.
    await b.stop();
    await a.stop();
    await sh('cp "$1.old" "$1"; sync "$1"', image);
    const before = count();
    if (when === 'at the close') await volume.apply({ kind: 'release' });
    await a.start();
    await volume.until(() => count() > before);
    t.has(copyOn(volume.status, 'b'), { state: 'OutOfDate', reason: WENT_BACK }, when);
    await b.start();
    if (when === 'under writes') await volume.inSync(a, b);
  }

  // The image is still being written when its repair is due.
  await volume.until(() => volume.status.primary === undefined);
  const overwrite = 'dd if="$1.old" of="$1" bs=4k count=1 conv=notrunc,fsync status=none';
  const writer = sh(`while [ -e "$1.old" ]; do ${overwrite} || true; done`, image);
  await volume.promote(a);
  const hasNoticed = () => b.logged.some(({ error }) => /another program/.test(String(error)));
  await volume.until(() => hasNoticed() || copyOn(volume.status, 'b')?.receiver !== undefined);
  t.ok(hasNoticed(), 'the repair waits');
  await sh('rm "$1.old"', image);
  await writer;
  await volume.inSync(a, b);
  await t.resolves(volume.closeAndCheck(a, b));
});

t.test('volumes: a copy with writes that the status has lost is kept', { timeout }, async (t) => {
  const { a, b, volume } = await setUp(t);
  await volume.create(SMALL);
  await volume.close();
  const earlier = volume.status;
  await save(volume.imageOn(b));
  await put(await volume.promote(a), 'newer');
  await volume.close();
  await Promise.all([a.stop(), b.stop()]);
  await putBack(volume.imageOn(b));
  await volume.revertTo({ ...earlier, isDirty: true });
  await b.start();
  t.equal(await sh('ls "$1"', await volume.promote(b)), '', 'nobody present can know');
  await a.start();
  await volume.until(() => volume.status.copies.every(({ found }) => found));
  await volume.apply({ kind: 'choose', node: 'a' });
  t.equal(await sh('ls "$1"', await volume.promote(a)), 'newer\n');
  await volume.inSync(a, b);
  await t.resolves(volume.closeAndCheck(a, b));
});
