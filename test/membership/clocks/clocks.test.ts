/** One wrong clock changes the time of no node, and is named. */

import t from 'tap';
import * as v from 'valibot';
import { type Clock, fromMachineMs, machineNowMs } from '../../../src/lib/clock.ts';
import { AgreedClock } from '../../../src/membership/clocks/agreed-clock.ts';
import { CLOCK } from '../../../src/membership/clocks/protocol.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { HOUR_MS, type Role, Site, START_MS } from './site.ts';

const THREE: Record<string, Role> = { a: 'replica', b: 'replica', c: 'replica' };
const TWO: Record<string, Role> = { a: 'replica', b: 'replica' };
/** The error of a clock that shows 1970. */
const UNSET_MS = -START_MS;
/** Longer than an idle node needs to find a step and to report it. */
const REPORTED_MS = 20_000;

const all = (site: Site, seconds: number) =>
  Object.fromEntries(Object.keys(site.errors()).map((name) => [name, seconds]));

const SITES: Record<string, Record<string, Role>> = {
  'three replicas': THREE,
  'two replicas': TWO,
  'two replicas and a witness': { ...TWO, w: 'witness' },
  'one replica and a worker': { a: 'replica', x: 'worker' },
  'two replicas and an untrusted worker': { ...TWO, x: 'untrusted' },
  'three replicas and a worker': { ...THREE, x: 'worker' },
};

for (const [title, roles] of Object.entries(SITES)) {
  const nodes = Object.keys(roles).filter((name) => roles[name] !== 'witness');

  t.test(`clocks: of ${title}, a node whose clock steps never uses that time`, async (t) => {
    for (const name of nodes) {
      for (const errorMs of [2 * HOUR_MS, -2 * HOUR_MS, UNSET_MS]) {
        const site = await Site.start(roles);
        site.setClock(name, errorMs);
        t.same(site.errors(), all(site, 0), `${name} by ${errorMs}: before any message`);
        await site.run(REPORTED_MS);
        t.same([site.errors(), site.blamed()], [all(site, 0), [name]], 'after the comparison');
        site.setClock(name, 0);
        await site.run(6000);
        t.same([site.errors(), site.blamed()], [all(site, 0), []], 'after the repair');
      }
    }
  });

  t.test(`clocks: of ${title}, a node that boots with a wrong clock is corrected`, async (t) => {
    for (const name of nodes) {
      for (const errorMs of [2 * HOUR_MS, -2 * HOUR_MS, UNSET_MS]) {
        const site = await Site.start(roles);
        site.boot(name, errorMs);
        t.ok(site.process(name).clock.isInDoubt());
        await site.run(0);
        t.same(site.errors(), all(site, 0), `${name} by ${errorMs}`);
        t.notOk(site.process(name).clock.isInDoubt());
        await site.run(REPORTED_MS);
        t.same([site.errors(), site.blamed()], [all(site, 0), [name]]);
      }
    }
  });

  t.test(`clocks: ${title} follow a time service that sets one after the other`, async (t) => {
    const stale = Object.fromEntries(Object.keys(roles).map((name) => [name, -HOUR_MS]));
    const site = await Site.start(roles, stale);
    for (const name of Object.keys(roles)) {
      site.setClock(name, 0);
      await site.run(2000);
      t.equal(new Set(Object.values(site.errors())).size, 1, `all have one time after ${name}`);
    }
    await site.run(REPORTED_MS);
    t.same([site.errors(), site.reports], [all(site, 0), []]);
  });
}

t.test('clocks: the report says how wrong the clock is, and does not change', async (t) => {
  const site = await Site.start(THREE);
  site.setClock('b', 2 * HOUR_MS);
  await site.run(HOUR_MS / 4);
  t.same(site.reports, [
    "b: the machine's clock is 2 hours ahead of the cluster's time; Skein uses the cluster's time, but the machine's pods see the wrong time",
  ]);
  t.same(await site.process('b').comparison.compare(), [
    { node: 'a', aheadMs: -2 * HOUR_MS },
    { node: 'c', aheadMs: -2 * HOUR_MS },
  ]);
});

t.test('clocks: one clock ahead and one behind leave the third to decide', async (t) => {
  const site = await Site.start(THREE, { a: HOUR_MS, c: -HOUR_MS });
  await site.run(REPORTED_MS);
  t.same([site.errors(), site.blamed()], [all(site, 0), ['a', 'c']]);
});

