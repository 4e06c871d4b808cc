import { tmpdir } from 'node:os';
import t from 'tap';
import { FreeSpace } from '../../src/data-directory/free-space.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { createLocalStore } from '../support/local-store.ts';
import { put } from '../support/store-values.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const MIB = 1024 ** 2;
const settle = () => new Promise<void>((resolve) => setImmediate(resolve));
const GROWTH = { bytes: 5_000, need: 'ordinary' as const };

t.test(
  'free space: refuses writes that grow the state below the reserve, and only then',
  async (t) => {
    const clock = new VirtualClock();
    let free = 500 * MIB;
    let told = 0;
    const room = new FreeSpace(
      { clock, store: createLocalStore(), log: silentLogger, freeBytes: async () => free },
      { directory: '/data', reserveBytes: 128 * MIB, onChange: () => told++ },
    );
    t.equal(room.refuse(GROWTH), undefined, 'not before it has looked');
    await room.start();
    t.equal(room.refuse(GROWTH), undefined);
    free = 100 * MIB;
    clock.advance(4_000);
    await settle();
    t.match(room.refuse(GROWTH), {
      code: 'store-full',
      message:
        /disk of \/data has 100 MiB left, and 128 are kept in reserve \(setting diskReserveMib\)/,
    });
    t.equal(room.refuse({ bytes: -5, need: 'ordinary' }), undefined, 'what shrinks may pass');
    t.equal(room.refuse({ bytes: 500, need: 'upkeep' }), undefined, 'and leases');
    t.equal(told, 1);
    for (let n = 0; n < 31; n++) {
      clock.advance(2_000);
      await settle();
    }
    t.equal(told, 1, 'told once for each shortage');
    free = 500 * MIB;
    clock.advance(2_000);
    await settle();
    t.equal(room.problem(), undefined, 'it recovers by itself');
    t.equal(told, 2, 'and told of the end');
    room.stop();
    t.equal(clock.msToNext(), undefined);
  },
);

t.test('free space: if free space is unknown, no write is refused', async (t) => {
  const clock = new VirtualClock();
  const broken = new FreeSpace(
    {
      clock,
      store: createLocalStore(),
      log: silentLogger,
      freeBytes: () => Promise.reject(new Error('gone')),
    },
    { directory: '/data', reserveBytes: MIB },
  );
  await broken.start();
  t.equal(broken.refuse(GROWTH), undefined);
  broken.stop();
  const real = new FreeSpace(
    { clock, store: createLocalStore(), log: silentLogger },
    { directory: tmpdir(), reserveBytes: 0 },
  );
  await real.start();
  t.ok(real.freeBytes > 0 && real.freeBytes < Number.POSITIVE_INFINITY);
  t.equal(real.refuse(GROWTH), undefined, 'a reserve of 0 is none');
  real.stop();
});

t.test('free space: a disk with much room is checked rarely, and soon after a write', async (t) => {
  const clock = new VirtualClock();
  const store = createLocalStore();
  let free = 100_000 * MIB;
  const room = new FreeSpace(
    { clock, store, log: silentLogger, freeBytes: async () => free },
    { directory: '/data', reserveBytes: 128 * MIB },
  );
  await room.start();
  t.equal(clock.msToNext(), 30_000);
  clock.advance(500);
  free = 0;
  await store.transact({ checks: [], operations: [put('/core/configmaps/default/a', {})] });
  clock.advance(1500);
  await settle();
  t.match(room.problem(), /has 0 MiB left/);
  room.stop();
  t.equal(clock.msToNext(), undefined);
});
