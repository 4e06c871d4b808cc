/** An untrusted worker's answer to a question for all nodes cannot spoil the answers of the others. */

import t from 'tap';
import { openRuntime } from '../../agents/node/pods/runtime/open-runtime.ts';
import { dataPaths } from '../../src/data-directory/data-dir.ts';
import { serveMembers } from '../../src/diagnostics/history/ask-members.ts';
import { NodeHistory } from '../../src/diagnostics/history/node-history.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { readAllNodes } from '../../src/membership/members.ts';
import type { JoinableMesh } from '../../src/mesh/mesh.ts';
import { ClusterImages } from '../../src/node/agents/cluster-images.ts';
import { serveUsage } from '../../src/node/serving/cluster-usage.ts';
import { withInbox } from '../support/inbox.ts';
import { pacedClock as clock } from '../support/paced-clock.ts';
import { put } from '../support/store-values.ts';
import { World } from './support.ts';

const CONFIG = { nodeName: 'a' };
const OPENED = await openRuntime({ name: 'docker', socketPath: '/nonexistent' });

/** `answered(value, ask)` runs `ask` while the worker answers `method` with `value`. */
async function setUp(method: string) {
  const world = new World();
  const worker = await world.admit('w');
  const answered = <T>(value: unknown, ask: () => Promise<T>) => {
    worker.serve(method, async () => value);
    return ask();
  };
  const parts = {
    ...withInbox(world.network.start('a') as JoinableMesh),
    store: world.store,
    clock,
    log,
  };
  return { ...parts, random: seededRandom(1), answered };
}

t.test(
  'answers: usage counts only if it is well-formed, and only for the own node and pods',
  async (t) => {
    const { answered, ...parts } = await setUp('node.usage');
    const operations = ['w', 'a'].map((nodeName) =>
      put(`/core/pods/n/${nodeName}`, { spec: { nodeName } }),
    );
    await parts.store.transact({ checks: [], operations });
    const usage = serveUsage({ ...parts, ...OPENED }, CONFIG);
    const figures = { cpuNanocores: 1.5, cpuTotalNanoseconds: 1e17, memoryBytes: 0 };
    const podOf = (pod: string) => ({
      namespace: 'n',
      pod,
      containers: [{ name: 'c', ...figures }],
    });
    const own = { ...figures, node: 'w', atMs: Date.now(), windowMs: 1000, pods: [podOf('w')] };
    t.strictSame(await answered({ ...own, node: 'a', pods: [podOf('w'), podOf('a')] }, usage), [
      own,
    ]);
    const faults = [
      { atMs: 1e16 },
      { windowMs: 'long' },
      { memoryBytes: Number.NaN },
      { cpuNanocores: 1e30 },
      { pods: [{ ...podOf('w'), containers: [null] }] },
    ];
    for (const fault of faults) t.strictSame(await answered({ ...own, ...fault }, usage), []);
  },
);

t.test(
  'answers: a history that is malformed, or of another node, is an error of that worker',
  async (t) => {
    const { answered, mesh, inbox, store } = await setUp('node.history');
    const members = serveMembers({ mesh, inbox, members: () => readAllNodes(store) }, {} as never);
    const question = { kind: 'Node', namespace: '', name: '', top: 'cpu', range: '1h' } as const;
    const ask = () => members.history('w', question);
    const [own] = new NodeHistory('w').answer(0, question);
    t.strictSame(await answered([own], ask), [own]);
    const forged = new NodeHistory('a').answer(0, question);
    for (const value of [
      null,
      [null],
      forged,
      [{ ...own, values: { cpu: 'x' } }],
      [{ ...own, values: { constructor: 'x' } }],
      [{ ...own, values: [] }],
      Array(7).fill(own),
    ]) {
      await t.rejects(answered(value, ask), { message: 'node w gave a malformed answer' });
    }
  },
);

t.test('answers: a malformed list of images is an error of that worker', async (t) => {
  const { answered, mesh, inbox, store, ...shared } = await setUp('images.list');
  const context = {
    ...OPENED,
    core: { mesh, inbox, store },
    config: CONFIG,
    paths: dataPaths('/nonexistent'),
    shared,
  };
  const images = new ClusterImages(context as never);
  const ask = () => images.list();
  const image = { id: 'sha256:12', tags: ['app:1'], digests: [], sizeBytes: 1 };
  t.strictSame(await answered([image], ask), [{ node: 'w', images: [image] }]);
  for (const value of [
    null,
    [null],
    [{ ...image, tags: 1 }],
    [{ ...image, tags: ['\u001b[2J'] }],
  ]) {
    t.match(await answered(value, ask), [{ node: 'w', error: /images.list is malformed/ }]);
  }
});
