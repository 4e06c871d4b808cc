import t from 'tap';
import type { KindName } from '../../../../../src/client/types.ts';
import type { JournalEntry } from '../../../../../src/contracts/diagnostics.ts';
import type { GameDayPorts } from '../../../../../src/features/chaos/cluster/game-day/ports.ts';
import type { NodeChaosPorts } from '../../../../../src/features/chaos/cluster/nodes/ports.ts';
import type { GameDayStatus } from '../../../../../src/features/chaos/kinds/game-day.ts';
import { CHAOS_KINDS, PAUSE_ANNOTATION } from '../../../../../src/features/chaos/kinds/kinds.ts';
import { node } from '../../../../agents/cluster/support.ts';
import { type Probed, startProbed } from '../probed.ts';
import { NODES, WEB } from '../support.ts';

t.setTimeout(300_000);

const HOME = { name: 'home', http: { url: 'http://web/' } };
const failure = (name: string, spec: object = {}) => ({
  name,
  kind: 'PodChaos',
  spec: { action: 'pod-failure', mode: 'one', selector: WEB, duration: '4s', ...spec },
});
const BASE = { steadyState: [HOME], faults: [failure('one')], steadyFor: '2s', recovery: '6s' };

const start = (test: Parameters<typeof startProbed>[0], gameDay: GameDayPorts = {}) =>
  startProbed(test, { chaos: { gameDay } });
const statusOf = ({ chaos }: Probed, name = 'day') =>
  chaos.status('GameDay', name) as unknown as GameDayStatus | undefined;
const faults = ({ chaos }: Probed) =>
  chaos.injections().filter(({ spec }) => spec.faultKind !== 'Probe' && !spec.stop);
const isFaulty = (probed: Probed) => faults(probed).length > 0;
const phases = ({ steps }: GameDayStatus) => steps.map(({ phase }) => phase);
const leftovers = ({ chaos }: Probed) =>
  (['Injection', 'PodChaos', 'NodeChaos'] as const).flatMap((kind) =>
    chaos.cluster.list(CHAOS_KINDS[kind] as KindName),
  );

async function finished(probed: Probed, name = 'day'): Promise<GameDayStatus> {
  const { cluster } = probed.chaos;
  await cluster.until('the verdict', () => statusOf(probed, name)?.phase === 'Finished', 90_000);
  await cluster.pass(100);
  return statusOf(probed, name) as GameDayStatus;
}

async function play(probed: Probed, spec: object = {}, name = 'day'): Promise<GameDayStatus> {
  await probed.chaos.create('GameDay', name, { ...BASE, ...spec });
  return finished(probed, name);
}

async function playUntilFault(probed: Probed, spec: object = {}): Promise<void> {
  await probed.chaos.create('GameDay', 'day', { ...BASE, ...spec });
  await probed.chaos.cluster.until('the fault', () => isFaulty(probed));
}

t.test('game day: passes with its faults in order, and leaves nothing behind', async (t) => {
  const probed = await start(t);
  const kill = {
    name: 'kill',
    kind: 'PodChaos',
    spec: { action: 'pod-kill', mode: 'one', selector: WEB },
  };
  const status = await play(probed, { faults: [failure('one'), kill] });
  t.match(status.verdict, { outcome: 'Passed', reason: 'SteadyStateHeld' });
  t.match(status.steps, [
    {
      phase: 'Passed',
      action: 'pod-failure',
      targets: [/^default\/web-/],
      counters: { hits: 1 },
      recoveryMs: 0,
    },
    { phase: 'Passed', action: 'pod-kill' },
  ]);
  t.equal(probed.chaos.podNames().length, 2);
  t.match(status.series[0]?.points[3], { atMs: 3000, samples: 10, errors: 0, latencyMs: 5 });
  t.equal(status.timeline.filter(({ topic }) => topic === 'fault').length, 4);
  t.same(leftovers(probed), []);
});

