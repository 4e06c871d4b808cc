/** Sharing and pace of the overview, on virtual time. */

import { setImmediate as turn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { Overview } from '../../../src/contracts/diagnostics.ts';
import type { ClusterState } from '../../../src/diagnostics/overview/compose.ts';
import { OverviewFeed } from '../../../src/diagnostics/overview/feed.ts';
import { Surveys } from '../../../src/diagnostics/overview/surveys.ts';
import type { ReadAccess } from '../../../src/diagnostics/types.ts';
import { sleep } from '../../../src/lib/async.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const inNamespace = (own: string): ReadAccess => ({
  mayRead: ({ namespace }) => namespace === own,
  mayReadLog: ({ namespace }) => namespace === own,
  mayList: ({ namespace }) => namespace === own,
});

/** A store that changes all the time, with one pod in x and two in y. */
function start(test: Test, costMs: number, objects = 100_000) {
  const clock = new VirtualClock();
  const world = { surveys: 0, quorum: true, term: 1, problemCount: 0 };
  const survey = async (access: ReadAccess) => {
    world.surveys++;
    const { problemCount } = world;
    await sleep(costMs, clock);
    const mayList = (namespace: string) =>
      access.mayList({ apiVersion: 'v1', kind: 'Pod', namespace });
    const total = ['x', 'y', 'y'].filter(mayList).length;
    return { workloads: [{ kind: 'Pod', total, ready: 0 }], problems: [], problemCount };
  };
  const observe = async () =>
    ({
      status: { node: 'a', quorum: world.quorum, term: world.term, health: [] },
      members: [],
      timeline: [],
      leadership: { severity: 'ok', reason: 'NoQuorum' },
    }) as unknown as ClusterState;
  const surveys = new Surveys({
    clock,
    survey,
    revision: () => clock.monotonicMs(),
    objects: () => objects,
  });
  const feed = new OverviewFeed({
    clock,
    surveys,
    observe,
    otherChecks: async () => ({ problems: [], silentNodes: [] }),
  });
  const stop = new AbortController();
  test.teardown(() => stop.abort());
  const lines = (access: ReadAccess, options = {}) =>
    feed.lines(access, AbortSignal.any([stop.signal]), options);
  return {
    world,
    stop,
    clock,
    lines,
    watch(access: ReadAccess): Overview[] {
      const seen: Overview[] = [];
      void (async () => {
        for await (const line of lines(access)) seen.push(JSON.parse(line.toString()));
      })();
      return seen;
    },
    async pass(ms: number) {
      for (let passedMs = 0; passedMs < ms; passedMs += 10) {
        await turn();
        clock.advance(10);
      }
    },
  };
}

t.test('overview: a hundred watchers with two sets of permissions share two surveys', async (t) => {
  const { world, watch, pass, stop, clock } = start(t, 10);
  const seen = Array.from({ length: 100 }, (_, index) => watch(inNamespace(index % 2 ? 'y' : 'x')));
  await pass(4500);
  t.equal(world.surveys, 10);
  t.ok(seen.every(([first], index) => first?.workloads[0]?.total === (index % 2) + 1));
  t.ok(
    seen.every(({ length }) => length === 1),
    'an unchanged overview is not sent again',
  );
  stop.abort();
  await pass(21_000);
  t.equal(world.surveys, 10, 'nothing is computed for nobody');
  t.equal(clock.msToNext(), undefined);
});

t.test('overview: a dear survey is rare, and does not delay a lost quorum', async (t) => {
  const { world, watch, pass } = start(t, 2000);
  const seen = watch(inNamespace('x'));
  await pass(1500);
  t.same(seen, [], 'no overview claims that all is well before it knows');
  await pass(20_000);
  world.quorum = false;
  await pass(1100);
  t.equal(seen.at(-1)?.problems[0]?.reason, 'NoQuorum');
  t.equal(world.surveys, 1);
  const newcomer = watch(inNamespace('y'));
  await pass(600);
  t.equal(newcomer[0]?.problems[0]?.reason, 'NoQuorum');
});

t.test('overview: a busy node of a small cluster still surveys every 10 s', async (t) => {
  const { world, watch, pass } = start(t, 3000, 2000);
  watch(inNamespace('x'));
  await pass(31_000);
  t.equal(world.surveys, 4);
});

t.test('overview: a slow reader gets only the newest state', async (t) => {
  const { world, lines, watch, pass } = start(t, 10);
  watch(inNamespace('x'));
  const slow = lines(inNamespace('x'));
  await Promise.all([slow.next(), pass(100)]);
  for (world.term = 2; world.term < 5; world.term++) await pass(1000);
  await pass(1000);
  const [{ value }] = await Promise.all([slow.next(), pass(100)]);
  t.equal(JSON.parse(String(value)).term, 5);
});

t.test('overview: a single question is not answered from an old survey', async (t) => {
  const { world, lines, watch, pass } = start(t, 2000);
  const seen = watch(inNamespace('x'));
  await pass(5000);
  world.problemCount = 1;
  await pass(2000);
  t.equal(seen.at(-1)?.problemCount, 0, 'the next survey is not due for a watcher');
  const single = lines(inNamespace('x'), { isSingle: true });
  const [{ value }] = await Promise.all([single.next(), pass(2500)]);
  t.equal(JSON.parse(String(value)).problemCount, 1);
});
