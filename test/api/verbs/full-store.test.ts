/** What the API accepts from a store that is over its quota, as after an upgrade. */

import t from 'tap';
import type { RequestContext } from '../../../src/api/types.ts';
import { LostPods } from '../../../src/api/verbs/write-need.ts';
import { createReplicatedStore } from '../../../src/store/replicated-store.ts';
import { SpaceQuota } from '../../../src/store/space-quota.ts';
import { StoreState } from '../../../src/store/state.ts';
import { applyAtOnce } from '../../support/local-store.ts';
import { configMap, failing, type Loose, parse, setUp } from './harness.ts';

const FENCE = { name: 'controllers', term: 1 };
const CONTROLLER = { fence: FENCE };
const KUBELET = { user: { name: 'system:node:a', groups: ['system:nodes', 'system:masters'] } };
const FULL = { code: 507 };

const pod = (name: string, owner: string) => ({
  metadata: {
    name,
    ownerReferences: [
      { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: owner, uid: owner, controller: true },
    ],
  },
  spec: { nodeName: 'a', containers: [{ name: 'main', image: 'web' }] },
});

/** A store of three times its quota, whose reserve for small updates is used up. */
async function overQuota() {
  const state = new StoreState();
  let quota = new SpaceQuota(state);
  const gates = [{ refuse: (...args: Parameters<SpaceQuota['refuse']>) => quota.refuse(...args) }];
  const store = createReplicatedStore({ state, consensus: applyAtOnce(state), gates });
  const lostPods = new LostPods(store, () => quota.isNearlyFull());
  const api = await setUp({}, { store, lostPods });
  const { verbs, context, target, create } = api;
  await store.claimFence(FENCE.name, FENCE.term);
  await create('configmaps', 'default', configMap('large', { text: 'x'.repeat(300_000) }));
  await create('configmaps', 'default', { metadata: { name: 'held', finalizers: ['a.io/b'] } });
  await create('pods', 'default', pod('web-1', 'web'));
  await create('nodes', undefined, { metadata: { name: 'a' } });
  await create('coordination.k8s.io/leases', 'default', { metadata: { name: 'operator' } });
  quota = new SpaceQuota(state, { quotaBytes: 100_000 });
  const patch = async (where: Parameters<typeof target>, body: Loose, as = {}) =>
    parse(await verbs.patch(context(as), target(...where), { type: 'merge', body }));
  let keys = 0;
  const grow = async (as: Partial<RequestContext>) => {
    const growOnce = () =>
      patch(['configmaps', 'default', 'large'], { data: { [`k${keys++}`]: '' } }, as);
    const step = { data: { [`s${keys++}`]: 'x'.repeat(as.fence ? 19_000 : 4_000) } };
    await patch(['configmaps', 'default', 'large'], step, as);
    const status = await failing(
      (async () => {
        for (let n = 0; n < 200; n++) await growOnce();
      })(),
    );
    if (status.code !== 507) throw new Error(status.message);
  };
  await grow({});
  const createAs = (as: Partial<RequestContext>, resource: string, body: object) =>
    verbs.create(context(as), target(resource, 'default'), body);
  const remove = (resource: string, name: string, options = {}) =>
    verbs.delete(context(), target(resource, 'default', name), options);
  return { ...api, patch, grow, createAs, remove };
}

t.test('full store: deletions complete when every reserve is used up', async (t) => {
  const { grow, remove, patch, get } = await overQuota();
  await grow(CONTROLLER);
  await remove('configmaps', 'held', { propagationPolicy: 'Foreground' });
  await remove('pods', 'web-1');
  t.ok((await get('pods', 'default', 'web-1')).metadata.deletionTimestamp);
  await patch(['configmaps', 'default', 'held'], { metadata: { finalizers: null } });
  await remove('pods', 'web-1', { gracePeriodSeconds: 0 });
  t.match(await failing(get('configmaps', 'default', 'held')), { code: 404 });
  t.match(await failing(get('pods', 'default', 'web-1')), { code: 404 });
});

t.test('full store: nodes are still tainted when every reserve is used up', async (t) => {
  const { grow, patch } = await overQuota();
  await grow(CONTROLLER);
  const key = 'node.kubernetes.io/unreachable';
  const spec = { taints: ['NoSchedule', 'NoExecute'].map((effect) => ({ key, effect })) };
  t.match(await patch(['nodes', undefined, 'a'], { spec }, CONTROLLER), { spec });
});

t.test('full store: a lost pod is replaced, but no workload grows', async (t) => {
  const { createAs, remove, patch } = await overQuota();
  const createPod = (name: string, owner: string) => createAs(CONTROLLER, 'pods', pod(name, owner));
  t.match(await failing(createPod('web-2', 'web')), FULL, 'before a loss');
  await remove('pods', 'web-1');
  t.match(await failing(createPod('other-1', 'other')), FULL, 'for another owner');
  t.match(await createPod('web-2', 'web'), { code: 201 });
  t.match(await failing(createPod('web-3', 'web')), FULL, 'a second time');
  const failed = { status: { phase: 'Failed', reason: 'Evicted' } };
  await patch(['pods', 'default', 'web-2', 'status'], failed, KUBELET);
  t.match(await createPod('web-3', 'web'), { code: 201 }, 'after an eviction by the node');
});

t.test('full store: traffic and leases follow a pod that has moved', async (t) => {
  const { createAs, patch } = await overQuota();
  const slice = () => ({ metadata: { name: 'web' }, addressType: 'IPv4', endpoints: [] });
  t.match(await failing(createAs({}, 'discovery.k8s.io/endpointslices', slice())), FULL);
  t.match(await createAs(CONTROLLER, 'discovery.k8s.io/endpointslices', slice()), { code: 201 });
  t.match(await failing(createAs(CONTROLLER, 'configmaps', configMap('new', {}))), FULL);
  const spec = { holderIdentity: 'the-new-pod' };
  t.match(await patch(['coordination.k8s.io/leases', 'default', 'operator'], { spec }), { spec });
});

t.test('full store: a pod that is deleted without a grace period is replaced', async (t) => {
  const { createAs, remove } = await overQuota();
  await remove('pods', 'web-1', { gracePeriodSeconds: 0 });
  t.match(await createAs(CONTROLLER, 'pods', pod('web-2', 'web')), { code: 201 });
});

t.test("full store: a finalizer's holder may record its progress", async (t) => {
  const { grow, remove, patch } = await overQuota();
  const note = (text: string) =>
    patch(['configmaps', 'default', 'held'], { data: { progress: text } });
  t.match(await failing(note('x'.repeat(100))), FULL, 'before the deletion');
  await remove('configmaps', 'held');
  t.ok(await note('x'.repeat(100)));
  await grow(CONTROLLER);
  t.match(await failing(note('x'.repeat(1000))), FULL, 'but only within the reserve');
});