t.test(
  'game day: errors fail the step, with the probe that broke first and the cause of then',
  async (t) => {
    const probed: Probed = await start(t, {
      explain: async (subject, mayRead) => ({
        subject,
        severity: 'ok',
        reason: isFaulty(probed) ? 'PodsStarting' : 'Serving',
        cause: `${['Pod', 'Secret', 'Node'].filter((kind) => mayRead({ ...subject, kind }))}`,
        evidence: [],
        remedies: [],
      }),
    });
    const { clock } = probed.chaos.cluster;
    let faultyAtMs = -Infinity;
    probed.application = (_node, probe) => {
      if (isFaulty(probed)) faultyAtMs = clock.monotonicMs();
      const isDown =
        probe === 'db'
          ? isFaulty(probed)
          : !isFaulty(probed) && clock.monotonicMs() < faultyAtMs + 3000;
      return isDown ? 'connection refused' : 5;
    };
    const db = { name: 'db', tcp: { address: 'web:80' } };
    const status = await play(probed, {
      steadyState: [HOME, db],
      faults: [failure('one'), failure('two')],
    });
    const why = {
      subject: { kind: 'Service', name: 'web' },
      reason: 'PodsStarting',
      cause: /^Pod$/,
    };
    t.match(status.verdict, {
      outcome: 'Failed',
      reason: 'ErrorsAboveLimit',
      step: 0,
      probe: 'db',
      why,
    });
    t.match(
      status.verdict?.message,
      /^Step 1, one: Probe db: 40 of \d+ samples failed .* connection refused\.$/,
    );
    t.same(phases(status), ['Failed', 'Skipped']);
    t.ok([2000, 3000].includes(status.steps[0]?.recoveryMs ?? 0));
  },
);

t.test('game day: limits and modes decide what a step may cost', async (t) => {
  const probed = await start(t);
  for (const [index, [during, limits, reason]] of (
    [
      ['down', { maxErrorPercent: 70 }, 'SteadyStateHeld'],
      ['down', { maxErrorPercent: 30 }, 'ErrorsAboveLimit'],
      ['down', { mode: 'Edge' }, 'SteadyStateHeld'],
      [300, { maxLatency: '200ms' }, 'LatencyAboveLimit'],
      [300, { maxLatency: '200ms', latencyPercentile: 30 }, 'SteadyStateHeld'],
      [1500, {}, 'ErrorsAboveLimit'],
      [1500, { maxErrorPercent: 90 }, 'SteadyStateHeld'],
      [1500, { maxErrorPercent: 90, maxLatency: '200ms' }, 'LatencyAboveLimit'],
    ] as const
  ).entries()) {
    probed.application = () => (isFaulty(probed) ? during : 5);
    const { verdict } = await play(
      probed,
      { steadyState: [{ ...HOME, ...limits }] },
      `day${index}`,
    );
    t.equal(verdict?.reason, reason, JSON.stringify([during, limits]));
  }
});

t.test('game day: goes on after a failure if asked to, but not without a recovery', async (t) => {
  const probed = await start(t);
  const seen = () => probed.chaos.ordered.filter(({ spec }) => spec.faultKind !== 'Probe').length;
  probed.application = () => ((isFaulty(probed) && seen() === 1) || seen() === 3 ? 'down' : 5);
  const status = await play(probed, {
    onFailure: 'Continue',
    faults: ['a', 'b', 'c', 'd'].map((name) => failure(name)),
  });
  t.same(phases(status), ['Failed', 'Passed', 'Failed', 'Skipped']);
  t.match(status.steps[2], {
    reason: 'NotRecovered',
    message: 'not back 6 s after',
    recoveryMs: undefined,
  });
  t.equal(status.verdict?.step, 0);
});

