/** Whom an experiment hits: selectors, modes and seeds. */

import t from 'tap';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { STANDS_IN_FOR } from '../../../../agents/common/stand-ins.ts';
import {
  type Candidate,
  countWanted,
  rankCandidates,
  TARGETS_MAX,
} from '../../../../src/features/chaos/cluster/pods/rank-pods.ts';
import { REPLACE_ANNOTATION, SEED_ANNOTATION } from '../../../../src/features/chaos/kinds/kinds.ts';
import type { Mode, PodSelectorSpec } from '../../../../src/features/chaos/kinds/selector.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { pod } from '../../../agents/cluster/support.ts';
import { optIn } from './definitions/install.ts';
import { ChaosCluster, WEB } from './support.ts';

const FAILURE = { action: 'pod-failure', mode: 'all', selector: WEB };
const names = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);

t.test('choice: each selector of Chaos Mesh', async (t) => {
  const chaos = await ChaosCluster.start(t, { namespaces: ['default', 'shop'] });
  const { client } = chaos.cluster;
  await optIn(client, 'shop');
  await chaos.addPods('web', ['a', 'b']);
  await chaos.addPods('db', ['c'], { nodeName: 'n3', restartPolicy: 'Never' });
  const elsewhere = pod('s', { nodeName: 'n1' }, { app: 'web' });
  const metadata = { ...elsewhere.metadata, namespace: 'shop', annotations: { team: 'x' } };
  await client.create('Pod', { ...elsewhere, metadata });
  await chaos.cluster.pass(30);
  chaos.nodes.kill('n2');
  await chaos.addPods('slow', ['p'], { nodeName: 'n2' });
  await client.create('Pod', pod('unbound'));
  await chaos.cluster.lead('chaos');
  const both = ['default', 'shop'];
  const cases: [PodSelectorSpec, string][] = [
    [{}, 'a b c p'],
    [WEB, 'a b'],
    [{ ...WEB, namespaces: both }, 'a b s'],
    [{ expressionSelectors: [{ key: 'app', operator: 'NotIn', values: ['web'] }] }, 'c p'],
    [{ namespaces: both, annotationSelectors: { team: 'x' } }, 's'],
    [{ fieldSelectors: { 'metadata.name': 'b' } }, 'b'],
    [{ fieldSelectors: { 'spec.restartPolicy': 'Never' } }, 'c'],
    [{ nodes: ['n2'] }, 'b p'],
    [{ nodeSelectors: { 'kubernetes.io/hostname': 'n3' } }, 'c'],
    [{ nodes: ['n1'], nodeSelectors: { 'kubernetes.io/hostname': 'n3' } }, 'a c'],
    [{ podPhaseSelectors: ['Pending'] }, 'p'],
    [{ podPhaseSelectors: ['!Pending'] }, 'a b c'],
    [{ ...WEB, pods: { default: ['c', 'c', 'missing'], shop: ['s'] } }, 'c s'],
  ];
  for (const [selector, expected] of cases) {
    await chaos.create('PodChaos', 'x', { ...FAILURE, selector });
    t.notMatch((await chaos.reach('PodChaos', 'x', 'Injected')).message, /left out/);
    const hit = chaos.hit().map((id) => id.split('/')[1]);
    t.equal(hit.join(' '), expected, JSON.stringify(selector));
    await chaos.delete('PodChaos', 'x');
  }
});

t.test('choice: the number of pods of each mode', async (t) => {
  const wanted = (mode: Mode['mode'], value: string, count: number, seed = '') =>
    countWanted({ mode, value }, count, seed);
  t.same([wanted('one', '', 5), wanted('one', '', 0), wanted('all', '', 5)], [1, 0, 5]);
  t.same([wanted('fixed', '3', 5), wanted('fixed', '9', 5)], [3, 5]);
  t.same([wanted('fixed-percent', '50', 5), wanted('fixed-percent', '1', 5)], [3, 1]);
  const drawn = names('', 300).map((seed) => wanted('random-max-percent', '40', 10, seed));
  t.same([...new Set(drawn)].sort(), [1, 2, 3, 4]);
});

t.test('choice: over many seeds each pod is first about equally often', async (t) => {
  const all = names('p', 6).map((key, at) => ({ key, nodeName: `n${at % 2}`, tier: 1 }));
  const firsts = names('', 3000).map((seed) => atOnce(rankCandidates(all, seed))[0]?.key);
  const counts = [...Map.groupBy(firsts, (key) => key).values()].map(({ length }) => length);
  t.ok(counts.length === 6 && counts.every((count) => Math.abs(count - 500) < 80), `${counts}`);
});

t.test('choice: the best are found among more than are kept at once', async (t) => {
  const all: Candidate[] = names('p', 5000).map((key, at) => ({
    key,
    nodeName: at < 3000 ? 'large' : `n${at % 50}`,
    tier: at % 5 === 0 ? 0 : 1,
  }));
  const best = atOnce(rankCandidates(all, 'seed'));
  t.equal(best.filter(({ tier }) => tier === 0).length, TARGETS_MAX);
  t.same(atOnce(rankCandidates(all.toReversed(), 'seed')), best);
});

