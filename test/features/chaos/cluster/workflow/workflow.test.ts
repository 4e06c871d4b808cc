import t, { type Test } from 'tap';
import { decideWorkflow } from '../../../../../src/features/chaos/cluster/workflow/decide-workflow.ts';
import type { ReadLog } from '../../../../../src/features/chaos/cluster/workflow/task-result.ts';
import { runWorkflows } from '../../../../../src/features/chaos/cluster/workflow/workflow-controller.ts';
import { chaosDurationMs } from '../../../../../src/features/chaos/kinds/duration.ts';
import {
  AUTHOR_ANNOTATION,
  INJECT_ANNOTATION,
  PAUSE_ANNOTATION,
} from '../../../../../src/features/chaos/kinds/kinds.ts';
import {
  ABORT_WORKFLOW_ANNOTATION,
  STEPS_MAX,
} from '../../../../../src/features/chaos/kinds/workflow.ts';
import type { Loose } from '../../../../api/verbs/harness.ts';
import { POD_FAILURE, POD_KILL, startParents } from '../parents.ts';

const group = (templateType: string, children: string[], more = {}) => ({
  name: 'main',
  templateType,
  children,
  ...more,
});
const fault = (name: string, deadline?: string) => ({
  name,
  templateType: 'PodChaos',
  deadline,
  podChaos: POD_FAILURE,
});
const kill = { name: 'kill', templateType: 'PodChaos', podChaos: POD_KILL };
const wait = { name: 'wait', templateType: 'Suspend', deadline: '10s' };
const check = (mode: string, more = {}) => ({
  name: 'check',
  templateType: 'StatusCheck',
  statusCheck: { mode, http: { url: 'http://web.default.svc/', criteria: { statusCode: '200' } } },
  ...more,
});
const conditions = (...types: string[]) => ({
  conditions: types.map((type) => ({ type, status: 'True' })),
});
const FINISHED = { phase: 'Finished', effect: 'Proven', counters: { podsKilled: 1 } };

async function start(t: Test, templates: Loose[], readLog?: ReadLog) {
  const world = await startParents(t, (context) => runWorkflows(context, readLog));
  await world.create('Workflow', 'day', { entry: templates[0].name, templates });
  const workflow = () => world.get('Workflow', 'day');
  const condition = (type: string) =>
    workflow().status.conditions.find((one: Loose) => one.type === type);
  return {
    ...world,
    workflow,
    condition,
    faults: () => world.list('PodChaos'),
    steps: () =>
      workflow()
        .status.steps.map(({ template, phase }: Loose) => `${template} ${phase}`)
        .join(', '),
    async endTask(exitCode: number) {
      const pod = world.cluster
        .list('Pod')
        .find(({ status }) => status?.phase === 'Pending') as Loose;
      const container = { name: 'main', image: 'test', imageID: '', ready: false, restartCount: 0 };
      const containerStatuses = [{ ...container, state: { terminated: { exitCode } } }];
      const status = { phase: exitCode === 0 ? 'Succeeded' : 'Failed', containerStatuses };
      await world.cluster.client.updateStatus('Pod', { ...pod, status });
      await world.settle();
    },
  };
}

t.test('workflow: Serial runs one step after the other, each for its deadline', async (t) => {
  const templates = [
    group('Serial', ['fail', 'wait', 'kill', 'kill']),
    fault('fail', '20s'),
    wait,
    kill,
  ];
  const { workflow, condition, faults, steps, pass, report } = await start(t, templates);
  t.match(faults(), [
    { metadata: { annotations: { [AUTHOR_ANNOTATION]: 'ada' } }, spec: { duration: '20000ms' } },
  ]);
  await pass(20);
  t.equal(steps(), 'main Running, fail Running', 'the next step waits for the recovery');
  await report(faults()[0], FINISHED);
  t.equal(steps(), 'main Running, fail Accomplished, wait Running');
  t.match(workflow().status.steps[1], { effect: 'Proven', counters: { podsKilled: 1 } });
  await pass(9);
  t.same(faults(), []);
  await pass(1);
  await report(faults()[0], FINISHED);
  t.equal(condition('Accomplished').status, 'False');
  await report(faults()[0], FINISHED);
  t.match(steps(), /^main Accomplished, .* kill Accomplished, kill Accomplished$/);
  t.same(
    [condition('Accomplished').status, condition('Aborted').status, faults()],
    ['True', 'False', []],
  );
});

