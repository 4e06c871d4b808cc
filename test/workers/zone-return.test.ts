/** A worker moves to a replica of its zone. */

import t, { type Test } from 'tap';
import { seededRandom } from '../../src/lib/random.ts';
import { ZONE_LABEL } from '../../src/membership/members.ts';
import { keyOf } from '../../src/workers/followed.ts';
import { WORKER_STATUS } from '../../src/workers/protocol.ts';
import { returnToZone } from '../../src/workers/worker/zone-return.ts';
import { put } from '../support/store-values.ts';
import { recordOf, World } from './support.ts';

const MINUTE_MS = 60_000;

/** The worker begins at `far`; `near` is in its zone. */
async function setUp(t: Test, nearIsReady = 'True') {
  const world = new World(t);
  const setNode = (name: string, zone: string, status = 'True') => {
    const metadata = { name, labels: { [ZONE_LABEL]: zone } };
    const node = { metadata, status: { conditions: [{ type: 'Ready', status }] } };
    return world.store.transact({ checks: [], operations: [put(keyOf('Node', name), node)] });
  };
  const asked: string[] = [];
  for (const name of ['far', 'near']) {
    await world.startReplica(name);
    world.replicas.get(name)?.mesh.serve(WORKER_STATUS.method, async () => {
      asked.push(name);
      return { report: { quorum: !world.leaderless.has(name) } };
    });
  }
  await setNode('far', 'east');
  await setNode('near', 'west', nearIsReady);
  await setNode('w', 'west');
  const worker = await world.startWorker('w');
  const homes: unknown[] = [];
  worker.uplink.onHome(() => homes.push(worker.uplink.home));
  t.teardown(
    returnToZone({ ...worker, clock: world.clock, random: seededRandom(1) }, recordOf('w')),
  );
  await world.until(() => homes.length > 0);
  return { world, setNode, asked, homes };
}

t.test(
  'zones: a worker moves to a replica of its zone once that is Ready, and stays',
  async (t) => {
    const { world, setNode, asked, homes } = await setUp(t, 'Unknown');
    await world.pass(1.1 * MINUTE_MS);
    t.strictSame([homes, asked], [['far'], []]);
    await setNode('near', 'west');
    await world.pass(3.1 * MINUTE_MS);
    t.strictSame([homes, asked], [['far', 'near'], ['near']]);
  },
);

t.test(
  'zones: it keeps its session while that replica has no leader, and asks ever less often',
  async (t) => {
    const { world, asked, homes } = await setUp(t);
    world.leaderless.add('near');
    await world.pass(3.1 * MINUTE_MS);
    t.strictSame([homes, asked], [['far'], ['near', 'near']]);
    world.leaderless.clear();
    await world.pass(4 * MINUTE_MS);
    t.strictSame(homes, ['far', 'near']);
  },
);

t.test('zones: it returns after it had to move', async (t) => {
  const { world, homes } = await setUp(t);
  await world.pass(1.1 * MINUTE_MS);
  world.leaderless.add('near');
  await world.until(() => homes.length === 3);
  world.leaderless.clear();
  await world.pass(2.1 * MINUTE_MS);
  t.strictSame(homes, ['far', 'near', 'far', 'near']);
});