t.test('game day: no fault starts on an unsteady state, nor without samples', async (t) => {
  const probed = await start(t, { customMetrics: async () => [{ name: 'web-1', milli: 12_000 }] });
  for (const [probe, message] of [
    [{ ready: { kind: 'Deployment', name: 'shop' } }, 'Deployment shop does not exist'],
    [{ metric: { name: 'queue', pods: WEB, max: 10 } }, 'queue of web-1 is 12, above 10'],
    [
      { metric: { name: 'queue', pods: WEB, max: 20 }, mode: 'Edge' },
      'queue has no value for the pod web-2',
    ],
    [
      { exec: { ...WEB, container: 'db', command: ['true'] } },
      'app=web and a container db is ready',
    ],
  ] as const) {
    const name = Object.keys(probe).join('-');
    const { verdict } = await play(probed, { steadyState: [HOME, { name, ...probe }] }, name);
    t.match(verdict, { outcome: 'Inconclusive', reason: 'NotSteady', probe: name, message });
  }
  for (const name of NODES) probed.chaos.silent.add(name);
  const status = await play(probed);
  t.match(status.verdict, { outcome: 'Inconclusive', reason: 'SamplesMissing' });
  t.same(phases(status), ['Skipped']);
  t.same(
    probed.chaos.ordered.filter(({ spec }) => spec.faultKind !== 'Probe'),
    [],
  );
});

t.test('game day: the leader samples readiness and metrics, and pods run commands', async (t) => {
  const probed = await start(t, { customMetrics: async () => [{ name: '', milli: 500 }] });
  const steadyState = [
    { name: 'ready', ready: { kind: 'Pod', name: 'web-3' } },
    { name: 'metric', metric: { name: 'queue', min: '100m', max: 1 }, mode: 'Continuous' },
    { name: 'exec', exec: { ...WEB, command: ['true'] } },
  ];
  t.equal((await play(probed, { steadyState }, 'fine')).verdict?.outcome, 'Passed');
  t.match(probed.chaos.ordered[0]?.spec.targets, [{ id: 'default/web-1', container: 'main' }]);
  await playUntilFault(probed, { steadyState });
  const [pod] = probed.chaos.cluster
    .list('Pod')
    .filter(({ metadata }) => metadata.name === 'web-3');
  if (pod) await probed.chaos.nodes.setReady(pod, false);
  t.match((await finished(probed)).verdict, {
    reason: 'NotRecovered',
    message: 'Pod web-3 is not ready',
  });
});

const IN_PODS = { name: 'exec', exec: { ...WEB, command: ['true'] } };

t.test('game day: a probe in pods sees each of them break', async (t) => {
  const probed = await start(t);
  const steadyState = [{ name: 'db', tcp: { address: 'web:80', from: WEB } }];
  for (const broken of NODES) {
    probed.application = (name) => (name === broken && isFaulty(probed) ? 'down' : 5);
    t.equal((await play(probed, { steadyState }, broken)).verdict?.outcome, 'Failed', broken);
  }
});

t.test('game day: a pod may be unready during a fault, but must be sampled again', async (t) => {
  for (const [end, expected] of [
    ['back', /^The steady state held/],
    ['silent', /no samples of the pod default.web-3\.$/],
    ['unready', /no samples of the pod default.web-3 \(it is not ready\)/],
  ] as const) {
    const probed = await start(t);
    const { cluster, nodes, silent } = probed.chaos;
    const setReady = async (isReady: boolean) =>
      nodes.setReady(
        await cluster.client.get('Pod', { namespace: 'default', name: 'web-3' }),
        isReady,
      );
    await playUntilFault(probed, {
      steadyState: [{ ...IN_PODS, mode: 'Continuous' }],
      faults: [failure('one', { selector: { nodes: ['n1'] }, duration: '10s' })],
    });
    await setReady(false);
    await cluster.pass(11_000);
    if (end === 'silent') silent.add('n3');
    await setReady(end !== 'unready');
    t.match((await finished(probed)).verdict?.message, expected, end);
  }
});

