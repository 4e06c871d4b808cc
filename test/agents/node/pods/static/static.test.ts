/** Static pods on the whole agent, with the in-memory runtime. */

import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { until } from '../../../../support/dockerd.ts';
import { isReady, NODE } from '../support/cluster.ts';
import { CutClient } from '../support/cut-client.ts';
import { logsOf, shell } from '../support/streams.ts';
import { containersOf, isGone, world } from '../support/world.ts';

t.jobs = 8;
// Timers of the clock do not keep the process alive, and here nothing else does.
const alive = setInterval(() => {}, 1_000);
t.teardown(() => clearInterval(alive));

async function manifests(t: Test) {
  const { node, runtime } = await world(t, { prepare: (root) => mkdir(join(root, 'manifests')) });
  const path = (file: string) => join(node.root, 'manifests', file);
  const write = (file: string, text: string) => writeFile(path(file), text);
  const running = async (pod: string): Promise<string[]> => {
    const found = await containersOf({ node, runtime }, pod);
    return found.filter(({ state }) => state === 'running').map(({ id }) => id);
  };
  return { node, runtime, write, remove: (file: string) => rm(path(file)), running };
}

const manifest = (name: string, word = 'hi', spec: object = {}) =>
  JSON.stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: { containers: [shell(`trap "exit 0" TERM; echo ${word}; sleep 10000`)], ...spec },
  });
const NAME = `web-${NODE}`;

t.test('static pods: a pod runs and is mirrored despite invalid manifests', async (t) => {
  const { node, write, running } = await manifests(t);
  await write('a.json', '{"kind": "Pod",');
  await write('web.json', manifest('web'));
  const mirror = await node.podUntil(NAME, 'is ready', isReady);
  t.match(mirror?.metadata.ownerReferences, [{ kind: 'Node', name: NODE, controller: true }]);
  t.match(mirror?.status, { phase: 'Running', podIP: /^10\.250/ });
  t.equal(await logsOf(node, NAME), 'hi\n', 'its logs are had through the mirror');
  t.match(
    await node.eventUntil(NODE, 'FailedValidation'),
    /^Can't process manifest file .*a\.json: /,
  );
  const before = await running(NAME);
  const deletedAt = performance.now();
  await node.client.delete('Pod', { namespace: 'default', name: NAME });
  const renewed = (pod: Pod | undefined) =>
    isReady(pod) && pod?.metadata.uid !== mirror?.metadata.uid;
  await node.podUntil(NAME, 'is mirrored again', renewed);
  t.ok(performance.now() - deletedAt >= 1_000, 'who waits for it to go can see that it went');
  t.same(await running(NAME), before, 'the pod itself went on');
});

t.test('static pods: a changed manifest replaces the pod, a removed one stops it', async (t) => {
  const { node, write, remove, running } = await manifests(t);
  await write('web.json', manifest('web', 'first'));
  const first = await node.podUntil(NAME, 'is ready', isReady);
  await write('web.json', manifest('web', 'second'));
  const replaced = (pod: Pod | undefined) =>
    isReady(pod) && pod?.metadata.uid !== first?.metadata.uid;
  await node.podUntil(NAME, 'is another', replaced);
  t.equal(await logsOf(node, NAME), 'second\n');
  t.equal((await running(NAME)).length, 2, 'one sandbox, one container');
  const before = await running(NAME);
  await write('web.json', 'half a file');
  await node.eventUntil(NODE, 'FailedValidation');
  t.same(await running(NAME), before, 'a spoilt manifest ends nothing');
  await remove('web.json');
  await node.podUntil(NAME, 'is gone', isGone);
  t.same(await running(NAME), []);
  await write('web.json', manifest('web', 'second'));
  await node.podUntil(NAME, 'is back', isReady);
});

t.test('static pods: run on a partitioned node', async (t) => {
  const { node, runtime, write, remove, running } = await manifests(t);
  await write('old.json', manifest('old'));
  await write('stays.json', manifest('stays'));
  await node.podUntil(`old-${NODE}`, 'is ready', isReady);
  const stays = await node.podUntil(`stays-${NODE}`, 'is ready', isReady);
  const kept = await running(`stays-${NODE}`);
  const cut = new CutClient(node.client);
  cut.cut();
  await node.restartAgent({ client: cut.client }, async () => {
    await remove('old.json');
    await write('web.json', manifest('web'));
  });
  await until('the new one runs', 10_000, async () => (await running(NAME)).length === 2);
  await until('the old one ended', 10_000, async () => (await running(`old-${NODE}`)).length === 0);
  t.same(await running(`stays-${NODE}`), kept, 'an unchanged pod is not restarted');
  t.equal(await node.pod(NAME), undefined);
  cut.join();
  await node.podUntil(NAME, 'is mirrored', isReady);
  await node.podUntil(`old-${NODE}`, 'is gone', isGone);
  const shown = await node.pod(`stays-${NODE}`);
  t.equal(shown?.metadata.uid, stays?.metadata.uid, 'its mirror stayed');
  runtime.crashAll();
  await node.podUntil(`stays-${NODE}`, 'was restarted', (pod) => {
    return isReady(pod) && pod?.status?.containerStatuses?.[0]?.restartCount === 1;
  });
});

t.test('static pods: a terminal pod does not run again after a reboot', async (t) => {
  const { node, runtime, write } = await manifests(t);
  const once = { restartPolicy: 'Never', containers: [shell('exit 0')] };
  await write('web.json', manifest('web', '', once));
  const succeeded = (pod: Pod | undefined) => pod?.status?.phase === 'Succeeded';
  await node.podUntil(NAME, 'has ended', succeeded);
  await node.restartAgent();
  await node.client.delete('Pod', { namespace: 'default', name: NAME });
  const mirror = await node.podUntil(NAME, 'has a new mirror pod', succeeded);
  t.equal(mirror?.status?.containerStatuses?.[0]?.restartCount, 0);
  const runs = await containersOf({ node, runtime }, NAME);
  t.equal(runs.map(({ state }) => state).join(), 'exited');
  await node.restartAgent({}, async () => {
    for (const { id } of runs) await runtime.remove(id, new AbortController().signal);
  });
  // A second pod proves that the manifests have been read.
  await write('next.json', manifest('next'));
  await node.podUntil(`next-${NODE}`, 'is ready', isReady);
  t.same(await containersOf({ node, runtime }, NAME), []);
  t.equal((await node.pod(NAME))?.status?.phase, 'Succeeded');
});