t.test('clocks: the witness decides between two machines that boot together', async (t) => {
  const site = await Site.start({ ...TWO, w: 'witness' }, { a: -HOUR_MS });
  await site.run(REPORTED_MS);
  t.same([site.errors(), site.blamed()], [all(site, 0), ['a']]);
});

t.test(
  'clocks: of two machines that boot together, the synchronized or earlier wins',
  async (t) => {
    const site = await Site.start(TWO, { b: HOUR_MS });
    await site.run(REPORTED_MS);
    t.same(site.errors(), all(site, 0));
    t.match(site.reports, [/^b: .*check the other machines too/]);

    const other = await Site.create(TWO);
    other.machine('b').isSynchronized = true;
    other.boot('a', -HOUR_MS);
    other.boot('b', 0);
    await other.run(REPORTED_MS);
    t.same([other.errors(), other.blamed()], [all(other, 0), ['a']]);
  },
);

t.test(
  'clocks: a site that boots in 1970 takes the time of the first clock that is set',
  async (t) => {
    const site = await Site.start(THREE, { a: UNSET_MS, b: UNSET_MS + 40_000, c: UNSET_MS });
    await site.run(REPORTED_MS);
    t.same(site.reports, []);
    site.setClock('c', 0);
    await site.run(REPORTED_MS);
    t.same([site.errors(), site.blamed()], [all(site, 0), ['a', 'b']]);
  },
);

t.test('clocks: the replicas name a witness or an old node whose clock is wrong', async (t) => {
  const site = await Site.start({ ...TWO, w: 'witness' });
  site.setClock('w', -HOUR_MS);
  await site.run(REPORTED_MS);
  t.match(site.process('a').comparison.othersProblem(), /witness w is 60 minutes behind/);
  t.same([site.errors(), site.blamed()], [all(site, 0), []]);
  site.setClock('w', 0);
  await site.run(6000);
  t.equal(site.process('a').comparison.othersProblem(), undefined);

  const mixed = await Site.start({ o: 'old', ...TWO }, { o: 2 * HOUR_MS });
  await mixed.run(REPORTED_MS);
  t.match(mixed.process('a').comparison.othersProblem(), /clock of o is 2 hours ahead/);
});

t.test('clocks: a witness cannot move the time of the only replica that runs', async (t) => {
  const site = await Site.start({ ...TWO, w: 'witness' });
  site.kill('b');
  site.kill('w');
  const witness = site.network.start('w');
  for (const errorMs of [-HOUR_MS, HOUR_MS]) {
    witness.serve(CLOCK.method, async () => {
      const timeMs = site.time.nowMs() + errorMs;
      return { machineMs: timeMs, agreedMs: timeMs, isSynchronized: true };
    });
    void site.process('a').comparison.compare();
    await site.run(REPORTED_MS);
    t.same([site.errors(), site.blamed()], [{ a: 0 }, []]);
    t.match(site.process('a').comparison.othersProblem(), /witness w is 60 minutes/);
  }
});

t.test('clocks: a witness keeps the time for a replica that restarts alone', async (t) => {
  const site = await Site.start({ ...TWO, w: 'witness' });
  site.kill('b');
  site.boot('a', -HOUR_MS);
  await site.run(REPORTED_MS);
  t.same([site.errors(), site.blamed()], [{ a: 0 }, ['a']]);
});

t.test('clocks: nodes of release 0.5.0 count, and get the answer that they expect', async (t) => {
  const site = await Site.start({ o: 'old', p: 'old', a: 'replica' }, { a: HOUR_MS });
  t.same(site.errors(), { a: 0 });
  const answer = await site.network.start('p').request('a', CLOCK.method, {}, { deadlineMs: 1000 });
  t.equal(answer, site.time.nowMs() + HOUR_MS);
});

t.test('clocks: untrusted workers can hold back a step, but propose no time', async (t) => {
  const roles: Record<string, Role> = { a: 'replica', x: 'untrusted', y: 'untrusted' };
  const site = await Site.start(roles, { x: HOUR_MS, y: HOUR_MS });
  await site.run(REPORTED_MS);
  t.same([site.errors(), site.blamed()], [all(site, 0), ['x', 'y']]);

  const other = await Site.start(roles);
  other.setClock('a', HOUR_MS);
  await other.run(REPORTED_MS);
  t.same([other.errors(), other.blamed()], [all(other, 0), ['a']]);
});