t.test('workflow: the deadline of a Parallel ends all below it', async (t) => {
  const schedule = { schedule: '@every 2s', type: 'PodChaos', podChaos: POD_KILL };
  const { list, faults, steps, pass } = await start(t, [
    group('Parallel', ['short', 'endless', 'often'], { deadline: '60s' }),
    fault('short', '10s'),
    fault('endless'),
    { name: 'often', templateType: 'Schedule', schedule },
  ]);
  t.same(
    faults()
      .map(({ spec }) => spec.duration)
      .sort(),
    ['10000ms', '60000ms'],
  );
  t.equal(list('Schedule').length, 1);
  await pass(15);
  t.equal(
    steps(),
    'main Running, short Accomplished, endless Running, often Running',
    'it does not wait long',
  );
  await pass(45);
  t.equal(
    steps(),
    'main DeadlineExceeded, short Accomplished, endless DeadlineExceeded, often DeadlineExceeded',
  );
  t.same([faults(), list('Schedule')], [[], []]);
});

t.test('workflow: whichever write the leader dies at, each step runs once', async (t) => {
  const templates = [group('Serial', ['kill', 'fail', 'kill']), kill, fault('fail', '20s')];
  for (let writes = 1, isDead = true; isDead; writes++) {
    const world = await startParents(t, runWorkflows);
    const created: Loose[] = [];
    let left = writes;
    isDead = false;
    for (const kind of ['workflows', 'podchaos']) {
      world.cluster.client.informer(`${kind}.chaos-mesh.org` as Loose).subscribe((event) => {
        if (kind === 'podchaos' && event.type === 'added') created.push(event.object);
        if (--left !== 0) return;
        isDead = true;
        void world.cluster.lead();
        world.killLeader();
      });
    }
    await world.create('Workflow', 'day', { entry: 'main', templates });
    for (let round = 0; round < 20 && !world.get('Workflow', 'day').status?.endTime; round++) {
      await world.pass(3);
      await world.lead();
      for (const one of world.list('PodChaos')) await world.report(one, FINISHED);
    }
    await world.lead();
    const phases = world.get('Workflow', 'day').status.steps.map(({ phase }: Loose) => phase);
    const outcome = [
      created.map(({ spec }) => spec.action),
      new Set(phases),
      world.list('PodChaos'),
    ];
    t.same(
      outcome,
      [['pod-kill', 'pod-failure', 'pod-kill'], new Set(['Accomplished']), []],
      `write ${writes}`,
    );
    t.ok((chaosDurationMs(created[1].spec.duration) ?? 0) <= 20_000);
  }
});

t.test(
  'workflow: a failed StatusCheck aborts it, unless the template says otherwise',
  async (t) => {
    for (const [abortWithStatusCheck, wanted, left] of [
      [undefined, 'main Aborted, check Failed, fail Aborted', 0],
      [false, 'main Running, check Failed, fail Running', 1],
    ] as const) {
      const templates = [
        group('Parallel', ['check', 'fail']),
        check('Continuous', { abortWithStatusCheck }),
        fault('fail', '1h'),
      ];
      const { list, faults, steps, report } = await start(t, templates);
      await report(list('StatusCheck')[0], conditions('Completed', 'FailureThresholdExceed'));
      t.same([steps(), faults().length, list('StatusCheck')], [wanted, left, []]);
    }
  },
);

t.test('workflow: a Synchronous StatusCheck must succeed before the next step', async (t) => {
  for (const [outcome, wanted] of [
    ['SuccessThresholdExceed', 'main Running, check Accomplished, kill Running'],
    ['DurationExceed', 'main Aborted, check Failed'],
  ] as const) {
    const { list, steps, report } = await start(t, [
      group('Serial', ['check', 'kill']),
      check('Synchronous'),
      kill,
    ]);
    await report(list('StatusCheck')[0], conditions('Completed', outcome));
    t.equal(steps(), wanted);
  }
});

