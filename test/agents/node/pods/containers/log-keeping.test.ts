/** The pod agent offers each container's log before it removes the container. */

import t, { type Test } from 'tap';
import type { LoggedRun } from '../../../../../agents/node/common/container-logs.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { until } from '../../../../support/until.ts';
import { NODE } from '../support/cluster.ts';
import { shell } from '../support/streams.ts';
import { containersOf, sleeper, world } from '../support/world.ts';

const never = new AbortController().signal;

async function setUp(t: Test, keep = async () => {}) {
  const started = await world(t);
  const { node, runtime } = started;
  runtime.hasLogPaths = true;
  const offered: LoggedRun[] = [];
  node.agent.logs.keepWith({
    namespaceUidOf: ({ namespace }) => `uid of ${namespace}`,
    async keep(run) {
      if (await runtime.inspect(run.id, never)) offered.push(run);
      return keep();
    },
    async giveUpWhile() {},
  });
  const create = (main: typeof sleeper, restartPolicy: 'Always' | 'Never' = 'Always') =>
    node.client.create('Pod', {
      metadata: { namespace: 'default', name: 'p', labels: { app: 'shop' } },
      spec: {
        nodeName: NODE,
        restartPolicy,
        initContainers: [{ ...shell('exit 0'), name: 'init' }],
        containers: [main],
      },
    });
  async function remove() {
    await node.client.delete('Pod', { namespace: 'default', name: 'p' }, { gracePeriodSeconds: 0 });
    await until(async () => (await containersOf(started, 'p')).length === 0);
  }
  return { ...started, offered, create, remove };
}

t.test('log keeping: earlier restarts are offered, and at the deletion the rest', async (t) => {
  const { offered, create, remove } = await setUp(t);
  await create(shell('exit 3'));
  await until(() => offered.length > 0);
  t.match(offered[0], {
    pod: 'p',
    container: 'main',
    restartCount: 0,
    ended: { exitCode: 3 },
    namespaceUid: 'uid of default',
  });
  await remove();
  t.same(new Set(offered.map(({ container }) => container)), new Set(['init', 'main']));
});

t.test('log keeping: a finished pod that has no actor keeps its labels', async (t) => {
  const { node, offered, create, remove } = await setUp(t);
  await create(shell('exit 0'), 'Never');
  const listed = () =>
    node.agent.logs.list('default', ({ container }) => container === 'main', never);
  await until(async () => (await listed())[0]?.ended !== undefined);
  await until(async () => (await node.agent.observe()).size === 0);
  await remove();
  t.same(
    offered.map(({ metadata }) => metadata?.labels),
    [{ app: 'shop' }, { app: 'shop' }],
  );
});

t.test('log keeping: a keeper that hangs or fails keeps no container', async (t) => {
  const answers = [() => new Promise<void>(() => {}), () => Promise.reject(new Error('full'))];
  const { node, offered, create, remove } = await setUp(t, async () => answers.pop()?.());
  await create(sleeper);
  await until(async () => (await node.agent.logs.list('default', () => true, never)).length === 2);
  await remove();
  t.equal(offered.length, 2);
});

t.test('log keeping: a container that cannot be inspected is removed all the same', async (t) => {
  const { node, runtime, create, remove } = await setUp(t);
  await create(sleeper);
  const listed = () => node.agent.logs.list('default', () => true, never);
  await until(async () => (await listed()).length === 2);
  const damaged = (await listed()).find(({ container }) => container === 'init');
  const inspect = runtime.inspect.bind(runtime);
  // What Docker answers for a container whose layer a power cut has damaged.
  const failure = new SkeinError('runtime-failed', 'RWLayer is unexpectedly nil');
  runtime.inspect = (id, signal) =>
    id === damaged?.id ? Promise.reject(failure) : inspect(id, signal);
  await remove();
  t.same(await listed(), []);
});
