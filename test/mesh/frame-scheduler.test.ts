import t from 'tap';
import { FrameScheduler } from '../../src/mesh/frame-scheduler.ts';
import {
  dataFrame,
  FLAG,
  FRAME_TYPE,
  HEADER_BYTES,
  windowUpdate,
  type YamuxFrame,
} from '../../src/mesh/yamux-frames.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const KIB = 1024;
const SMALL = 1;
const BULK = 3;

type Path = { bytesPerMs: number; rttMs: number };

/** A scheduler on a link with an endless queue, whose far end answers pings. */
function simulate(path: Path) {
  const clock = new VirtualClock();
  const arrived: (YamuxFrame & { readonly atMs: number })[] = [];
  let freeAtMs = 0;
  const send = (frame: YamuxFrame) => {
    const nowMs = clock.monotonicMs();
    freeAtMs = Math.max(freeAtMs, nowMs) + (HEADER_BYTES + frame.payload.length) / path.bytesPerMs;
    arrived.push({ ...frame, atMs: freeAtMs + path.rttMs / 2 });
    if (frame.type !== FRAME_TYPE.ping) return;
    clock.after(freeAtMs + path.rttMs - nowMs, () => scheduler.answered(frame.length));
  };
  const scheduler = new FrameScheduler({ send, flush() {} }, clock);
  const block = new Uint8Array(256 * KIB);
  const write = (stream: number, bytes: number) => {
    for (let left = bytes; left > 0; left -= block.length) {
      scheduler.send(dataFrame(stream, 0, block.subarray(0, left)));
    }
  };
  /** Sends a small message every 100 ms. Returns their longest wait, and the link's used share. */
  const run = (durationMs: number, stream = BULK) => {
    const fromMs = clock.monotonicMs();
    let waitMsMax = 0;
    for (let ms = 0; ms < durationMs; ms += 100) {
      write(SMALL, 100);
      const { atMs = Infinity } = arrived.findLast((frame) => frame.stream === SMALL) ?? {};
      const waitMs = atMs - clock.monotonicMs() - path.rttMs / 2;
      waitMsMax = Math.max(waitMsMax, waitMs < 0 ? Infinity : waitMs);
      clock.advance(100);
    }
    const bytes = arrived
      .filter((frame) => frame.stream === stream && frame.type === FRAME_TYPE.data)
      .filter(({ atMs }) => atMs > fromMs && atMs <= fromMs + durationMs)
      .reduce((sum, { length }) => sum + length, 0);
    return { waitMsMax, share: bytes / durationMs / path.bytesPerMs };
  };
  return { clock, scheduler, arrived, write, run };
}

for (const [name, path, waitMsMax] of [
  ['256 kbit/s, 100 ms', { bytesPerMs: 32, rttMs: 100 }, 400],
  ['1 Mbit/s, 50 ms', { bytesPerMs: 125, rttMs: 50 }, 250],
  ['10 Mbit/s, 600 ms', { bytesPerMs: 1250, rttMs: 600 }, 400],
  ['100 Mbit/s, 1 ms', { bytesPerMs: 12_500, rttMs: 1 }, 250],
] as const) {
  t.test(`scheduler: at ${name} bulk data fills the link, and small frames overtake`, async (t) => {
    const { write, run } = simulate(path);
    write(BULK, path.bytesPerMs * 60_000);
    run(10_000);
    const result = run(30_000);
    t.ok(result.share > 0.85, `bulk data used ${result.share} of the link`);
    t.ok(result.waitMsMax < waitMsMax, `a small frame waited ${result.waitMsMax} ms`);
  });
}

t.test('scheduler: the window follows a link that gets slower, or longer', async (t) => {
  const path = { bytesPerMs: 1250, rttMs: 40 };
  const { write, run } = simulate(path);
  write(BULK, 64 * KIB * KIB);
  run(5000);
  path.bytesPerMs = 125;
  run(5000);
  t.ok(run(5000).waitMsMax < 250);
  Object.assign(path, { bytesPerMs: 1250, rttMs: 400 });
  run(20_000);
  t.ok(run(10_000).share > 0.8);
});

