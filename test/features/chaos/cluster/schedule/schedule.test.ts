import t, { type Test } from 'tap';
import { runSchedules } from '../../../../../src/features/chaos/cluster/schedule/schedule-controller.ts';
import {
  AUTHOR_ANNOTATION,
  INJECT_ANNOTATION,
  isPaused,
  PAUSE_ANNOTATION,
} from '../../../../../src/features/chaos/kinds/kinds.ts';
import { timesOf } from '../../../../../src/features/chaos/kinds/schedule.ts';
import { optIn } from '../definitions/install.ts';
import { POD_KILL, startParents } from '../parents.ts';

const FINISHED = { phase: 'Finished' };

async function start(t: Test, spec: object = {}) {
  const world = await startParents(t, runSchedules);
  await world.create('Schedule', 'often', {
    schedule: '@every 60s',
    type: 'PodChaos',
    podChaos: POD_KILL,
    ...spec,
  });
  const runs = () => world.list('PodChaos');
  const names = () => runs().map(({ metadata }) => metadata.name);
  return { ...world, runs, names, schedule: () => world.get('Schedule', 'often') };
}

t.test('schedule: has seconds and time zones, unlike that of a CronJob', async (t) => {
  const at = (time: string) => Date.parse(`2030-01-01T${time}Z`);
  for (const [text, next, latest] of [
    ['*/20 * * * * *', '10:00:40', '10:00:20'],
    ['*/5 * * * *', '10:05:00', '10:00:00'],
    ['CRON_TZ=Asia/Tokyo 0 18,20 * * *', '11:00:00', '09:00:00'],
  ] as const) {
    const times = timesOf(text);
    const found =
      typeof times === 'string'
        ? times
        : [times.next(at('10:00:20')), times.latest(0, at('10:00:20'))];
    t.same(found, [at(next), at(latest)], text);
  }
});

t.test('schedule: Forbid waits for the last run, and old runs are deleted', async (t) => {
  const { runs, names, schedule, pass, report } = await start(t, { historyLimit: 2 });
  await pass(55);
  t.same(runs(), []);
  await pass(5);
  const [first] = runs();
  t.match(first, {
    metadata: {
      labels: { 'managed-by': 'often' },
      annotations: { [AUTHOR_ANNOTATION]: 'ada' },
      ownerReferences: [{ kind: 'Schedule' }],
    },
    spec: { action: 'pod-kill', selector: { namespaces: ['default'] } },
  });
  t.match(schedule().status.active, [{ name: first.metadata.name }]);
  await pass(180);
  t.equal(runs().length, 1);
  t.match(schedule().status.waiting, /has not finished/);
  await report(first, FINISHED);
  t.equal(runs().length, 2, 'of three missed times, one starts');
  await report(runs()[1], FINISHED);
  await pass(60);
  t.equal(runs().length, 2);
  t.notOk(names().includes(first.metadata.name));
});

t.test('schedule: Allow overlaps, and never deletes an unfinished run', async (t) => {
  const { runs, pass } = await start(t, { concurrencyPolicy: 'Allow', startingDeadlineSeconds: 5 });
  for (let minute = 0; minute < 3; minute++) await pass(60);
  t.equal(runs().length, 3);
});

t.test('schedule: a new leader repeats no run, and leaves out one that is too late', async (t) => {
  const world = await start(t, { concurrencyPolicy: 'Allow', startingDeadlineSeconds: 10 });
  await world.pass(60);
  const before = world.names();
  world.killLeader();
  // As if the leader had died between the run's creation and the status.
  await world.report(world.schedule(), { time: null });
  await world.lead();
  t.same(world.names(), before);
  t.ok(world.schedule().status.time);
  await world.remove(world.runs()[0]);
  t.same(world.names(), [], 'nor one that was deleted');
  world.killLeader();
  await world.pass(90);
  await world.lead();
  t.same(world.names(), []);
  t.match(world.schedule().status.skipped, /startingDeadlineSeconds/);
  await world.pass(30);
  t.same([world.runs().length, world.schedule().status.skipped], [1, undefined]);
});