t.test('game day: more pods than a namespace may probe are no steady state', async (t) => {
  const probed = await start(t);
  await probed.chaos.addPods(
    'web',
    Array.from({ length: 58 }, (_, at) => `more-${at}`),
  );
  const { verdict } = await play(probed, { steadyState: [IN_PODS] });
  t.match(verdict, { outcome: 'Inconclusive', message: /60 probers: narrow labelSelectors/ });
  t.equal(probed.chaos.ordered.length, 60);
});

t.test('game day: a fault without effect, without targets or refused proves nothing', async (t) => {
  const probed = await start(t);
  const { chaos } = probed;
  chaos.counters = { packetsShaped: 7 };
  const nobody = failure('nobody', {
    selector: { labelSelectors: { app: 'none' } },
    duration: '1h',
  });
  const status = await play(probed, { onFailure: 'Continue', faults: [failure('idle'), nobody] });
  t.match(status.verdict, { outcome: 'Inconclusive', reason: 'NoEffect' });
  t.match(status.steps[1], { phase: 'Inconclusive', reason: 'FaultBlocked' });
  await chaos.create('GameDay', 'late', BASE);
  const body = { metadata: { annotations: { 'chaos-mesh.org/inject': null } } };
  await chaos.cluster.client.patch('Namespace', { name: 'default' }, { type: 'merge', body });
  t.match((await finished(probed, 'late')).verdict, {
    reason: 'FaultBlocked',
    message: 'does not allow chaos',
  });
  t.same(leftovers(probed), []);
});

t.test('game day: a time without samples is no pass', async (t) => {
  const probed = await start(t);
  const { chaos } = probed;
  await playUntilFault(probed, { faults: [failure('long', { duration: '25s' })] });
  await chaos.cluster.pass(100);
  for (const name of NODES) chaos.silent.add(name);
  await chaos.cluster.pass(20_000);
  chaos.silent.clear();
  await chaos.answer();
  t.match((await finished(probed)).verdict, {
    outcome: 'Inconclusive',
    message: /no samples for \d+ s/,
  });
});

t.test(
  "game day: the errors of a prober whose node is lost are not the application's",
  async (t) => {
    const probed = await start(t);
    const { chaos } = probed;
    await playUntilFault(probed, {
      faults: [failure('one', { selector: { nodes: ['n3'] }, duration: '8s' })],
    });
    probed.application = (name) => (name === 'n1' ? 'no route to host' : 5);
    chaos.silent.add('n1');
    await chaos.cluster.pass(3_000);
    const lost = node('n1');
    const conditions = [{ type: 'Ready', status: 'Unknown' }];
    await chaos.cluster.client.updateStatus('Node', {
      ...lost,
      status: { ...lost.status, conditions },
    });
    await chaos.cluster.pass(1_000);
    chaos.silent.clear();
    t.same(probed.probers(), ['n2', 'n3']);
    t.equal((await finished(probed)).verdict?.outcome, 'Passed');
  },
);

t.test(
  'game day: leaders may die all the time; each fault runs once and each sample counts once',
  async (t) => {
    const probed = await start(t);
    probed.application = () => (isFaulty(probed) ? 'down' : 5);
    const spec = { ...BASE, onFailure: 'Continue', faults: [failure('one'), failure('two')] };
    await probed.chaos.create('GameDay', 'day', spec);
    for (let round = 0; statusOf(probed)?.phase !== 'Finished' && round < 400; round++) {
      await probed.chaos.cluster.pass(5 * (1 + (round % 4)));
      await probed.replaceLeader(150);
    }
    const status = await finished(probed);
    t.same(phases(status), ['Failed', 'Failed']);
    t.equal(probed.chaos.ordered.filter(({ spec }) => spec.faultKind !== 'Probe').length, 2);
    const points = status.series[0]?.points.slice(2) ?? [];
    t.same(new Set(points.map(({ samples }) => samples)), new Set([10]));
    t.equal(points.length, status.countedUntilMs / 1000 - 2);
    t.same(leftovers(probed), []);
  },
);

