import t from 'tap';
import { copyOn } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { MIB, setUp, sh } from './rig.ts';
import { Writer } from './writer.ts';

t.setTimeout(300_000);
const timeout = 150_000;

t.test(
  'volumes: what fsync acknowledged survives a power cut of both nodes',
  { timeout },
  async (t) => {
    const { a, b, volume } = await setUp(t);
    const writer = new Writer(await volume.create());
    await writer.goesOn();
    await a.cutPower();
    await b.cutPower();
    await writer.ended;
    await b.boot();
    t.same(await writer.missingIn(await volume.promote(b)), []);
    await a.boot();
    await volume.inSync(a, b);
    await t.resolves(volume.closeAndCheck(a, b));
  },
);

t.test(
  'volumes: a primary that has not heard of its successor completes no write',
  { timeout },
  async (t) => {
    const { a, b, volume } = await setUp(t);
    const old = new Writer(await volume.create());
    await a.stop();
    await old.goesOn();
    const path = await volume.promote(b);
    const before = old.acknowledged;
    const successor = new Writer(path, 'x');
    await successor.goesOn();
    await a.start();
    await old.ended;
    t.equal(old.acknowledged, before);
    t.same(await old.missingIn(path), []);
    await volume.inSync(a, b);
    t.same(a.events, ['mounted', 'lost']);
    await successor.stop();
    await t.resolves(volume.closeAndCheck(a, b));
  },
);

t.test(
  'volumes: writes go on without a copy, which later gets only what changed',
  { timeout },
  async (t) => {
    const { a, b, volume } = await setUp(t);
    const path = await volume.create();
    await sh('dd if=/dev/urandom of="$1/old" bs=1M count=64 conv=fsync', path);
    const writer = new Writer(path);
    for (const [signal, reason] of [
      ['SIGKILL', 'the connection to it broke'],
      ['SIGSTOP', 'its node does not answer'],
    ] as const) {
      await b.stop();
      await a.stop();
      await a.start();
      await writer.goesOn();
      b.signal('receiver', signal);
      await writer.goesOn();
      t.match(copyOn(volume.status, 'b'), { state: 'OutOfDate', reason });
      await b.start();
      await volume.inSync(a, b);
      const sent = Number(a.logged.findLast((one) => 'bytes' in one)?.['bytes']);
      t.ok(sent > 0 && sent < 32 * MIB, `${sent} bytes were sent`);
    }
    await writer.stop();
    t.same(a.events, ['mounted']);
    await t.resolves(volume.closeAndCheck(a, b));
  },
);

t.test(
  'volumes: a write that the other disk refuses is not acknowledged',
  { timeout },
  async (t) => {
    const { a, b, volume } = await setUp(t);
    const path = await volume.create();
    const writer = new Writer(path);
    await writer.goesOn();
    await a.stop();
    await b.breakDisk();
    await writer.ended;
    await a.start();
    await volume.until(() => a.events.join() === 'mounted,lost,mounted');
    t.match(copyOn(volume.status, 'b'), { state: 'OutOfDate', failedAt: String });
    t.same(await writer.missingIn(path), []);
  },
);

t.test('volumes: a primary whose disk fails gives way', { timeout }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const path = await volume.create();
  await sh('seq 9999 > "$1/file"; sync "$1/file"', path);
  await a.breakDisk();
  await t.rejects(sh('dd if="$1/file" of=/dev/null bs=4k iflag=direct', path), /Input\/output/);
  await volume.until(() => copyOn(volume.status, 'a')?.failedAt !== undefined);
  t.equal(await sh('tail -n 1 "$1/file"', await volume.promote(b)), '9999\n');
  await volume.until(() => a.events.includes('lost'));
});

t.test(
  'volumes: a primary that cannot start again leaves the other copy in sync',
  { timeout },
  async (t) => {
    const { a, volume } = await setUp(t);
    await volume.create();
    await sh('mount --bind -o ro "$1" "$1"', volume.imageOn(a));
    // On a busy machine the supervisor outlives its program, whose links have broken meanwhile.
    await sh(
      'read -r pid _ < "$1/supervisor"; kill -STOP "$pid"',
      `${a.daemons('session')[0]?.directory}`,
    );
    a.signal('session', 'SIGKILL');
    const other = () => copyOn(volume.status, 'b')?.state;
    await volume.until(() => volume.status.primary === undefined || other() !== 'InSync');
    t.equal(other(), 'InSync');
  },
);