t.test('choice: a seed hits the same places after the pods got other names', async (t) => {
  const chaos = await ChaosCluster.start(t);
  await chaos.cluster.lead('chaos');
  const run = async (app: string, seed: string) => {
    const spec = { ...FAILURE, mode: 'fixed', value: '3', selector: { labelSelectors: { app } } };
    await chaos.create('PodChaos', 'x', spec, { [SEED_ANNOTATION]: seed });
    await chaos.reach('PodChaos', 'x', 'Injected');
    const positions = chaos.hit().map((id) => id.at(-1));
    await chaos.delete('PodChaos', 'x');
    return positions.join();
  };
  await chaos.addPods('old', names('old-', 9));
  await chaos.addPods('new', names('new-', 9));
  const first = await run('old', '7');
  t.equal(await run('new', '7'), first);
  t.not(await run('old', '8'), first);
});

t.test('choice: it outlasts new pods and leaders, and replaces a pod on request', async (t) => {
  const chaos = await ChaosCluster.start(t);
  await chaos.addPods('web', names('m', 4));
  await chaos.cluster.lead('chaos');
  await chaos.create(
    'PodChaos',
    'x',
    { ...FAILURE, mode: 'fixed', value: '2' },
    { [REPLACE_ANNOTATION]: 'true' },
  );
  await chaos.reach('PodChaos', 'x', 'Injected');
  const [first = '', second] = chaos.hit();
  await chaos.cluster.lead();
  await chaos.addPods('web', names('a', 20));
  await chaos.cluster.lead('chaos');
  await chaos.cluster.pass(100);
  t.same(chaos.hit(), [first, second]);
  await chaos.cluster.client.delete('Pod', { namespace: 'default', name: first.slice(8) });
  await chaos.cluster.pass(100);
  t.equal(chaos.hit().length, 2);
  t.same(
    [first, second].map((id) => chaos.hit().includes(id ?? '')),
    [false, true],
  );
});

t.test('choice: a pod that runs comes before those that do not', async (t) => {
  const chaos = await ChaosCluster.start(t);
  chaos.nodes.kill('n2');
  await chaos.addPods('web', names('pending', 20), { nodeName: 'n2' });
  await chaos.addPods('web', ['running']);
  await chaos.cluster.lead('chaos');
  await chaos.create('PodChaos', 'x', { ...FAILURE, mode: 'one' });
  await chaos.reach('PodChaos', 'x', 'Injected');
  t.same(chaos.hit(), ['default/running']);
});

t.test('choice: a stand-in is chosen in place of an original that does not serve', async (t) => {
  const chaos = await ChaosCluster.start(t);
  const { client } = chaos.cluster;
  await chaos.addPods('web', ['original'], { nodeName: 'n2' });
  chaos.nodes.kill('n2');
  const body = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
  await client.patch('Node', { name: 'n2' }, { type: 'merge', body }, { subresource: 'status' });
  await chaos.nodes.setReady(chaos.cluster.list('Pod')[0] as Pod, false);
  const standIn = pod('stand-in', { nodeName: 'n1' }, { app: 'web' });
  const metadata = { ...standIn.metadata, annotations: { [STANDS_IN_FOR]: 'original' } };
  await client.create('Pod', { ...standIn, metadata });
  await chaos.cluster.lead('disruption', 'chaos');
  await chaos.cluster.pass(30);
  for (const [kind, spec] of [
    ['PodChaos', FAILURE],
    ['NetworkChaos', { action: 'partition', mode: 'fixed', value: '2', selector: WEB }],
  ] as const) {
    await chaos.create(kind, 'x', spec);
    await chaos.reach(kind, 'x', 'Injected');
    t.same(chaos.hit(), ['default/stand-in'], kind);
    await chaos.delete(kind, 'x');
    await chaos.cluster.pass(2000);
  }

  await client.create('PodDisruptionBudget', {
    metadata: { namespace: 'default', name: 'web' },
    spec: { minAvailable: 1, selector: { matchLabels: { app: 'web' } } },
  });
  await chaos.cluster.pass(30);
  await chaos.create('PodChaos', 'x', { ...FAILURE, mode: 'one' });
  await chaos.cluster.pass(100);
  t.same(chaos.hit(), [], 'nor is the original chosen when a budget spares the stand-in');
  t.match(chaos.status('PodChaos', 'x')?.message, /PodDisruptionBudget default\/web needs 1/);
});

t.test('choice: containers are the named ones, or else the first', async (t) => {
  const chaos = await ChaosCluster.start(t);
  const containers = ['app', 'log'].map((name) => ({ name, image: 'test' }));
  await chaos.addPods('web', ['a'], { containers });
  await chaos.addPods('web', ['b']);
  await chaos.cluster.lead('chaos');
  const spec = { mode: 'all', selector: WEB, stressors: { cpu: { workers: 1 } } };
  await chaos.create('StressChaos', 'x', spec);
  await chaos.reach('StressChaos', 'x', 'Injected');
  t.same(chaos.hit(), ['default/a/app', 'default/b/main']);
  await chaos.delete('StressChaos', 'x');
  await chaos.create('StressChaos', 'x', { ...spec, containerNames: ['log'] });
  const { message } = await chaos.reach('StressChaos', 'x', 'Injected');
  t.same(chaos.hit(), ['default/a/log']);
  t.match(message, /default\/b is left out: it has none of the containers/);
});