t.test('clocks: a worker says so if no second clock confirms the time of its home', async (t) => {
  const site = await Site.start({ a: 'replica', x: 'untrusted' });
  site.boot('a', HOUR_MS);
  await site.run(REPORTED_MS);
  t.match(site.machine('x').problem, /check the other machines too/);

  const other = await Site.start({ ...THREE, x: 'untrusted' }, { x: HOUR_MS });
  await other.run(REPORTED_MS);
  t.match(other.machine('x').problem, /ahead of the cluster's time; /);
});

t.test('clocks: a cluster of one machine follows its clock', async (t) => {
  const site = await Site.start({ a: 'replica' });
  t.notOk(site.process('a').clock.isInDoubt());
  site.setClock('a', HOUR_MS);
  await site.run(REPORTED_MS);
  t.same([site.errors(), site.reports], [{ a: 3600 }, []]);
});

t.test('clocks: a node that is cut off keeps the agreed time through a step', async (t) => {
  const site = await Site.start(THREE);
  site.network.cut(['a'], ['b', 'c']);
  site.setClock('a', HOUR_MS);
  await site.run(REPORTED_MS);
  t.same(site.errors(), all(site, 0));
  t.match(site.reports, [/^a: .*no other machine answers/]);
});

t.test('clocks: a node that boots alone follows its clock, in doubt for ten minutes', async (t) => {
  const site = await Site.create(THREE);
  site.boot('a', -HOUR_MS);
  await site.run(590_000);
  t.ok(site.process('a').clock.isInDoubt());
  await site.run(30_000);
  t.notOk(site.process('a').clock.isInDoubt());
  site.setClock('a', 0);
  await site.run(REPORTED_MS);
  t.same([site.errors(), site.reports], [{ a: 0 }, []]);
});

t.test('clocks: a new leader in doubt waits for a round, and any other does not', async (t) => {
  const site = await Site.start(THREE);
  site.boot('a', HOUR_MS);
  const { comparison } = site.process('a');
  await comparison.compareIfInDoubt();
  t.same(site.errors(), all(site, 0));
  await site.run(3000);
  site.requests = 0;
  await comparison.compareIfInDoubt();
  t.equal(site.requests, 0);
});

t.test('clocks: drift is corrected, and reported only when it is large', async (t) => {
  const site = await Site.start(THREE);
  const drift = async (fromMs: number, toMs: number) => {
    for (let errorMs = fromMs; errorMs <= toMs; errorMs += 500) {
      site.setClock('c', errorMs);
      await site.run(5000);
    }
    await site.run(620_000);
  };
  await drift(0, 10_000);
  t.same([site.errors(), site.blamed()], [all(site, 0), []]);
  await drift(10_000, 40_000);
  t.ok(Math.abs(site.errors()['c'] ?? Number.NaN) <= 2);
  t.same(site.blamed(), ['c']);
});

t.test('clocks: an idle node asks each member once in ten minutes', async (t) => {
  const site = await Site.start(THREE);
  site.requests = 0;
  await site.run(HOUR_MS);
  t.equal(site.requests, 3 * 2 * 6);
});

t.test('clocks: the time of a suspend passes, although the monotonic clock stood', async (t) => {
  const time = new VirtualClock(START_MS);
  let sleptMs = 0;
  const machine = Object.assign(new VirtualClock(), { nowMs: () => time.nowMs() + sleptMs });
  const clock = new AgreedClock(machine, { bootMs: () => sleptMs });
  sleptMs = HOUR_MS;
  t.equal(clock.nowMs(), START_MS + HOUR_MS);
});

t.test('clocks: a stamp of a wrong machine clock never seems older than it is', async (t) => {
  for (const errorMs of [HOUR_MS, -HOUR_MS]) {
    const clock: Pick<Clock, 'nowMs' | 'correctionMs'> = {
      nowMs: () => START_MS,
      correctionMs: () => -errorMs,
    };
    t.equal(machineNowMs(clock), START_MS + errorMs);
    t.equal(fromMachineMs(clock, START_MS + errorMs - 5000), START_MS - 5000, 'after the step');
    for (const ageMs of [0, 5000, HOUR_MS, 3 * HOUR_MS]) {
      for (const stampMs of [START_MS - ageMs, START_MS - ageMs + errorMs]) {
        const seemsMs = START_MS - fromMachineMs(clock, stampMs);
        t.ok(seemsMs >= 0 && seemsMs <= ageMs, `${ageMs} ms old, seems ${seemsMs}`);
      }
    }
  }
});

t.test('clocks: an answer without a valid time is ignored', async (t) => {
  const endless = { machineMs: 5, agreedMs: Number.POSITIVE_INFINITY };
  for (const body of [null, 'now', Number.NaN, 1e300, {}, { machineMs: '1' }, endless])
    t.notOk(v.is(CLOCK.answer, body), JSON.stringify(body));
});
