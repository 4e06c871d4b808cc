/**
 * Real nodes leave their cluster while their disk hangs. The removal closes the connection on which
 * its answer would arrive, and `cluster.json` cannot record the removal.
 */

import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import t, { type Test } from 'tap';
import { callControl } from '../../src/control/client.ts';
import { serveControl } from '../../src/control/server.ts';
import { dataPaths } from '../../src/data-directory/data-dir.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { memberOfNode } from '../../src/membership/members.ts';
import { workerRoutes } from '../../src/node/worker/worker-control.ts';
import { keyOf } from '../../src/workers/followed.ts';
import type { ApiNodeSettings } from '../rotation/api-node.ts';
import { until } from '../support/until.ts';
import { post, realNodes } from '../workers/real-nodes.ts';

/** As long as `skein uninstall` waits. */
const LEAVE_DEADLINE_MS = 40_000;

t.setTimeout(0);
const nodes = await realNodes(t, 2);
const [one, two, three] = [
  await nodes.settingsOf('one'),
  await nodes.settingsOf('two'),
  await nodes.settingsOf('three'),
];
const { core: staying } = await nodes.startReplica(one);
await until(() => staying.store.get(keyOf('Namespace', 'default')) !== undefined);
const loneLeave = await post(one, '/leave').catch((error: unknown) => error);
const { token } = await post<{ token: string }>(one, '/tokens');
await nodes.startReplica(two, token);
const { core: worker } = await nodes.startWorker(three, token);
await until(() => worker.uplink.home !== undefined);

/** Holds back each replacement of the file at `path` until `t` ends, and counts the attempts. */
function holdWrites(t: Test, path: string): { count: number } {
  const { rename } = fs;
  const released = Promise.withResolvers<void>();
  const held = { count: 0 };
  fs.rename = async (from, to) => {
    if (to === path) {
      held.count++;
      await released.promise;
    }
    return rename(from, to);
  };
  syncBuiltinESMExports();
  t.teardown(() => {
    released.resolve();
    fs.rename = rename;
    syncBuiltinESMExports();
  });
  return held;
}

async function checkLeave(t: Test, node: ApiNodeSettings): Promise<void> {
  const { cluster, socket } = dataPaths(node.dataDir);
  const held = holdWrites(t, cluster);
  const request = { method: 'POST', path: '/leave', deadlineMs: LEAVE_DEADLINE_MS } as const;
  t.strictSame(await callControl(socket, request), {});
  await until(() => held.count > 0);
  await until(() => memberOfNode(staying.store, node.nodeName) === undefined);
}

t.test('leaving: a node that nobody removes reports the failure', async (t) => {
  t.match(loneLeave, { message: 'no other member is connected' });
});

t.test('leaving: a worker whose disk hangs reports that it has left', async (t) => {
  const routes = workerRoutes({ core: worker } as never);
  const control = await serveControl(dataPaths(three.dataDir).socket, routes, silentLogger);
  t.teardown(() => control.close());
  await checkLeave(t, three);
});

t.test('leaving: a replica whose disk hangs reports that it has left', (t) => checkLeave(t, two));