t.test("schedule: its pause is its runs' too, and another's pause holds it", async (t) => {
  const { runs, schedule, pass, annotate, report, remove } = await start(t);
  await pass(60);
  await annotate(schedule(), { [PAUSE_ANNOTATION]: 'true' });
  t.same(runs().map(isPaused), [true]);
  await annotate(schedule(), { [PAUSE_ANNOTATION]: null });
  t.same(runs().map(isPaused), [false]);

  const [stopped] = runs();
  await annotate(stopped, { [PAUSE_ANNOTATION]: 'true' });
  await report(stopped, FINISHED);
  await pass(120);
  t.same(runs().map(isPaused), [true]);
  t.match(schedule().status, { waiting: /resume or delete it/, stopped: stopped.metadata.name });
  await annotate(schedule(), { [PAUSE_ANNOTATION]: 'true' });
  await remove(stopped);
  t.same(runs(), []);
  await annotate(schedule(), { [PAUSE_ANNOTATION]: null });
  t.same(runs().map(isPaused), [false]);
});

t.test('schedule: starts nothing while the namespace has opted out, and says so', async (t) => {
  const { cluster, runs, schedule, pass } = await start(t);
  const body = { metadata: { annotations: { [INJECT_ANNOTATION]: null } } };
  await cluster.client.patch('Namespace', { name: 'default' }, { type: 'merge', body });
  await pass(60);
  t.same(runs(), []);
  t.match(schedule().status.skipped, /does not allow chaos experiments/);
  await optIn(cluster.client, 'default');
  await pass(60);
  t.equal(runs().length, 1);
});

t.test('schedule: repeats a Workflow that has ended, unless a step was stopped', async (t) => {
  const workflow = {
    entry: 'a',
    templates: [{ name: 'a', templateType: 'Suspend', deadline: '1h' }],
  };
  const { list, schedule, pass, report, remove } = await start(t, {
    type: 'Workflow',
    podChaos: undefined,
    workflow,
    historyLimit: 5,
  });
  await pass(60);
  await pass(60);
  t.equal(list('Workflow').length, 1);
  await report(list('Workflow')[0], { endTime: '2020-01-01T00:00:00Z' });
  t.equal(list('Workflow').length, 2);

  const [, stopped] = list('Workflow');
  const conditions = [{ type: 'Aborted', status: 'True', reason: 'ExperimentStopped' }];
  await report(stopped, { endTime: '2020-01-01T00:00:00Z', conditions });
  await pass(60);
  t.equal(list('Workflow').length, 2);
  t.match(schedule().status.waiting, /stopped: delete it/);
  await remove(stopped);
  t.equal(list('Workflow').length, 2, 'the next run has started');
});

const GAME_DAYS = {
  type: 'GameDay',
  podChaos: undefined,
  gameDay: {
    steadyState: [{ name: 'web', ready: { kind: 'Pod', name: 'web' } }],
    faults: [{ name: 'kill', kind: 'PodChaos', spec: POD_KILL }],
  },
};
const endedAs = (outcome: string, ...phases: string[]) => ({
  ...FINISHED,
  steps: phases.map((phase) => ({ phase })),
  verdict: { outcome, reason: 'Any', message: 'It ended.' },
});

t.test('schedule: keeps its GameDays, and a refused run replaces the last verdict', async (t) => {
  const { cluster, list, schedule, pass, report } = await start(t, GAME_DAYS);
  for (const [index, outcome] of ['Failed', 'Inconclusive', 'Passed'].entries()) {
    await pass(60);
    const run = list('GameDay')[index];
    t.equal(run.metadata.annotations[AUTHOR_ANNOTATION], 'ada');
    await report(run, endedAs(outcome));
    t.match(schedule().status.verdict, { run: run.metadata.name, outcome });
  }
  t.equal(schedule().status.inconclusive, `Run ${list('GameDay')[1].metadata.name}: It ended.`);
  const body = { metadata: { annotations: { [INJECT_ANNOTATION]: null } } };
  await cluster.client.patch('Namespace', { name: 'default' }, { type: 'merge', body });
  await pass(60);
  t.equal(list('GameDay').length, 3);
  t.match(schedule().status.verdict, { outcome: 'Inconclusive', message: /does not allow chaos/ });
});

t.test('schedule: an aborted GameDay holds it until it is deleted', async (t) => {
  const { list, schedule, pass, report, remove } = await start(t, GAME_DAYS);
  await pass(60);
  for (const status of [endedAs('Aborted'), endedAs('Failed', 'Failed', 'Aborted')]) {
    await report(list('GameDay')[0], status);
    await pass(60);
    t.equal(list('GameDay').length, 1);
    t.match(schedule().status.waiting, /stopped: delete it/);
    await remove(list('GameDay')[0]);
  }
});
