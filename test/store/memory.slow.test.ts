/**
 * Memory and snapshots of many objects: a tenth of the hundred thousand pods that
 * `scripts/bench memory` measures on a real node. Memory is measured after garbage collection.
 */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import { createLocalClient } from '../../src/client/local-client.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import { allKinds } from '../../src/resources/registry.ts';
import { createReplicatedStore } from '../../src/store/replicated-store.ts';
import { StoreState } from '../../src/store/state.ts';
import { type Harness, setUp } from '../api/verbs/harness.ts';
import { applyAtOnce } from '../support/local-store.ts';
import { measureTurns } from '../support/longest-turn.ts';

const PODS = 10_000;
const MIB = 1024 ** 2;
/** A tenth of 700 MiB, without the process itself. */
const MEMORY_MIB_MAX = 60;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;
function usedMib(): number {
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / MIB;
}

const pod = (n: number) => ({
  metadata: {
    name: `web-${n}`,
    labels: { app: 'web', 'pod-template-hash': `${n % 100}` },
    annotations: { 'example.org/note': `${n} `.repeat(200).slice(0, 900) },
  },
  spec: {
    schedulerName: 'nobody',
    containers: [
      {
        name: 'main',
        image: 'registry.example.org/team/web:1.2.3',
        env: [{ name: 'INDEX', value: String(n) }],
        resources: { requests: { cpu: '10m', memory: '16Mi' } },
      },
    ],
  },
});

/**
 * An API over `state`, and informers of every kind with the listeners and indexes of the agents.
 */
async function node(state: StoreState): Promise<Harness> {
  const store = createReplicatedStore({ state, consensus: applyAtOnce(state) });
  const harness = await setUp({}, { store });
  const { verbs, clock } = harness;
  const components = { verbs, kinds: allKinds, store, clock, logger: silentLogger };
  const client = createLocalClient(
    { ...components, random: seededRandom(1) },
    { user: 'system:skein', groups: ['system:masters'] },
  );
  const pods = client.informer('Pod');
  pods.addIndex('node', (one: Pod) => [one.spec.nodeName ?? '']);
  pods.addIndex('owner', ({ metadata }) => (metadata.ownerReferences ?? []).map(({ uid }) => uid));
  pods.subscribe(() => {});
  return harness;
}

t.test('memory: ten thousand pods, held, listed and watched', async (t) => {
  const state = new StoreState();
  const harness = await node(state);
  await harness.create('pods', 'default', pod(PODS));
  const { verbs, context, target, store } = harness;
  const watch = await verbs.watch(context(), target('pods'), {
    resourceVersion: String(store.revision()),
  });
  let watched = 0;
  const reading = (async () => {
    for await (const batch of watch) watched += batch.length;
  })();
  const before = usedMib();
  for (let n = 0; n < PODS; n++) await harness.create('pods', 'default', pod(n));
  const listed = await verbs.list(context(), target('pods'));
  t.equal(listed.items.length, PODS + 1);
  while (watched < PODS) await new Promise<void>((resolve) => setImmediate(resolve));
  const grown = usedMib() - before;
  const text = state.usage().bytes / MIB;
  t.ok(text > 18, `${text.toFixed(0)} MiB of text`);
  t.ok(grown < MEMORY_MIB_MAX, `${grown.toFixed(0)} MiB of memory for it`);
  watch.close();
  await reading;

  collect();
  // tap's hooks for the collected promises run in the next turn, and are no work of the snapshot.
  await new Promise<void>((resolve) => setImmediate(resolve));
  const workload = { what: `a snapshot of ${PODS} pods`, operationsMax: PODS / 10, limitMs: 20 };
  await measureTurns(t, workload, () => readSnapshot(state));
});

/** Reads a chunk in each turn of the event loop, as a writer to a disk does. */
async function readSnapshot(state: StoreState): Promise<void> {
  const source = state.snapshot();
  for await (const chunk of source.chunks({ overwrite: true })) {
    if (chunk.length === 0) throw new Error('a chunk is never empty');
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
  source.release();
}
