/** The orders of backups and restores between real meshes, with the wiring of a node. */

import t, { type Test } from 'tap';
import type { NodeHost } from '../../../../src/extension/host.ts';
import type { BackupOrder } from '../../../../src/features/backups/protocol/backup-orders.ts';
import type {
  RestoreOrder,
  RestoreReport,
} from '../../../../src/features/backups/protocol/restore-orders.ts';
import { parseAccess } from '../../../../src/features/backups/restic/access.ts';
import { backupNodesOf } from '../../../../src/features/backups/wiring/backup-ports.ts';
import { restorersOf } from '../../../../src/features/backups/wiring/restorers.ts';
import { worker } from '../../../../src/features/backups/worker.ts';
import { memberKey } from '../../../../src/membership/members.ts';
import { witnessKey } from '../../../../src/membership/witness-records.ts';
import { workerKey } from '../../../../src/membership/worker-records.ts';
import type { Mesh } from '../../../../src/mesh/types.ts';
import { TestCluster } from '../../../agents/cluster/support.ts';
import { agentDeps } from '../../../agents/node/common/agent-deps.ts';
import { startCluster } from '../../../mesh/support.ts';
import { createLocalStore } from '../../../support/local-store.ts';
import { leaderOn, receiverOn } from '../../../support/orders.ts';
import { put } from '../../../support/store-values.ts';
import { testdir } from '../../../support/testdir.ts';
import { fakeExec } from '../node/backups/fake-exec.ts';

const SCOPE = { term: 1, signal: new AbortController().signal };
const OPTIONS = { deadlineMs: 10_000 };
const target = { namespace: 'default', pod: 'p', podUid: 'p', container: 'main' };
const preHook = (word: string, window = word): BackupOrder => ({
  kind: 'perform',
  id: word,
  task: {
    action: 'PreHook',
    window,
    pre: { target, command: [word], timeoutMs: 1000, mayFail: false },
  },
});
/** Its `authorityPem` is undefined, which must survive the way. No node here runs restic. */
const WITH_PASSWORD: BackupOrder = {
  kind: 'perform',
  id: 'state',
  task: {
    action: 'State',
    access: parseAccess('s3:https://127.0.0.1/bucket', {
      RESTIC_PASSWORD: 'a long enough password',
      AWS_ACCESS_KEY_ID: 'id',
      AWS_SECRET_ACCESS_KEY: 'key',
    }),
    run: { site: 's', schedule: 'nightly', run: 'nightly-1' },
    limitKiBps: 0,
  },
};
/** A worker answers it with a fault, which shows that its task has run. */
const CHOOSE_RUN: RestoreOrder = { id: 'choice', restore: 'shop', task: { kind: 'run' } };
const REFUSED = { state: 'working', fault: { reason: 'Refused', message: /w is a worker/ } };

/**
 * A leader, the worker `w`, and two nodes of release 0.4.0 that answer as they are told: the replica
 * `old` and `old-worker`. A replica and a worker share the name `twin`.
 */
async function startScene(t: Test) {
  const store = createLocalStore();
  const [a, w, old, oldWorker] = (await startCluster(t, 4)) as unknown as [Mesh, Mesh, Mesh, Mesh];
  const record = (node: string, peer: string) => ({ node, peer, addresses: [] });
  const operations = [
    put(memberKey(a.self), record('a', a.self)),
    put(memberKey(old.self), record('old', old.self)),
    put(memberKey('another peer'), record('twin', 'another peer')),
    put(workerKey('w'), record('w', w.self)),
    put(workerKey('old-worker'), record('old-worker', oldWorker.self)),
    put(workerKey('twin'), record('twin', oldWorker.self)),
    put(witnessKey('witness'), record('witness', oldWorker.self)),
  ];
  await store.transact({ checks: [], operations });

  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { actors, orders } = receiverOn(t, { mesh: w, store });
  const deps = agentDeps(t, cluster, 'w');
  const [root, commands] = [testdir(t), [] as string[]];
  const host = {
    core: { mesh: w, store },
    config: { nodeName: 'w' },
    paths: { root, volumes: root },
    shared: deps,
    stops: { add: (_name: string, stop: () => Promise<void>) => t.teardown(stop) },
    agentDeps: deps,
    orders,
    pods: { streams: fakeExec(commands) },
  } as unknown as NodeHost;
  for (const agent of worker.start?.(host).agents ?? []) await agent.start();

  const former = { bodies: [] as unknown[], answer: null as unknown };
  for (const mesh of [old, oldWorker]) {
    for (const method of ['backups.order', 'restores.order', 'restores.cancel']) {
      mesh.serve(method, async (body) => {
        former.bodies.push([method, body]);
        return former.answer;
      });
    }
  }
  const sender = leaderOn({ mesh: a, store }).orders;
  return {
    backups: backupNodesOf(host, sender),
    restorers: restorersOf(host, sender),
    fromOldLeader: (method: string, body: unknown) => old.request(w.self, method, body, OPTIONS),
    actorNames: () => actors.tree().children.map(({ path }) => path.split('/').pop()),
    commands,
    former,
  };
}

/** Repeats an order, as a leader does, until its report has a fault. */
async function untilFault(send: () => Promise<unknown>): Promise<RestoreReport> {
  for (let tries = 0; ; tries++) {
    const report = (await send()) as RestoreReport;
    if ('fault' in report || tries > 100) return report;
  }
}

