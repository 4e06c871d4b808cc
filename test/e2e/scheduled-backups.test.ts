/** A backup with hooks, a snapshot and a worker's volume, whose leader dies between the hooks. */

import t, { type Test } from 'tap';
import { DEFAULT_DATA_DIR } from '../../src/control/client.ts';
import type { BackupRun } from '../../src/features/backups/kinds/backup-run.ts';
import { isFinished } from '../../src/features/backups/kinds/run-steps.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { runCases } from './replicated-volumes/cases.ts';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import { Workload } from './replicated-volumes/workload.ts';
import { waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const REPLICAS = ['node1', 'node2', 'node3'];
const WORKER = 'node4';
const PASSWORD = 'a long enough password';
const RUN_DEADLINE_MS = 300_000;
const HOOKS = [
  'pre.hook.backup.velero.io/command=["sh", "-c", "echo pre >> /data/log; until [ -e /data/go ]; do sleep 0.2; done"]',
  'pre.hook.backup.velero.io/timeout=5m',
  'post.hook.backup.velero.io/command=["sh", "-c", "echo post >> /data/log"]',
];

const on = (host: string) => ({ nodeSelector: { 'kubernetes.io/hostname': host } });

await runCases(t, { name: 'e2e-backups', nodes: 3, workers: 1 }, { leaderDies });

async function leaderDies(t: Test, lab: VolumeLab): Promise<void> {
  const { cluster } = lab;
  const first = await cluster.leader();
  const writer = REPLICAS.find((host) => host !== first) ?? '';
  const [edge, store] = await Promise.all([
    Workload.start(lab, 'edge', { pod: on(WORKER), claim: { storageClassName: 'local' } }),
    Workload.start(lab, 'store', { pod: on(writer) }),
  ]);
  await store.exec('touch /data/go');
  await lab.kubectl('annotate', 'pod/edge-0', 'pod/store-0', ...HOOKS);
  await cluster.runtimeOn(first).saveImage('busybox', `${lab.directory}/image.tar`);
  await cluster.onHost(first, [SKEIN, 'image', 'load', `${lab.directory}/image.tar`]);
  const url = `${lab.directory}/repository`;
  await cluster.onHost(writer, ['mkdir', '-p', url]);
  const secretRef = { namespace: 'default', name: 'keys' };
  await lab.apply(
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: secretRef,
      stringData: { RESTIC_PASSWORD: PASSWORD },
    },
    {
      apiVersion: 'skein.io/v1',
      kind: 'BackupSchedule',
      metadata: { name: 'daily' },
      spec: { schedule: '@every 24h', repository: { url, node: writer, secretRef } },
    },
  );
  const list = async <T>(plural: string) =>
    (await lab.read<{ items: T[] }>(`/apis/skein.io/v1/${plural}`)).items;
  const untilRun = (what: string, holds: (run: BackupRun) => unknown) => {
    const probe = async () => {
      const [run] = await list<BackupRun>('backupruns');
      if (run && (isFinished(run) || holds(run))) return run.status;
      throw new Error(JSON.stringify(run?.status));
    };
    return waitFor(what, probe, RUN_DEADLINE_MS);
  };

  await untilRun('the hook on the worker', ({ status }) =>
    status?.steps.some(({ node }) => node === WORKER),
  );
  await waitFor('its command', () => edge.exec('cat /data/log'));
  await lab.killSkein(await cluster.leader());
  await cluster.leader();
  await lab.mend();
  await waitFor('the worker to answer', () => edge.exec('touch /data/go; echo done'));
  const { steps, conditions } = await untilRun('the end of the run', isFinished);
  t.match(conditions, [{ status: 'True', message: /^Saved the state, 2 volume\(s\) and [1-9]/ }]);
  t.equal(steps.filter(({ action }) => action === 'Snapshot' || action === 'Verify').length, 2);

  const dump = (claim: string, rest: string) => {
    const { saved } = steps.find((step) => step.subject === `default/${claim}` && step.saved) ?? {};
    const script = `RESTIC_PASSWORD="$0" restic -q --no-cache -r "$1" dump "$2" ${rest}`;
    return cluster.onHost(writer, ['sh', '-c', script, PASSWORD, url, saved?.snapshot ?? '']);
  };
  t.equal((await dump('edge', '/volume.tar | tar -xO ./log')).trim(), 'pre');
  t.equal(
    (await dump('store', '/log')).trim(),
    'pre',
    'read after the post hook, from the snapshot',
  );
  for (const one of [edge, store]) t.equal(await one.exec('cat /data/log'), 'pre\npost');
  await waitFor('the snapshot to go', async () => (await list('replicatedvolumes')).length === 1);

  await runOnDemand(t, { edge, store }, writer);
}

/** Without snapshots, with a volume that no pod has open, and with a worker that dies in its hook. */
async function runOnDemand(
  t: Test,
  { edge, store }: Record<'edge' | 'store', Workload>,
  writer: string,
): Promise<void> {
  const { lab } = edge;
  const { cluster } = lab;
  await edge.exec('rm /data/go /data/log');
  await store.scale(0);
  await store.until('the volume to be closed', ({ primary }) => primary === undefined);
  const patch = { spec: { images: false, volumes: { snapshots: false } } };
  await lab.kubectl('patch', 'backupschedule/daily', '--type=merge', '-p', JSON.stringify(patch));
  const dataDir = `--data-dir=/proc/${await cluster.pid(writer)}/root${DEFAULT_DATA_DIR}`;
  const said = runCommand(SKEIN, ['backups', 'run', 'daily', dataDir], {
    deadlineMs: RUN_DEADLINE_MS,
  }).catch(String);
  await waitFor('the pre hook', () => edge.exec('cat /data/log'), RUN_DEADLINE_MS);
  await lab.killSkein(WORKER);
  await lab.mend();
  await waitFor('the post hook that it owes', () => edge.exec('grep post /data/log'));
  await edge.exec('touch /data/go');
  t.match(
    await said,
    'Saved the state, 2 volume(s)',
    'a volume without a pod is mounted for the run',
  );
  t.equal(await edge.exec('xargs < /data/log'), 'pre post pre post');
  t.match(await lab.skein('backups', 'list'), /daily +BackedUp.*Completed.*Completed/s);
  t.match(
    await lab.kubectl('get', '--raw', '/state-metrics?resources=backupschedules'),
    /last_verified_time\{backupschedule="daily"\} \d/,
  );
  t.notMatch(JSON.stringify((await store.object()).metadata.annotations ?? {}), 'held-for');
}