const NODE_PORTS: NodeChaosPorts = {
  observeVoters: async () => ({ leader: 'n3', groups: [NODES], down: [] }),
  members: () => [],
  apiServers: () => [],
  authorityPem: () => '',
};
const startWithNodes = (test: Parameters<typeof startProbed>[0]) =>
  startProbed(test, {
    namespaces: ['default', 'kube-system'],
    chaos: { nodes: async () => NODE_PORTS },
    tokens: {
      issue: async () => ({
        token: '',
        expirationTimestamp: '2030-01-01T00:00:00Z',
        audiences: [],
      }),
    },
  });
const cutOff = (duration: string) => ({
  faults: [
    {
      name: 'cut',
      kind: 'NodeChaos',
      spec: { action: 'partition', target: { nodes: ['n1'] }, duration },
    },
  ],
});

t.test(
  'game day: a node that a NodeChaos cuts off stops probing, even while it is ready',
  async (t) => {
    const probed = await startWithNodes(t);
    probed.application = (name) => (name === 'n1' && isFaulty(probed) ? 'no route to host' : 5);
    const status = await play(probed, cutOff('4s'));
    t.match(status.steps, [{ phase: 'Passed', targets: ['n1'] }]);
    t.same(leftovers(probed), []);
  },
);

t.test(
  'game day: a new leader deletes the NodeChaos of one that is gone and had no probers',
  async (t) => {
    const probed = await startWithNodes(t);
    const steadyState = [{ name: 'ready', ready: { kind: 'Pod', name: 'web-3' } }];
    await playUntilFault(probed, { ...cutOff('1h'), steadyState });
    const replaced = probed.replaceLeader(1_000);
    await probed.chaos.delete('GameDay', 'day');
    await replaced;
    await probed.chaos.cluster.pass(500);
    t.same(leftovers(probed), []);
  },
);

const LONG = { faults: [failure('long', { duration: '1h' }), failure('next')] };
const experimentOf = (probed: Probed) => statusOf(probed)?.steps[0]?.experiment ?? '';

for (const [how, act, message] of [
  ['an abort', (p) => p.chaos.annotate('GameDay', 'day', { 'skein.io/abort': 'lunch' }), 'lunch'],
  [
    'the pause of its fault',
    (p) => p.chaos.annotate('PodChaos', experimentOf(p), { [PAUSE_ANNOTATION]: 'true' }),
    'was stopped',
  ],
  [
    'a failed StatusCheck',
    (p) =>
      p.chaos.create('StatusCheck', 'guard', {
        failureThreshold: 1,
        http: { url: 'http://gone/', criteria: { statusCode: '200' } },
      }),
    'StatusCheck default/guard failed',
  ],
] satisfies [string, (probed: Probed) => Promise<void>, string][]) {
  t.test(`game day: ${how} ends it and its fault`, async (t) => {
    const probed = await start(t);
    await playUntilFault(probed, LONG);
    await act(probed);
    const status = await finished(probed);
    t.match(status.verdict, { outcome: 'Aborted', message });
    t.same([phases(status), leftovers(probed)], [['Aborted', 'Skipped'], []]);
  });
}

t.test('game day: a pause ends the fault, and the step is run again afterwards', async (t) => {
  const probed = await start(t);
  const { chaos } = probed;
  await playUntilFault(probed);
  await chaos.annotate('GameDay', 'day', { [PAUSE_ANNOTATION]: 'true' });
  await chaos.cluster.pass(200);
  t.same([statusOf(probed)?.phase, leftovers(probed)], ['Paused', []]);
  chaos.cluster.clock.advance(600_000);
  probed.application = () => 'still recovering';
  await chaos.annotate('GameDay', 'day', { [PAUSE_ANNOTATION]: null });
  await chaos.cluster.pass(4_000);
  probed.application = () => 5;
  t.equal((await finished(probed)).verdict?.outcome, 'Passed');
  t.equal(chaos.ordered.filter(({ spec }) => spec.faultKind !== 'Probe').length, 2);
});