t.test('workflow: what stops it starts no further step', async (t) => {
  type World = Awaited<ReturnType<typeof start>>;
  const optOut = {
    type: 'merge',
    body: { metadata: { annotations: { [INJECT_ANNOTATION]: null } } },
  } as const;
  const causes: Record<string, (world: World) => Promise<unknown>> = {
    'has the annotation': (w) => w.annotate(w.workflow(), { [ABORT_WORKFLOW_ANNOTATION]: 'true' }),
    'it was paused': (w) => w.annotate(w.workflow(), { [PAUSE_ANNOTATION]: 'true' }),
    'paused or stopped': (w) => w.annotate(w.faults()[0], { [PAUSE_ANNOTATION]: 'true' }),
    'was deleted': (w) => w.remove(w.faults()[0]),
    'does not allow chaos': (w) => w.cluster.client.patch('Namespace', { name: 'default' }, optOut),
  };
  for (const [message, cause] of Object.entries(causes)) {
    const world = await start(t, [group('Serial', ['fail', 'kill']), fault('fail', '20s'), kill]);
    await cause(world);
    await world.pass(30);
    t.match(world.condition('Aborted'), { status: 'True', message });
    t.same([world.condition('Accomplished').status, world.faults()], ['True', []]);
  }
});

t.test('workflow: a stopped run of its Schedule aborts it', async (t) => {
  const schedule = { schedule: '@every 2s', type: 'PodChaos', podChaos: POD_FAILURE };
  const { list, faults, condition, pass, report } = await start(t, [
    group('Serial', ['often', 'kill']),
    { name: 'often', templateType: 'Schedule', deadline: '20s', schedule },
    kill,
  ]);
  await report(list('Schedule')[0], { stopped: 'often-1' });
  await pass(30);
  t.match(condition('Aborted'), { status: 'True', reason: 'ExperimentStopped' });
  t.same(faults(), []);
});

t.test("workflow: the pod of a Task obeys the namespace's Pod Security level", async (t) => {
  const container = { name: 'main', image: 'test', securityContext: { privileged: true } };
  const { cluster, condition, pass } = await start(t, [
    group('Serial', ['wait', 'task']),
    wait,
    { name: 'task', templateType: 'Task', task: { container } },
  ]);
  const body = { metadata: { labels: { 'pod-security.kubernetes.io/enforce': 'baseline' } } };
  await cluster.client.patch('Namespace', { name: 'default' }, { type: 'merge', body });
  await pass(10);
  t.match(condition('Aborted'), { status: 'True', message: /violates PodSecurity/ });
  t.same(cluster.list('Pod'), []);
});

t.test('workflow: a Task takes the branches whose expressions hold', async (t) => {
  const conditionalBranches = [
    { target: 'kill', expression: 'exitCode == 0 && stdout == "go"' },
    { target: 'main', expression: 'exitCode != 0' },
    { target: 'wait' },
  ];
  const task = { container: { name: 'main', image: 'test' } };
  const templates = [{ name: 'main', templateType: 'Task', task, conditionalBranches }, kill, wait];
  async function* log() {
    yield Buffer.from('go\n');
  }
  const { cluster, steps, endTask } = await start(t, templates, () => ({
    logs: async () => log(),
  }));
  await endTask(3);
  t.equal(steps(), 'main Running, main Running, wait Running');
  await endTask(0);
  t.equal(steps(), 'main Running, main Running, wait Running, kill Running, wait Running');
  t.equal(cluster.list('Pod').length, 2, 'the pods stay for their logs');

  const blind = await start(t, templates, () => undefined);
  await blind.endTask(0);
  t.match(blind.condition('Aborted'), { status: 'True', message: /log of pod .* cannot be read/ });
});

t.test('workflow: one that multiplies is aborted', async (t) => {
  const templates = Array.from({ length: 30 }, (_, at) => ({
    ...group('Parallel', at < 29 ? [`t${at + 1}`, `t${at + 1}`] : []),
    name: `t${at}`,
  }));
  const workflow: Loose = { metadata: { name: 'day' }, spec: { entry: 't0', templates } };
  const { status } = decideWorkflow(workflow, new Map(), Date.parse('2030-01-01'));
  t.match(status, {
    steps: { length: STEPS_MAX },
    conditions: [Object, Object, { reason: 'TooManySteps' }],
  });
});

t.test('workflow: one that runs is neither accomplished nor aborted', async (t) => {
  const workflow: Loose = { metadata: { name: 'day' }, spec: { entry: 'wait', templates: [wait] } };
  const { conditions = [] } = decideWorkflow(workflow, new Map(), Date.parse('2030-01-01')).status;
  t.strictSame(
    conditions.flatMap(({ type, status }) => (status === 'True' ? type : [])),
    ['Scheduled'],
  );
});