t.test('backup orders: a hook runs for the leader, and not for a deposed one', async (t) => {
  const { backups, commands, actorNames } = await startScene(t);
  t.strictSame(await backups.send('w', preHook('freeze'), SCOPE), { kind: 'done' });
  await t.rejects(backups.send('w', preHook('late'), { ...SCOPE, term: 0 }), { code: 'fenced' });
  t.strictSame(commands, ['freeze']);
  t.strictSame(actorNames().sort(), ['backup-tasks', 'orders.deliver']);
});

t.test('restore orders: a task runs, and is forgotten when it is cancelled', async (t) => {
  const { restorers } = await startScene(t);
  const send = () => restorers.send('w', CHOOSE_RUN, SCOPE);
  t.match(await untilFault(send), REFUSED);
  await restorers.cancel('w', CHOOSE_RUN.id, SCOPE);
  t.strictSame(await send(), { state: 'working' });
});

t.test('backup and restore orders: a leader of release 0.4.0 is obeyed', async (t) => {
  const { fromOldLeader, commands } = await startScene(t);
  t.strictSame(await fromOldLeader('backups.order', { ...preHook('freeze'), term: 7 }), {
    kind: 'done',
  });
  t.strictSame(commands, ['freeze']);
  t.match(await fromOldLeader('backups.order', { ...WITH_PASSWORD, term: 7 }), {
    kind: 'failed',
    message: /a worker uses no repository/,
  });
  const send = () => fromOldLeader('restores.order', CHOOSE_RUN);
  t.match(await untilFault(send), REFUSED);
  t.equal(await fromOldLeader('restores.cancel', CHOOSE_RUN.id), null);
  t.strictSame(await send(), { state: 'working' });
  const volume = { kind: 'directory', name: 'pvc-1' };
  const fill = {
    kind: 'volume',
    restoreUid: 'u',
    volume,
    attempt: 1,
    root: undefined,
    source: 'old',
    mayRead: true,
  };
  t.strictSame(await fromOldLeader('restores.order', { id: 'fill', restore: 'shop', task: fill }), {
    state: 'working',
  });
});

t.test('backup and restore orders: a node of release 0.4.0 gets them as it expects', async (t) => {
  const { backups, restorers, former } = await startScene(t);
  await restorers.cancel('old', 'choice', SCOPE);
  former.answer = { kind: 'done', saved: { snapshot: 'abcd1234', bytes: 1 } };
  t.strictSame(await backups.send('old', WITH_PASSWORD, SCOPE), former.answer);
  former.answer = {
    state: 'done',
    status: { run: { name: 'nightly-1', index: 'i', time: 'then' } },
  };
  t.strictSame(await restorers.send('old', CHOOSE_RUN, SCOPE), former.answer);
  t.strictSame(former.bodies, [
    ['restores.cancel', 'choice'],
    ['backups.order', { ...WITH_PASSWORD, term: 1 }],
    ['restores.order', CHOOSE_RUN],
  ]);
});

t.test('backup and restore orders: a malformed one is refused', async (t) => {
  const { backups, restorers, fromOldLeader, commands } = await startScene(t);
  const malformedAt = (path: string) => ({
    code: 'message-invalid',
    message: `malformed at ${path}`,
  });
  const misnamed = preHook('freeze', 'Not a window');
  await t.rejects(backups.send('w', misnamed, SCOPE), malformedAt('task.window'));
  await t.rejects(fromOldLeader('backups.order', misnamed), malformedAt('task.window'));
  const incomplete = { ...CHOOSE_RUN, task: { kind: 'image' } } as RestoreOrder;
  await t.rejects(restorers.send('w', incomplete, SCOPE), malformedAt('task.image'));
  await t.rejects(fromOldLeader('restores.cancel', 7), { code: 'message-invalid' });
  t.strictSame(commands, []);
});

t.test("backup orders: the repository's password goes to no worker or witness", async (t) => {
  const { backups, former } = await startScene(t);
  for (const node of ['w', 'old-worker', 'twin'])
    await t.rejects(backups.send(node, WITH_PASSWORD, SCOPE), { code: 'not-admitted' }, node);
  await t.rejects(backups.send('witness', WITH_PASSWORD, SCOPE), { code: 'peer-unreachable' });
  t.strictSame(former.bodies, []);
});

t.test('backup and restore orders: a worker reports no more than its own part', async (t) => {
  const { backups, restorers, former } = await startScene(t);
  const hook = () => backups.send('old-worker', preHook('freeze'), SCOPE);
  former.answer = { kind: 'failed', message: 'it broke', isFinal: false };
  t.strictSame(await hook(), former.answer);
  for (const more of [{ saved: { snapshot: 'a', bytes: 1 } }, { kept: [] }]) {
    former.answer = { kind: 'done', ...more };
    await t.rejects(hook(), { code: 'message-invalid' }, Object.keys(more).join());
  }
  former.answer = { kind: 'done', constructor: 1 };
  t.strictSame(await hook(), { kind: 'done' }, 'a field that no node may report is dropped');
  former.answer = { state: 'working', fault: { reason: 'Fine', message: 'fine', status: 'True' } };
  await t.rejects(restorers.send('old-worker', CHOOSE_RUN, SCOPE), { code: 'message-invalid' });
});