t.test('scheduler: two bulk streams share the link', async (t) => {
  const { write, run } = simulate({ bytesPerMs: 125, rttMs: 50 });
  write(BULK, 4 * KIB * KIB);
  write(5, 4 * KIB * KIB);
  const { share } = run(10_000, 5);
  t.ok(share > 0.4 && share < 0.6, `the later one used ${share}`);
});

t.test('scheduler: many small frames of one stream are bulk data', async (t) => {
  const { write, run } = simulate({ bytesPerMs: 125, rttMs: 50 });
  for (let line = 0; line < 10_000; line++) write(BULK, 100);
  t.ok(run(5000).waitMsMax < 250);
});

t.test(
  "scheduler: a stream's end follows its data, and a window update does not wait",
  async (t) => {
    const { clock, scheduler, arrived, write } = simulate({ bytesPerMs: 125, rttMs: 50 });
    const update = { type: FRAME_TYPE.windowUpdate, stream: BULK };
    write(BULK, 100_000);
    scheduler.send(windowUpdate(BULK, FLAG.fin, 0));
    scheduler.send(windowUpdate(BULK, 0, 7));
    t.match(arrived.at(-1), { ...update, length: 7 });
    clock.advance(5000);
    const frames = arrived.filter(({ stream }) => stream === BULK);
    const data = frames.filter(({ type }) => type === FRAME_TYPE.data);
    t.equal(
      data.reduce((sum, { length }) => sum + length, 0),
      100_000,
    );
    t.equal(frames.at(-1)?.flags, FLAG.fin);
  },
);

t.test('scheduler: an idle connection sends no pings', async (t) => {
  const { clock, arrived, write } = simulate({ bytesPerMs: 125, rttMs: 50 });
  for (let beat = 0; beat < 7200; beat++) {
    write(SMALL, 50);
    clock.advance(500);
  }
  t.strictSame(new Set(arrived.map(({ type }) => type)), new Set([FRAME_TYPE.data]));
  t.equal(arrived.length, 7200);
});

t.test('scheduler: data goes on after a stall has shrunk the window', async (t) => {
  // The sizes vary the bytes that no ping follows when the link stalls.
  for (let frameBytes = 8 * KIB; frameBytes <= 64 * KIB; frameBytes += 8 * KIB) {
    const path = { bytesPerMs: 12_500, rttMs: 1 };
    const { clock, arrived, write } = simulate(path);
    write(BULK, 8 * KIB * KIB);
    clock.advance(1000);
    path.rttMs = 3000;
    for (let frame = 0; frame < 200; frame++) write(5, frameBytes);
    path.rttMs = 1;
    clock.advance(60_000);
    const frames = arrived.filter(({ stream }) => stream === 5);
    t.equal(
      frames.reduce((sum, { length }) => sum + length, 0),
      200 * frameBytes,
    );
  }
});

t.test('scheduler: messages that fit the window stay whole, with few pings', async (t) => {
  const { clock, arrived, write } = simulate({ bytesPerMs: 12_500, rttMs: 1 });
  for (let message = 0; message < 100; message++) {
    write(BULK, 3000);
    clock.advance(50);
  }
  const countOf = (type: number) => arrived.filter((frame) => frame.type === type).length;
  t.equal(countOf(FRAME_TYPE.data), 100);
  t.equal(countOf(FRAME_TYPE.ping), 33);
});

t.test('scheduler: a long trickle does not widen the window for later bulk data', async (t) => {
  const { clock, write, run } = simulate({ bytesPerMs: 32, rttMs: 10 });
  for (let message = 0; message < 6000; message++) {
    write(5, 500);
    clock.advance(100);
  }
  write(BULK, KIB * KIB);
  t.ok(run(10_000).waitMsMax < 700);
});
