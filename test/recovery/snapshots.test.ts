/** Local snapshots: real files, a replica in memory, and virtual time. */

import { mkdir, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import t, { type Test } from 'tap';
import { asTerm } from '../../raft/types.ts';
import { dataPaths } from '../../src/data-directory/data-dir.ts';
import { DEFAULT_KINDS, encodeRecord, newRecord } from '../../src/encryption/record.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { createSnapshotsAgent } from '../../src/node/agents/snapshots-agent.ts';
import type { BackupComponents } from '../../src/recovery/backup.ts';
import { verifyBackup } from '../../src/recovery/backup-file.ts';
import { BACKUP_VERSION, encodeBackup } from '../../src/recovery/backup-format.ts';
import { restoreBackup } from '../../src/recovery/restore.ts';
import {
  outdatedSnapshots,
  purgeFormerReplica,
} from '../../src/recovery/snapshots/purge-snapshots.ts';
import { dueInMs, listSnapshots } from '../../src/recovery/snapshots/snapshot-files.ts';
import { takeSnapshot } from '../../src/recovery/snapshots/take-snapshot.ts';
import { intervalOfCron } from '../../src/settings/snapshot-settings.ts';
import { ENCRYPTION_RECORD_KEY } from '../../src/store/encryption.ts';
import { FakeNodes, node, TestCluster } from '../agents/cluster/support.ts';
import { agentDeps } from '../agents/node/common/agent-deps.ts';
import { conditionOf, untilOnDisk } from '../agents/node/common/housekeeping.ts';
import { configOf, restoredState, SECRET, source, textsOf } from '../support/backup-source.ts';
import { testdir } from '../support/testdir.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const HOUR_MS = 3_600_000;
const { signal } = new AbortController();

async function setUp(t: Test, clock = new VirtualClock()) {
  const paths = dataPaths(`${testdir(t, { data: {} })}/data`);
  const { state, cluster, clusterKey, apply } = source();
  const replica: BackupComponents = {
    state,
    cluster,
    clock,
    product: '1.2.3',
    keyring: { keys: cluster },
    store: { readBarrier: async () => {} },
    consensus: { status: () => ({ term: asTerm(5) }), levels: () => ({ level: 2 }) } as never,
  };
  const directory = paths.snapshots;
  const passphrasePath = paths.snapshotPassphrase;
  const options = { directory, passphrasePath, retention: 2, reserveBytes: 0 };
  return {
    paths,
    replica,
    options,
    directory,
    take: (more: Partial<BackupComponents> = {}, reserveBytes = 0) =>
      takeSnapshot({ ...replica, ...more }, { ...options, reserveBytes }, signal),
    rotate() {
      const value = encodeRecord(newRecord(clusterKey, DEFAULT_KINDS, 0));
      apply([{ op: 'put', key: ENCRYPTION_RECORD_KEY, value, revisionOffset: -1 }]);
    },
    numbers: async () => (await listSnapshots(directory, 'node1')).map(({ number }) => number),
  };
}

t.test('snapshots: one is restored where it lies, with keys that it does not show', async (t) => {
  const { take, paths } = await setUp(t);
  const path = await take();
  const passphrase = (await readFile(paths.snapshotPassphrase, 'utf8')).trim();
  for (const file of [path, paths.snapshotPassphrase])
    t.equal((await stat(file)).mode & 0o777, 0o600);
  const content = await readFile(path);
  for (const secret of [SECRET, 'old ca key', passphrase]) t.notOk(content.includes(secret));
  t.has(await restoreBackup(path, { config: configOf(paths.root), passphrase }), {
    keysKept: true,
  });
  t.match(textsOf(await restoredState(paths.root), '/core/secrets/')[0], SECRET);
});

t.test("snapshots: the oldest goes whatever the clock says, and nobody else's file", async (t) => {
  const { take, numbers, directory } = await setUp(t);
  const others = ['kept.backup', 'node1-b-000001-2020-01-01T000000Z.backup'];
  await mkdir(directory);
  for (const name of [...others, '.node1_unverified', '.node1_unverified.12.partial']) {
    await writeFile(`${directory}/${name}`, '');
  }
  for (const year of [2099, 2026, 1970]) await take({ clock: new VirtualClock(Date.UTC(year)) });
  t.same(await numbers(), [2, 3]);
  t.same(
    (await readdir(directory)).filter((name) => !name.startsWith('node1-0')),
    others,
  );
});

t.test('snapshots: a damaged one displaces no intact one', async (t) => {
  const { take, numbers } = await setUp(t);
  await take();
  await writeFile(await take(), Buffer.alloc(100));
  await take();
  t.strictSame(await numbers(), [1, 2, 3]);
  await take();
  t.strictSame(await numbers(), [3, 4]);
});

t.test('snapshots: without room the old ones stay; without a quorum one is taken', async (t) => {
  const { take, directory } = await setUp(t);
  await take();
  const readBarrier = () => Promise.reject(new SkeinError('no-leader', 'no quorum'));
  t.has((await verifyBackup(await take({ store: { readBarrier } }))).header, {
    linearizable: false,
  });
  const before = await readdir(directory);
  await t.rejects(take({}, Number.MAX_SAFE_INTEGER), { code: 'store-full' });
  t.same(await readdir(directory), before);
});

t.test(
  'snapshots: a change of key replaces them, also one that a restart interrupts',
  async (t) => {
    const cluster = await TestCluster.start();
    const { replica, options, directory, take, rotate, numbers } = await setUp(t, cluster.clock);
    const settings = { ...options, intervalMs: undefined };
    const agent = createSnapshotsAgent(agentDeps(t, cluster, 'n1'), replica, settings);
    t.teardown(() => agent.stop().then(() => cluster.stop()));
    const untilOnly = (number: number) =>
      untilOnDisk(
        cluster,
        `only snapshot ${number}`,
        async () => `${await numbers()}` === `${number}`,
      );
    const first = await take();
    t.same(await outdatedSnapshots(replica, directory), []);
    rotate();
    await t.rejects(take({}, Number.MAX_SAFE_INTEGER));
    t.same(
      await outdatedSnapshots(replica, directory),
      [first],
      'it stays until there is a new one',
    );
    await agent.start();
    await untilOnly(2);
    rotate();
    await untilOnly(3);
  },
);

t.test(
  'snapshots: a change of key deletes neither the newest nor one that cannot be read',
  async (t) => {
    const { take, rotate, numbers, replica, directory } = await setUp(t);
    await writeFile(await take(), 'damaged');
    // The time for its name is read once it is written.
    const clock = new VirtualClock();
    clock.nowMs = () => {
      rotate();
      return 0;
    };
    const newest = await take({ clock });
    t.same(await numbers(), [1, 2]);
    t.same(await outdatedSnapshots(replica, directory), [newest]);
  },
);

t.test('snapshots: one of a later release is not taken for outdated', async (t) => {
  const { replica, directory, take, rotate } = await setUp(t);
  const header = { format: 'skein-backup', version: BACKUP_VERSION + 1, revision: 0 };
  await writeFile(await take(), encodeBackup(header as never, undefined, Readable.from([])));
  rotate();
  t.strictSame(await outdatedSnapshots(replica, directory), []);
});

t.test("snapshots: a worker deletes the former replica's, and no other node's", async (t) => {
  const { paths, replica, options, take } = await setUp(t);
  const snapshotDir = `${paths.root}/shared`;
  await take();
  for (const node of ['renamed', 'other']) {
    const cluster = { ...replica.cluster, node };
    await takeSnapshot({ ...replica, cluster }, { ...options, directory: snapshotDir }, signal);
  }
  await purgeFormerReplica(paths, { snapshotDir, nodeName: 'renamed' }, silentLogger);
  const left = (await readdir(paths.root, { recursive: true })).sort().join(' ');
  t.match(left, /^shared shared\/other-\S+ snapshots$/);
});

t.test('snapshots: when the next is due', async (t) => {
  for (const [why, wallHours, atLeastHours, dueInHours] of [
    ['there is none', Infinity, 0.1, 0],
    ['the node has run since', 5, 5, 7],
    ['it has restarted', 5, 0.1, 7],
    ['it was off overnight', 16, 0.1, 0],
    ['the clock went back', -1000, 1, 0],
    ['each boot begins at the same time', 0, 0.1, 0],
    ['the clock is a little slow', 11.999, 12, 0],
  ] as const) {
    const age = { wallMs: wallHours * HOUR_MS, atLeastMs: atLeastHours * HOUR_MS };
    t.equal(dueInMs(age, 12 * HOUR_MS), dueInHours * HOUR_MS, why);
  }
  const schedules = ['0 */12 * * *', '30 2 * * *', '*/15 * * * *', '@every 2h', '0 1,5 * * *'];
  t.same(schedules.map(intervalOfCron), ['12h', '24h', '15m', '2h', undefined]);
});

t.test('snapshots: a failure is a condition until the next attempt succeeds', async (t) => {
  const cluster = await TestCluster.start();
  await new FakeNodes(cluster).register(node('n1'));
  const { replica, options, directory, numbers } = await setUp(t, cluster.clock);
  const settings = { ...options, intervalMs: 12 * HOUR_MS };
  const agent = createSnapshotsAgent(agentDeps(t, cluster, 'n1'), replica, settings);
  t.teardown(() => agent.stop().then(() => cluster.stop()));
  const condition = () => conditionOf(cluster, 'SnapshotFailed');
  const after = (hours: number, what: string, holds: () => unknown) => {
    cluster.clock.advance(hours * HOUR_MS);
    return untilOnDisk(cluster, what, holds);
  };
  await writeFile(directory, 'a file in the way');
  await agent.start();
  await after(0.1, 'the failure', () => condition()?.status === 'True');
  t.match(condition()?.message, /EEXIST.*; repair that/);
  await rm(directory);
  const repairedMs = cluster.clock.nowMs();
  await after(0.01, 'the second attempt', () => condition()?.status === 'False');
  t.ok(cluster.clock.nowMs() - repairedMs < HOUR_MS / 2, 'the first retry does not wait an hour');
  t.same(await numbers(), [1]);
  await after(12, 'the next snapshot', async () => (await numbers()).includes(2));
  await Promise.all([agent.current?.take(), agent.current?.take()]);
  t.same(await numbers(), [3, 4], 'requests take turns');
});

t.test('snapshots: the waits after failures grow, and begin long if one was saved', async (t) => {
  const attemptsIn = async (minutes: number, reserveBytes: number) => {
    const cluster = await TestCluster.start();
    await new FakeNodes(cluster).register(node('n1'));
    const { replica, options, directory } = await setUp(t, cluster.clock);
    // Reading it fails as on a bad disk, after the new snapshot has got its name.
    await mkdir(`${directory}/node1-000001-1970-01-01T000000Z.backup`, { recursive: true });
    let attempts = 0;
    const store = { readBarrier: async () => void attempts++ };
    const settings = { ...options, reserveBytes, intervalMs: 12 * HOUR_MS };
    const agent = createSnapshotsAgent(
      agentDeps(t, cluster, 'n1'),
      { ...replica, store },
      settings,
    );
    t.teardown(() => agent.stop().then(() => cluster.stop()));
    await agent.start();
    cluster.clock.advance(0.1 * HOUR_MS);
    await untilOnDisk(cluster, 'the failure', () => conditionOf(cluster, 'SnapshotFailed'));
    const endMs = cluster.clock.nowMs() + minutes * 60_000;
    await untilOnDisk(cluster, 'the end', () => {
      cluster.clock.advance(1000);
      return cluster.clock.nowMs() >= endMs;
    });
    return attempts;
  };
  const withoutRoom = await attemptsIn(30, Number.MAX_SAFE_INTEGER);
  t.ok(withoutRoom > 1 && withoutRoom <= 7, `${withoutRoom} attempts without room`);
  t.equal(await attemptsIn(30, 0), 1);
});
