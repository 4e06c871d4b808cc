import { cp } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { createBackupsAgent } from '../../../../../src/features/backups/node/backups/backups-agent.ts';
import type { BackupPorts } from '../../../../../src/features/backups/node/backups/ports.ts';
import {
  BACKUP_LEASE_MS,
  type Hook,
} from '../../../../../src/features/backups/protocol/backup-orders.ts';
import { TestCluster } from '../../../../agents/cluster/support.ts';
import { agentDeps } from '../../../../agents/node/common/agent-deps.ts';
import { testdir } from '../../../../support/testdir.ts';
import { fakeExec } from './fake-exec.ts';

const { signal } = new AbortController();
const target = { namespace: 'default', pod: 'p', podUid: 'p', container: 'main' };
const hook = (word: string): Hook => ({
  target,
  command: [word],
  timeoutMs: 30_000,
  mayFail: false,
});

async function startNode(t: Test, directory: string, isDown?: () => boolean) {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const commands: string[] = [];
  const ports = {
    directory,
    volumesDir: directory,
    streams: fakeExec(commands, isDown),
  } as BackupPorts;
  const { agent, obey } = createBackupsAgent(agentDeps(t, cluster, 'a'), ports);
  await agent.start();
  const order = (action: 'PreHook' | 'PostHook', window = 'w') => {
    const task = { action, window, pre: hook('freeze'), post: hook('thaw') };
    return obey({ kind: 'perform', id: action + window, task }, signal);
  };
  const thawed = async () => {
    while (!commands.includes('thaw') && t.passing())
      await pause(2).then(() => cluster.clock.advance(5000));
  };
  return { clock: cluster.clock, commands, obey, order, thawed };
}

t.test(
  'backup hooks: a window stays open while it is renewed, and each hook runs once',
  async (t) => {
    const { clock, commands, obey, order } = await startNode(t, testdir(t));
    await order('PreHook');
    await order('PreHook');
    for (let round = 0; round < 3; round++) {
      clock.advance(BACKUP_LEASE_MS - 1);
      await obey({ kind: 'renew', window: 'w' }, signal);
    }
    t.same(
      [await order('PostHook'), await order('PostHook')],
      [{ kind: 'done' }, { kind: 'done' }],
    );
    t.same(commands, ['freeze', 'thaw']);
  },
);

t.test('backup hooks: without a leader the node runs the post hook, and says so', async (t) => {
  const { commands, order, thawed } = await startNode(t, testdir(t));
  await order('PreHook');
  await thawed();
  t.equal((await order('PostHook')).kind, 'lapsed');
  t.same(commands, ['freeze', 'thaw']);
});

t.test('backup hooks: after a crash the post hook runs as soon as Docker does', async (t) => {
  const root = testdir(t);
  await (await startNode(t, `${root}/before`)).order('PreHook');
  await cp(`${root}/before`, `${root}/after`, { recursive: true });
  let attempts = 0;
  const { commands, order, thawed } = await startNode(t, `${root}/after`, () => ++attempts < 3);
  await thawed();
  t.equal((await order('PostHook')).kind, 'lapsed');
  t.same(commands, ['thaw']);
});

t.test("backup hooks: a pod's earlier window is closed before the next opens", async (t) => {
  const { commands, order } = await startNode(t, testdir(t));
  await order('PreHook', 'one');
  await order('PreHook', 'two');
  t.same(commands, ['freeze', 'thaw', 'freeze']);
});
