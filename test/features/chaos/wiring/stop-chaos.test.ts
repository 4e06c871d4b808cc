import t, { type Test } from 'tap';
import { askPeer } from '../../../../src/actors/messages/message.ts';
import type { Client } from '../../../../src/client/types.ts';
import { describeStop } from '../../../../src/features/chaos/cli/chaos-stop.ts';
import { PAUSE_ANNOTATION } from '../../../../src/features/chaos/kinds/kinds.ts';
import { withEndedAsPaused } from '../../../../src/features/chaos/protocol/chaos-stop.ts';
import { END_FAULTS, serveStop } from '../../../../src/features/chaos/wiring/serve-stop.ts';
import { stopChaos } from '../../../../src/features/chaos/wiring/stop-chaos.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { silentLogger as log } from '../../../../src/lib/logger.ts';
import type { Mesh, RequestHandler } from '../../../../src/mesh/types.ts';
import { WORKER_CHAOS_STOP } from '../../../../src/workers/protocol.ts';
import { withInbox } from '../../../support/inbox.ts';
import { interceptClient } from '../../../support/intercept-client.ts';
import { ChaosCluster, WEB } from '../cluster/support.ts';

const FAILURE = { action: 'pod-failure', mode: 'all', selector: WEB };
const X = { kind: 'PodChaos', namespace: 'default', name: 'x' };
const fault = (node: string, ...failures: string[]) => ({ node, experiment: X, failures });

async function setUp(t: Test) {
  const chaos = await ChaosCluster.start(t);
  const { cluster } = chaos;
  await chaos.addPods('web', ['a']);
  await cluster.lead('chaos');
  await chaos.create('PodChaos', 'over', { ...FAILURE, duration: '100ms' });
  await chaos.reach('PodChaos', 'over', 'Finished');
  await chaos.create('PodChaos', 'x', FAILURE);
  await chaos.create('PodChaos', 'paused', FAILURE, { [PAUSE_ANNOTATION]: 'true' });
  await chaos.create('Schedule', 's', { schedule: '@yearly', type: 'PodChaos', podChaos: FAILURE });
  /** Each node gives its answers in turn, and then has no faults. */
  const meshOf = (answers: Record<string, unknown[]>) => ({
    async request(peer: string) {
      const answer = answers[peer]?.shift() ?? [];
      if (answer instanceof Error) throw answer;
      return answer;
    },
  });
  const stop = (answers: Record<string, unknown[]>, client: Client = cluster.client) =>
    stopChaos({
      client,
      log,
      clock: cluster.clock,
      nodes: () => Object.keys(answers).map((node) => ({ node, peer: node })),
      endFaultsOf: (peer) => askPeer(meshOf(answers), END_FAULTS, { peer }),
    });
  return { chaos, stop };
}

t.test('chaos stop: it pauses what runs, and names the nodes that it did not reach', async (t) => {
  const { chaos, stop } = await setUp(t);
  const down = new SkeinError('peer-unreachable', 'no route');
  const old = new SkeinError('remote-failed', 'no such method');
  const report = await stop({
    n1: [[fault('posing as another')]],
    back: [down, [fault('back', 'rule: busy\n')]],
    down: [down, down],
    hollow: [old, old],
    odd: [[], [{ node: 'odd' }]],
  });
  t.same(describeStop(report).split('\n'), [
    'ended PodChaos default/x on n1',
    'ended PodChaos default/x on back',
    '  not undone: rule: busy\\u000a',
    'paused Schedule default/s',
    'paused PodChaos default/x',
    'not reached: down (no route)',
    'not reached: odd (the answer to node.end-faults is malformed at 0.experiment)',
    'Faults on those nodes end within 30 s, or at once by this command on each of them.',
    'To resume one: kubectl annotate KIND NAME experiment.chaos-mesh.org/pause-',
  ]);
  await chaos.reach('PodChaos', 'x', 'Paused');
  t.same(chaos.hit(), []);
});

