/** A fault stays with the pods that it has chosen, and within the number of its mode. */

import t, { type Test } from 'tap';
import {
  INJECT_ANNOTATION,
  PAUSE_ANNOTATION,
  type PodFaultKind,
} from '../../../../src/features/chaos/kinds/kinds.ts';
import { ChaosCluster, trueConditions, WEB } from './support.ts';

const PRIMARY = { mode: 'one', selector: { labelSelectors: { app: 'primary' } } };
const FAILURE = { action: 'pod-failure' };
const FAULTS: readonly [PodFaultKind, object][] = [
  ['PodChaos', FAILURE],
  ['PodChaos', { ...FAILURE, mode: 'fixed', value: '1' }],
  ['PodChaos', { ...FAILURE, mode: 'fixed-percent', value: '100' }],
  ['PodChaos', { ...FAILURE, mode: 'random-max-percent', value: '100' }],
  ['NetworkChaos', { action: 'partition' }],
  ['StressChaos', { stressors: { cpu: { workers: 1 } } }],
  ['DNSChaos', { action: 'error' }],
  ['HTTPChaos', { target: 'Request', port: 80, abort: true }],
  ['IOChaos', { action: 'fault', errno: 5, volumePath: '/data' }],
  ['TimeChaos', { timeOffset: '1h' }],
];

/** `db-0` is the primary, and `db-1` its standby. */
async function database(test: Test): Promise<ChaosCluster> {
  const chaos = await ChaosCluster.start(test);
  await chaos.addPods('primary', ['db-0']);
  await chaos.addPods('standby', ['db-1'], { nodeName: 'n2' });
  await chaos.cluster.lead('chaos');
  return chaos;
}

/** For a moment both pods have the label. */
async function failOver({ cluster }: ChaosCluster): Promise<void> {
  for (const [name, app] of Object.entries({ 'db-1': 'primary', 'db-0': 'standby' })) {
    const body = { metadata: { labels: { app } } };
    await cluster.client.patch('Pod', { namespace: 'default', name }, { type: 'merge', body });
    await cluster.pass(100);
  }
}

async function remove({ cluster }: ChaosCluster, name: string): Promise<void> {
  await cluster.client.delete('Pod', { namespace: 'default', name }, { gracePeriodSeconds: 0 });
  await cluster.pass(100);
}

async function start(chaos: ChaosCluster, kind: PodFaultKind, spec: object): Promise<void> {
  await chaos.create(kind, 'x', { ...PRIMARY, ...spec });
  await chaos.reach(kind, 'x', 'Injected');
}

const history = (chaos: ChaosCluster): string[] | undefined =>
  chaos
    .status('PodChaos', 'x')
    ?.experiment.containerRecords?.map((one) => `${one.id} ${one.phase} ${one.injectedCount}`);

t.test('fail-over: no kind and no mode with a number follows the label', async (t) => {
  const chaos = await database(t);
  for (const [at, [kind, spec]] of FAULTS.entries()) {
    await chaos.create(kind, `x${at}`, { ...PRIMARY, ...spec });
    await chaos.reach(kind, `x${at}`, 'Injected');
  }
  const before = chaos.hit();
  await failOver(chaos);
  t.strictSame(chaos.hit(), before);
  await remove(chaos, 'db-0');
  t.strictSame(chaos.hit(), [], 'the end of a pod that no longer matches is noticed');
  t.equal(chaos.ordered.length, FAULTS.length);
});

t.test('fail-over: the target of a NetworkChaos keeps its pod, and then has none', async (t) => {
  const chaos = await database(t);
  await chaos.addPods('web', ['web'], { nodeName: 'n3' });
  await start(chaos, 'NetworkChaos', { action: 'partition', selector: WEB, target: PRIMARY });
  const addresses = () =>
    chaos.injections().find(({ spec }) => spec.nodeName === 'n3')?.spec.addresses?.['.Target'];
  await failOver(chaos);
  t.strictSame(addresses(), ['10.244.1.1']);
  await remove(chaos, 'db-0');
  t.strictSame(addresses(), []);
});

t.test('fail-over: the choice outlasts a pause, an opt-out and a leader', async (t) => {
  const chaos = await database(t);
  const inject = (value: string | null) => {
    const body = { metadata: { annotations: { [INJECT_ANNOTATION]: value } } };
    return chaos.cluster.client.patch('Namespace', { name: 'default' }, { type: 'merge', body });
  };
  await start(chaos, 'PodChaos', FAILURE);
  await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: 'true' });
  await chaos.reach('PodChaos', 'x', 'Paused');
  await failOver(chaos);
  await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: null });
  await chaos.reach('PodChaos', 'x', 'Injected');
  await inject(null);
  await chaos.cluster.until('no Injections', () => chaos.injections().length === 0);
  await chaos.cluster.lead();
  await inject('enabled');
  await chaos.cluster.lead('chaos');
  await chaos.reach('PodChaos', 'x', 'Injected');
  t.strictSame(history(chaos), ['default/db-0 Injected 3']);
});

t.test('fail-over: a successor is spared, and the status names the pod that was hit', async (t) => {
  const chaos = await database(t);
  await start(chaos, 'PodChaos', { ...FAILURE, duration: '1s' });
  await remove(chaos, 'db-0');
  await chaos.addPods('primary', ['db-0']);
  t.match(chaos.status('PodChaos', 'x')?.message, /are gone.*chaos-replace-targets/);
  const status = await chaos.reach('PodChaos', 'x', 'Finished');
  t.equal(status.message, 'The fault has ended.');
  t.strictSame(trueConditions(status), ['AllRecovered', 'Finished']);
  t.strictSame(history(chaos), ['default/db-0 Not Injected 1']);
});

t.test('fail-over: fixed takes later pods until it has had its number', async (t) => {
  const chaos = await database(t);
  await start(chaos, 'PodChaos', { ...FAILURE, mode: 'fixed', value: '2' });
  await remove(chaos, 'db-0');
  await chaos.addPods('primary', ['a', 'b', 'c']);
  await chaos.cluster.pass(100);
  t.equal(chaos.hit().length, 1);
});

t.test('fail-over: all takes every pod, and the status names each once', async (t) => {
  const chaos = await database(t);
  await start(chaos, 'PodChaos', { ...FAILURE, mode: 'all' });
  await failOver(chaos);
  t.strictSame(chaos.hit(), ['default/db-0', 'default/db-1']);
  for (const name of ['db-0', 'db-1']) await remove(chaos, name);
  await chaos.addPods('primary', ['db-1']);
  await chaos.reach('PodChaos', 'x', 'Injected');
  t.strictSame(history(chaos), ['default/db-1 Injected 2', 'default/db-0 Not Injected 1']);
});
