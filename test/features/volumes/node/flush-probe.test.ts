import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { FlushProbe } from '../../../../src/features/volumes/node/flush-probe.ts';

function setUp() {
  const flushes: PromiseWithResolvers<void>[] = [];
  const probe = new FlushProbe(() => {
    const flush = Promise.withResolvers<void>();
    flushes.push(flush);
    return flush.promise;
  });
  /** The number of flushes so far, after checks that have seen these counts of sectors. */
  const check = async (...counts: number[]) => {
    await nextTurn();
    for (const sectors of counts) probe.maybeStart(sectors);
    return flushes.length;
  };
  return { probe, flushes, check };
}

t.test('volumes: the probe flushes once after each pause of the writes', async (t) => {
  const { probe, flushes, check } = setUp();
  t.equal(await check(8, 16, 24), 0, 'not while writes complete');
  t.equal(await check(24), 1);
  t.equal(await check(24, 32, 32), 1, 'not beside a flush that is stalled');
  t.ok(probe.isInFlight);
  flushes[0]?.resolve();
  t.equal(await check(32), 2, 'again for the writes that completed meanwhile');
  flushes[1]?.resolve();
  t.equal(await check(32, 32), 2, 'not on an idle volume');
  t.notOk(probe.isInFlight);
});

t.test('volumes: a probe that has failed is repeated', async (t) => {
  const { flushes, check } = setUp();
  await check(8, 8);
  flushes[0]?.reject(new Error('cannot fork'));
  t.equal(await check(8), 2);
});