t.test('game day: a pause does not forget that its step is beyond a limit', async (t) => {
  const probed = await start(t);
  const { chaos } = probed;
  probed.application = () => (isFaulty(probed) ? 'down' : 5);
  await playUntilFault(probed, { faults: [failure('one', { duration: '8s' })] });
  await chaos.cluster.until('errors', () => !!statusOf(probed)?.steps[0]?.probes?.[0]?.errors);
  await chaos.annotate('GameDay', 'day', { [PAUSE_ANNOTATION]: 'true' });
  await chaos.cluster.pass(200);
  probed.application = () => 5;
  await chaos.annotate('GameDay', 'day', { [PAUSE_ANNOTATION]: null });
  const verdict = { outcome: 'Failed', reason: 'ErrorsAboveLimit', message: 'paused', step: 0 };
  t.match((await finished(probed)).verdict, verdict);
  t.same(leftovers(probed), []);
});

t.test('game day: its deletion ends its fault, also if no leader saw it', async (t) => {
  const probed = await start(t);
  await playUntilFault(probed, LONG);
  const replaced = probed.replaceLeader(1_000);
  await probed.chaos.delete('GameDay', 'day');
  await replaced;
  await probed.chaos.cluster.pass(500);
  t.same(leftovers(probed), []);
});

t.test('game day: the same seed gives the same faults and targets', async (t) => {
  const probed = await start(t);
  const pool = ['a', 'b', 'c'].map((name) => failure(name, { duration: '1s' }));
  const run = async (name: string, seed?: number) => {
    const status = await play(
      probed,
      { faults: pool, draw: 4, steadyFor: '1s', ...(seed && { seed }) },
      name,
    );
    return { seed: status.seed, steps: status.steps.map((step) => `${step.name} ${step.targets}`) };
  };
  const first = await run('first');
  t.same(await run('again', first.seed), first);
  t.notSame((await run('other', 7)).steps, first.steps);
});

t.test(
  'game day: the timeline tells of its namespace, and of nodes only what its pods show',
  async (t) => {
    const entries: JournalEntry[] = [];
    const probed = await start(t, {
      journal: { read: ({ topic }) => entries.filter((one) => one.topic === topic) },
    });
    const { clock, client } = probed.chaos.cluster;
    const record = (topic: JournalEntry['topic'], kind: string, key: string, text: string) => {
      const [name = '', namespace] = key.split('/').reverse();
      const subject = { apiVersion: 'v1', kind, name, ...(namespace && { namespace }) };
      entries.push({ id: text, time: new Date(clock.nowMs()).toISOString(), topic, subject, text });
    };
    record('eviction', 'Pod', 'default/web-0', 'before the start');
    await probed.chaos.cluster.pass(100);
    await playUntilFault(probed);
    record('eviction', 'Pod', 'default/web-1', 'web-1 was evicted');
    record('eviction', 'Pod', 'other/db', 'db was evicted');
    record('election', 'Node', 'n1', 'n1 became leader');
    record('node', 'Node', 'n2', 'n2 was lost: its address is silent');
    const terminated = { exitCode: 137, finishedAt: new Date(clock.nowMs() + 1000).toISOString() };
    const container = {
      name: 'main',
      image: 'test',
      imageID: '',
      ready: true,
      restartCount: 1,
      lastState: { terminated },
    };
    const patch = { type: 'merge', body: { status: { containerStatuses: [container] } } } as const;
    await client.patch('Pod', { namespace: 'default', name: 'web-2' }, patch, {
      subresource: 'status',
    });
    const { timeline } = await finished(probed);
    t.same(
      timeline.filter(({ topic }) => topic !== 'fault').map(({ text }) => text),
      ['web-1 was evicted', 'n2 was lost', 'web-2: container main ended with exit code 137'],
    );
  },
);
