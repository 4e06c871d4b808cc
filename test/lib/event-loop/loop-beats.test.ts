import t from 'tap';
import { BEAT_MS, createBeatTable, LoopBeats } from '../../../src/lib/event-loop/loop-beats.ts';

function twoLoops() {
  const time = { nowMs: 2 ** 31 - 10 }; // Shortly before it wraps around.
  const table = createBeatTable();
  const now = () => time.nowMs | 0;
  const api = new LoopBeats(table, { name: 'api', threadId: 0 }, now);
  const consensus = new LoopBeats(table, { name: 'consensus', threadId: 7 }, now);
  return { time, api, consensus };
}

t.test('loop beats: a loop whose beat is overdue is named to the other', async (t) => {
  const { time, api, consensus } = twoLoops();
  t.equal(api.stalledThread(10), undefined, 'a loop that is not watched yet');
  const nextMs = consensus.beat(true);
  time.nowMs += nextMs + 9;
  t.equal(api.stalledThread(10), undefined);
  time.nowMs += 1;
  t.equal(api.stalledThread(10), 7);
  api.beat(true);
  time.nowMs += 1000;
  t.equal(consensus.stalledThread(10), 0);
  api.stop();
  t.equal(consensus.stalledThread(10), undefined, 'a loop that is no longer watched');
});

t.test('loop beats: both loops beat often while one of them is busy', async (t) => {
  const { api, consensus } = twoLoops();
  t.equal(consensus.beat(false), BEAT_MS.idle);
  t.equal(api.beat(true), BEAT_MS.busy);
  t.equal(consensus.beat(false), BEAT_MS.busy);
  api.stop();
  t.equal(consensus.beat(false), BEAT_MS.idle);
});

t.test('loop beats: idle loops rest, until one of them is busy', async (t) => {
  const { time, api, consensus } = twoLoops();
  const roused = new Promise<void>((resolve) => consensus.onRoused(resolve));
  time.nowMs += 4999;
  t.equal(consensus.beat(false), BEAT_MS.idle);
  time.nowMs += 1;
  t.strictSame([api.beat(false), consensus.beat(false)], [BEAT_MS.resting, BEAT_MS.resting]);
  time.nowMs += 1000;
  t.equal(api.stalledThread(10), undefined);
  api.beat(true);
  time.nowMs += 10;
  t.equal(api.stalledThread(10), 7, 'a loop that does not follow the call is overdue');
  // The wait alone does not keep this process alive.
  const deadline = setTimeout(() => {}, 10_000);
  await roused;
  clearTimeout(deadline);
  t.equal(consensus.beat(false), BEAT_MS.busy);
  consensus.stop();
});