t.test('chaos stop: it lists an experiment that the controller has paused first', async (t) => {
  const { chaos, stop } = await setUp(t);
  // The command has ended the fault of its own node, and the controller has reacted to that.
  await chaos.create('PodChaos', 'own', FAILURE, { [PAUSE_ANNOTATION]: 'true' });
  const own = { ...fault('a'), experiment: { ...X, name: 'own' } };
  const deleted = { ...fault('a'), experiment: { ...X, name: 'deleted' } };
  const report = withEndedAsPaused({ ...(await stop({})), ended: [own, deleted] });
  t.same(
    report.paused.map(({ name }) => name),
    ['s', 'x', 'own'],
  );
  t.same(Object.keys(report).sort(), ['ended', 'paused', 'unreached']);
});

t.test('chaos stop: it does not offer to resume a NodeChaos', async (t) => {
  const paused = [{ kind: 'NodeChaos', name: 'x' }];
  t.same(describeStop({ ended: [], unreached: [], paused }).split('\n').slice(1), [
    'paused NodeChaos x',
    'A NodeChaos that has hit its nodes does not resume: to repeat it, create it again.',
  ]);
});

t.test(
  'chaos stop: it aborts GameDays, also paused ones, so that nobody waits for them',
  async (t) => {
    const { chaos, stop } = await setUp(t);
    const spec = {
      steadyState: [{ name: 'ready', ready: { kind: 'Pod', name: 'web-1' } }],
      faults: [{ name: 'fail', kind: 'PodChaos', spec: { ...FAILURE, duration: '1h' } }],
    };
    await chaos.create('GameDay', 'held', spec, { [PAUSE_ANNOTATION]: 'true' });
    await chaos.reach('GameDay', 'held', 'Paused');
    await chaos.create('GameDay', 'runs', spec);
    t.match(
      describeStop(await stop({})),
      'aborted GameDay default/held\naborted GameDay default/runs',
    );
    for (const name of ['held', 'runs']) {
      await chaos.reach('GameDay', name, 'Finished');
      const verdict = { outcome: 'Aborted', message: 'skein chaos stop' };
      t.match(chaos.status('GameDay', name), { verdict });
    }
    t.same((await stop({})).paused, []);
  },
);

for (const [failures, paused] of [
  [1, 2],
  [2, 0],
] as const) {
  t.test(
    `chaos stop: it ends faults without a quorum, which ${paused ? 'returns' : 'stays away'}`,
    async (t) => {
      const { chaos, stop } = await setUp(t);
      let left: number = failures;
      const noQuorum = () => Promise.reject(new Error('no quorum'));
      const client = interceptClient(chaos.cluster.client, (method) =>
        method === 'list' && left-- > 0 ? noQuorum : undefined,
      );
      const report = await stop({ n1: [[fault('n1')]] }, client);
      t.same([report.ended, report.paused.length], [[fault('n1')], paused]);
      t.equal(report.notPaused, paused ? undefined : 'no quorum');
    },
  );
}

t.test('chaos stop: of the workers, only a trusted one may stop the cluster', async (t) => {
  const { client, clock } = (await setUp(t)).chaos.cluster;
  const handlers = new Map<string, RequestHandler>();
  const mesh = { serve: handlers.set.bind(handlers) } as unknown as Mesh;
  const workerOf = (peer: string) => ({ trusted: peer === 'trusted' }) as never;
  serveStop({ ...withInbox(mesh), client, clock, log, nodes: () => [] }, { workerOf });
  const ask = async (peer: string) =>
    handlers.get(WORKER_CHAOS_STOP.method)?.(null, peer, AbortSignal.any([]));
  await t.rejects(ask('untrusted'), { code: 'not-admitted' });
  t.match(await ask('trusted'), { paused: [{ name: 's' }, { name: 'x' }] });
});
