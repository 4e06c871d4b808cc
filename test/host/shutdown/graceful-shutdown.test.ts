import t from 'tap';
import { GracefulShutdown, type Init } from '../../../src/host/shutdown/graceful-shutdown.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const LIMIT_MS = 60_000;
const RUNNING = { locked: true, pods: 'running', announces: true, leads: true, drains: 0 };
const DRAINED = { locked: false, pods: 'stopped', announces: false, leads: false, drains: 1 };

/** Lets the consequences of its argument settle. */
const turn = (_cause?: unknown) => new Promise((resolve) => setImmediate(resolve));

/** A node on a machine in memory, whose pods stop when the test says so. */
function machine({ limitMs = LIMIT_MS, isStopping = false, canHandOver = true } = {}) {
  const clock = new VirtualClock();
  const state = { ...RUNNING, locked: false };
  const granted = { lockMs: 0, stopMs: 0 };
  const podsStopped = Promise.withResolvers<void>();
  const volumes = { closed: Promise.resolve(), isMounted: true };
  let onPreparing = (_: boolean): void => {};
  const set = (change: Partial<typeof state>) => void Object.assign(state, change);
  const handOver = async (change: Partial<typeof state>) => {
    if (!canHandOver) throw new Error('nobody takes over');
    set(change);
  };
  const init: Init = {
    inhibit(components, { delayMs }) {
      ({ onPreparing } = components);
      granted.lockMs = delayMs;
      set({ locked: true });
      return { take: () => set({ locked: true }), release: () => set({ locked: false }) };
    },
    isSystemStopping: async () => isStopping,
    extendStopTimeout: async (delayMs) => void Object.assign(granted, { stopMs: delayMs }),
  };
  const shutdown = new GracefulShutdown(
    {
      clock,
      random: seededRandom(1),
      log: silentLogger,
      init,
      pods: {
        async shutDown() {
          set({ pods: 'stopping', drains: state.drains + 1 });
          await podsStopped.promise;
          set({ pods: 'stopped' });
        },
        cancelShutdown: () => set({ pods: 'running' }),
      },
      volumes: {
        untilClosed: () => volumes.closed,
        unmount: async () => void Object.assign(volumes, { isMounted: false }),
      },
      addresses: {
        withdraw: () => handOver({ announces: false }),
        resume: () => set({ announces: true }),
      },
      transferLeadership: () => handOver({ leads: false }),
    },
    limitMs,
  );
  const prepare = (isPreparing: boolean) => turn(onPreparing(isPreparing));
  const stopPods = () => turn(podsStopped.resolve());
  return { shutdown, clock, state, granted, volumes, prepare, stopPods };
}

t.test('shutdown: the lock is held until the pods have stopped', async (t) => {
  const { state, granted, prepare, stopPods } = machine();
  await prepare(false);
  t.strictSame(state, RUNNING);
  t.ok(granted.lockMs > LIMIT_MS);
  await prepare(true);
  t.strictSame(state, { ...DRAINED, locked: true, pods: 'stopping' });
  await stopPods();
  t.strictSame(state, DRAINED);
});

t.test('shutdown: the lock is held while volumes close', async (t) => {
  const { state, volumes, prepare, stopPods } = machine();
  const closed = Promise.withResolvers<void>();
  volumes.closed = closed.promise;
  await prepare(true);
  await stopPods();
  t.equal(state.locked, true);
  await turn(closed.resolve());
  t.equal(state.locked, false);
});

t.test('shutdown: volumes are unmounted only if the whole machine stops', async (t) => {
  for (const isStopping of [false, true]) {
    const { shutdown, volumes, stopPods } = machine({ isStopping });
    await Promise.all([shutdown.drainIfMachineStops(), stopPods()]);
    await shutdown.finish();
    t.equal(volumes.isMounted, !isStopping);
  }
});

t.test('shutdown: the lock is released at the limit, whatever hangs', async (t) => {
  const { state, clock, prepare } = machine();
  await prepare(true);
  await turn(clock.advance(LIMIT_MS - 1));
  t.equal(state.locked, true);
  await turn(clock.advance(1));
  t.equal(state.locked, false);
});

t.test('shutdown: pods get their time although nobody takes over', async (t) => {
  const { state, prepare, stopPods } = machine({ canHandOver: false });
  await prepare(true);
  t.match(state, { locked: true, pods: 'stopping' });
  await stopPods();
  t.match(state, { locked: false, pods: 'stopped' });
});

t.test('shutdown: a cancellation takes effect after the drain', async (t) => {
  const { state, prepare, stopPods } = machine();
  await prepare(true);
  await prepare(false);
  t.equal(state.pods, 'stopping');
  await stopPods();
  t.strictSame(state, { ...RUNNING, leads: false, drains: 1 });
  await prepare(true);
  t.strictSame(state, { ...DRAINED, drains: 2 }, 'the next shutdown drains again');
});

t.test('shutdown: a stop of the node alone leaves its pods running', async (t) => {
  const { shutdown, state } = machine();
  await shutdown.drainIfMachineStops();
  t.strictSame(state, RUNNING);
});

for (const byLogind of [false, true]) {
  t.test(`shutdown: SIGTERM waits for one drain; begun by logind: ${byLogind}`, async (t) => {
    const { shutdown, state, granted, prepare, stopPods } = machine({ isStopping: true });
    if (byLogind) await prepare(true);
    const atExit = shutdown.drainIfMachineStops().then(() => ({ ...state }));
    await turn();
    t.ok(granted.stopMs > LIMIT_MS);
    await prepare(false);
    await stopPods();
    t.strictSame(await atExit, DRAINED);
    t.strictSame(state, DRAINED, 'logind cannot cancel it any more');
  });
}

t.test('shutdown: a period of 0 takes no lock and stops no pod', async (t) => {
  const { shutdown, state } = machine({ limitMs: 0, isStopping: true });
  await shutdown.drainIfMachineStops();
  t.strictSame(state, { ...RUNNING, locked: false });
});

t.test('shutdown: the period is 0, or from 10 s to 25 min', async (t) => {
  const read = (shutdownGracePeriod: string) =>
    resolveConfig({ flags: { nodeName: 'node1', shutdownGracePeriod }, environment: {} }).config
      .shutdownGracePeriod;
  t.strictSame(['0', '0s', '10s', '25m'].map(read), ['0s', '0s', '10s', '25m']);
});
