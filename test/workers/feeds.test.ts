/** What a pod costs the feeds of a replica, counted in operations. */

import t from 'tap';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { keyOf } from '../../src/workers/followed.ts';
import { Feeds } from '../../src/workers/replica/feeds.ts';
import { countOperations } from '../support/operations.ts';
import { put } from '../support/store-values.ts';
import { World } from './support.ts';

function podOn(nodeName: string, name: string, phase = 'Running') {
  const volumes = [{ name: 'secret', secret: { secretName: name } }];
  const metadata = { name, namespace: 'default' };
  const fields = { metadata, spec: { nodeName, containers: [], volumes }, status: { phase } };
  return put(keyOf('Pod', name, 'default'), fields);
}

/** A pod comes to the first worker, and starts. */
async function addPod({ workers, pods }: { readonly workers: number; readonly pods: number }) {
  const world = new World();
  const { state: store, clock } = world;
  store.mirror(Array.from({ length: pods }, (_, at) => podOn('w0', `old${at}`)));
  const feeds = new Feeds({ store, clock, log, tokenKeyId: () => 'key' });
  const sent: string[] = [];
  const [first] = Array.from({ length: workers }, (_, at) =>
    feeds.open({
      node: `w${at}`,
      held: new Map(),
      onFailure: t.error,
      async send(frame) {
        if (frame.kind === 'changes') sent.push(...frame.changes.map(([key]) => `w${at} ${key}`));
      },
    }),
  );
  await world.pass(10);
  sent.length = 0;
  let operations = 0;
  for (const phase of ['Pending', 'Running']) {
    // Within one turn, or the work of the test runner would count too.
    const counter = countOperations();
    store.mirror([podOn('w0', 'new', phase)]);
    first?.flush();
    counter.stop();
    operations += counter.read();
    await world.pass(10);
  }
  feeds.close();
  return { sent, operations };
}

t.test('feeds: a pod costs the same, however many workers and neighbours it has', async (t) => {
  const alone = await addPod({ workers: 1, pods: 1 });
  const [pod, secret] = ['w0 /core/pods/default/new', 'w0 /core/secrets/default/new'];
  for (const size of [
    { workers: 1, pods: 200 },
    { workers: 500, pods: 1 },
  ]) {
    const { sent, operations } = await addPod(size);
    t.same(sent, [pod, secret, pod]);
    t.ok(
      operations < 1.2 * alone.operations,
      `${operations} operations, ${alone.operations} alone`,
    );
  }
});
