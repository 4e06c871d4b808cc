/** The status in the API converges on the node's record, even after writes by others. */

import t from 'tap';
import type { Pod, PodStatus } from '../../../../../agents/common/kinds.ts';
import type { Client } from '../../../../../src/client/types.ts';
import { findCondition } from '../../../../../src/resources/common/conditions.ts';
import { interceptClient } from '../../../../support/intercept-client.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { isReady } from '../support/cluster.ts';
import { shell } from '../support/streams.ts';
import {
  containerId,
  containersOf,
  isGone,
  remove,
  restarts,
  sleeper,
  type World,
  world,
} from '../support/world.ts';

t.jobs = 4;
// Timers of the clock do not keep the process alive, and here nothing else does.
const alive = setInterval(() => {}, 1_000);
t.teardown(() => clearInterval(alive));

const overwrite = ({ node }: World, name: string, status: Partial<PodStatus>) =>
  node.client.patch(
    'Pod',
    { namespace: 'default', name },
    { type: 'merge', body: { status } },
    { subresource: 'status' },
  );

t.test('pods: podIP is reported again after the sandbox is recreated', async (t) => {
  const w = await world(t);
  // Another sandbox on the host's network has the same address as the one before.
  await w.node.run('edge', { containers: [sleeper], hostNetwork: true });
  const before = await w.node.podUntil('edge', 'is ready', isReady);
  const main = containerId(before);
  const sandbox = (await containersOf(w, 'edge')).find(({ id }) => id !== main);
  w.runtime.crash(sandbox?.id ?? '');
  const back = (pod: Pod | undefined) => restarts(pod) === 1 && isReady(pod);
  const after = await w.node.podUntil(
    'edge',
    'is back',
    (pod) => back(pod) && !!pod?.status?.podIP,
  );
  t.equal(after?.status?.podIP, '192.0.2.1');
  t.same(after?.status?.podIPs, before?.status?.podIPs);
});

t.test('pods: overwritten kubelet-owned status fields are restored', async (t) => {
  const w = await world(t);
  await w.node.run('web', { containers: [sleeper] });
  const before = await w.node.podUntil('web', 'is ready', isReady);
  await overwrite(w, 'web', { podIP: '10.9.9.9', podIPs: [{ ip: '10.9.9.9' }], phase: 'Pending' });
  const right = (pod: Pod | undefined) => pod?.status?.podIP === before?.status?.podIP;
  const after = await w.node.podUntil('web', 'has its address', right);
  t.same(after?.status, before?.status);
});

t.test('pods: a pod marked Failed in the API is stopped and stays Failed', async (t) => {
  const w = await world(t);
  await w.node.run('orphan', { containers: [sleeper] });
  await w.node.podUntil('orphan', 'is ready', isReady);
  await overwrite(w, 'orphan', { phase: 'Failed', reason: 'NodeLost', message: 'gone' });
  const ended = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.[0]?.state?.terminated !== undefined;
  const after = await w.node.podUntil('orphan', 'has ended', ended);
  t.match(after?.status, { phase: 'Failed', reason: 'NodeLost', message: 'gone' });
  t.equal(w.node.network.attached.size, 0);
});

t.test(
  'pods: after a write that timed out and yet landed, later changes are written',
  async (t) => {
    const clock = new VirtualClock(Date.now());
    const { node, runtime } = await world(t, { clock });
    await node.restartAgent({ client: landingLate(node.client) });
    const advancing = (holds: (pod: Pod | undefined) => boolean) => (pod: Pod | undefined) => {
      clock.advance(200);
      return holds(pod);
    };
    await node.run('web', { containers: [sleeper] });
    const ready = await node.podUntil('web', 'is ready', advancing(isReady));
    // The retry finds that there is nothing left to write.
    const retriedMs = clock.nowMs() + 2_000;
    await node.podUntil(
      'web',
      'was retried',
      advancing(() => clock.nowMs() > retriedMs),
    );
    runtime.crash(containerId(ready));
    const back = (pod: Pod | undefined) => restarts(pod) === 1 && isReady(pod);
    t.ok(await node.podUntil('web', 'is back', advancing(back)));
  },
);

/** A client whose first patch that makes a pod ready rejects, and takes effect afterwards. */
function landingLate(inner: Client): Client {
  let isFirst = true;
  const patch = async (...args: Parameters<Client['patch']>) => {
    if (!isFirst || !JSON.stringify(args[2]).includes('"ready":true')) return inner.patch(...args);
    isFirst = false;
    setImmediate(() => void inner.patch(...args));
    throw new Error('the deadline has passed');
  };
  return interceptClient(inner, (method) => (method === 'patch' ? patch : undefined));
}

t.test('pods: a pod can end while its init containers run again in a new sandbox', async (t) => {
  const w = await world(t);
  const initContainers = [{ ...shell('true'), name: 'init' }];
  await w.node.run('job', { restartPolicy: 'OnFailure', initContainers, containers: [sleeper] });
  const main = containerId(await w.node.podUntil('job', 'is ready', isReady));
  const sandbox = (await containersOf(w, 'job')).find(
    ({ id, state }) => id !== main && state === 'running',
  );
  const create = w.runtime.createContainer.bind(w.runtime);
  w.runtime.createContainer = async (request, signal) => {
    if (request.sandboxId) throw new Error('no space left');
    return create(request, signal);
  };
  w.runtime.crash(main);
  w.runtime.crash(sandbox?.id ?? '');
  const isInitializing = (pod?: Pod) =>
    findCondition({ status: pod?.status }, 'Initialized')?.status === 'False';
  const { status } = (await w.node.podUntil('job', 'initializes again', isInitializing)) ?? {};
  // The API refuses this step back from `terminated` unless a node writes it.
  t.ok(status?.initContainerStatuses?.[0]?.state?.waiting);
  await remove(w.node, 'job');
  t.equal(await w.node.podUntil('job', 'is gone', isGone), undefined);
});
