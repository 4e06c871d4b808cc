import fc from 'fast-check';
import t, { type Test } from 'tap';
import { surplusPods } from '../../../../agents/cluster/pod-gc/finished-pods.ts';
import type { Pod } from '../../../../agents/common/kinds.ts';
import type { Client } from '../../../../src/client/types.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { interceptClient } from '../../../support/intercept-client.ts';
import { node, pod, TestCluster } from '../support.ts';

const ROUND_MS = 21_000;

function finished(name: string, second: number, reason?: string): Pod {
  const made = pod(name);
  const creationTimestamp = new Date(second * 1000).toISOString().replace('.000', '');
  const status = reason === undefined ? { phase: 'Succeeded' } : { phase: 'Failed', reason };
  return { ...made, metadata: { ...made.metadata, creationTimestamp }, status } as Pod;
}

const chosen = (pods: readonly Pod[], threshold: number) =>
  atOnce(surplusPods(pods, threshold)).map(({ metadata }) => metadata.name);

async function start(t: Test, terminatedPodThreshold: number) {
  const cluster = await TestCluster.start({ agents: { podGc: { terminatedPodThreshold } } });
  t.teardown(() => cluster.stop());
  await cluster.client.create('Node', node('n1'));
  const add = async (name: string, phase: string, finalizers: string[] = []) => {
    const wanted = pod(name, { nodeName: 'n1' });
    wanted.metadata.finalizers = finalizers;
    // The name of a finished phase elsewhere in a pod must not make the pod count as finished.
    wanted.metadata.labels = { result: 'Failed' };
    const made = await cluster.client.create('Pod', wanted);
    await cluster.client.updateStatus('Pod', { ...made, status: { phase } } as Pod);
  };
  const names = () => cluster.list('Pod').map(({ metadata }) => metadata.name);
  return { cluster, add, left: () => names().toSorted().join(' ') };
}

t.test('pod gc: evicted pods go first, then the oldest, then by name', async (t) => {
  const pods = [
    finished('newest', 9),
    finished('b', 2, 'Error'),
    finished('a', 2),
    finished('evicted-late', 8, 'Evicted'),
    finished('oldest', 1),
    finished('evicted-soon', 7, 'Evicted'),
  ];
  t.same(chosen(pods, 1), ['evicted-soon', 'evicted-late', 'oldest', 'a', 'b']);
  t.same(chosen(pods, 6), []);
  t.same(chosen(pods, 7), []);
});

t.test('pod gc: any list is put into the order of creation', async (t) => {
  const isSorted = (seconds: number[]) =>
    `${chosen(
      seconds.map((second) => finished(`${second}`, second)),
      0,
    )}` === `${seconds.toSorted((a, b) => a - b)}`;
  t.doesNotThrow(() => fc.assert(fc.property(fc.array(fc.nat(100), { size: 'large' }), isSorted)));
});

t.test('pod gc: only finished pods beyond the threshold are deleted', async (t) => {
  const { cluster, add, left } = await start(t, 2);
  await add('a', 'Running');
  await add('b', 'Pending');
  for (const name of ['c', 'd', 'e']) await add(name, name === 'c' ? 'Failed' : 'Succeeded');
  await cluster.lead('pod-gc');
  await cluster.pass(ROUND_MS);
  t.equal(left(), 'a b d e', 'a new leader finds the surplus');
  await add('f', 'Failed');
  await cluster.pass(ROUND_MS);
  t.equal(left(), 'a b e f', 'a pod that finishes later displaces the oldest');
});

t.test('pod gc: a threshold of 0 keeps all finished pods', async (t) => {
  const { cluster, add, left } = await start(t, 0);
  await add('a', 'Succeeded');
  await cluster.lead('pod-gc');
  await cluster.pass(ROUND_MS);
  t.equal(left(), 'a');
});

t.test('pod gc: no younger pod is deleted in place of one that a finalizer keeps', async (t) => {
  const { cluster, add, left } = await start(t, 1);
  await add('a', 'Succeeded', ['example.com/keep']);
  await add('b', 'Succeeded');
  await cluster.lead('pod-gc');
  await cluster.pass(2 * ROUND_MS);
  t.equal(left(), 'a b');
  t.ok(cluster.list('Pod').find(({ metadata }) => metadata.deletionTimestamp));
});

t.test('pod gc: a refused deletion delays no other, and is tried again', async (t) => {
  const { cluster, add, left } = await start(t, 1);
  for (let n = 10; n < 50; n++) await add(`p${n}`, 'Succeeded');
  let isRefused = true;
  cluster.clientOfAgents = interceptClient(cluster.client, (method, inner) => {
    if (method !== 'delete') return undefined;
    return (...args: Parameters<Client['delete']>) =>
      isRefused && args[1].name === 'p10'
        ? Promise.reject(new Error('a webhook refuses'))
        : inner.delete(...args);
  });
  await cluster.lead('pod-gc');
  await cluster.pass(ROUND_MS);
  t.equal(left(), 'p10 p49');
  isRefused = false;
  await cluster.pass(ROUND_MS);
  t.equal(left(), 'p49');
});
