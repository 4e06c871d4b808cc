/** Single turns of a run, with a node that answers as it is told. */

import t from 'tap';
import type { ObjectKey } from '../../../../../src/client/types.ts';
import { partsOf } from '../../../../../src/features/backups/cluster/backups/decide-run.ts';
import { repositoryDigest } from '../../../../../src/features/backups/cluster/backups/decide-schedule.ts';
import { RunDriver } from '../../../../../src/features/backups/cluster/backups/run-driver.ts';
import { snapshotName } from '../../../../../src/features/backups/cluster/backups/snapshots.ts';
import type { BackupRun, Step } from '../../../../../src/features/backups/kinds/backup-run.ts';
import type { BackupSchedule } from '../../../../../src/features/backups/kinds/backup-schedule.ts';
import { BACKUP_ORDER } from '../../../../../src/features/backups/protocol/backup-orders.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { asReceived } from '../../protocol/as-received.ts';

const SCHEDULE = {
  metadata: { name: 'nightly' },
  spec: {
    timeout: '1h',
    repository: { url: '/backups', secretRef: { namespace: 'kube-system', name: 'restic' } },
    bytesPerSecond: '0',
    retention: { last: 1 },
  },
} as BackupSchedule;
const SAVED: Step = { action: 'State', state: 'Succeeded', saved: { snapshot: 'a', bytes: 1 } };
const INDEXED: Step = { action: 'Index', state: 'Succeeded' };
const DONE = { kind: 'done', kept: ['kept'] };

const pending = (action: Step['action']): Step => ({ action, state: 'Pending', node: 'a' });
const runOf = (name: string, status: object, schedule = 'nightly') =>
  ({
    metadata: { name },
    spec: { schedule },
    status: {
      phase: 'Completed',
      startTime: 'then',
      completionTime: 'then',
      repository: repositoryDigest(SCHEDULE),
      steps: [INDEXED],
      ...status,
    },
  }) as BackupRun;
const running = (...steps: Step[]) =>
  runOf('new', { phase: 'Running', completionTime: undefined, steps: [SAVED, ...steps] });

/** Advances `run` now, and again after `laterMs`. Without a report the node does not answer. */
async function advance(run: BackupRun, report?: object, laterMs?: number) {
  const cache = new FakeInformers();
  cache.put('backupschedules.skein.io', SCHEDULE);
  cache.put('Node', { metadata: { name: 'a' } });
  cache.put('Namespace', { metadata: { name: 'kube-system', uid: 'site' } });
  for (const [name, differingBytes] of Object.entries({ equal: 0, differing: 4096 })) {
    const csi = { driver: REPLICATED_DRIVER, volumeHandle: name };
    const metadata = { name, uid: name };
    cache.put('PersistentVolumeClaim', { metadata });
    cache.put('PersistentVolume', { metadata, spec: { csi, claimRef: metadata } } as never);
    const status = { primary: { node: 'a', isMounted: true }, copies: [], seededAt: 'then' };
    cache.put(REPLICATED_VOLUMES, {
      metadata,
      status: { ...status, scrub: { last: { differingBytes } } },
    } as never);
    const snapshot = snapshotName(run, { ...pending('Snapshot'), subject: name });
    cache.put(REPLICATED_VOLUMES, { metadata: { name: snapshot }, status } as never);
  }
  const failed = runOf('failed', { phase: 'Failed', steps: [] });
  for (const one of [
    run,
    failed,
    runOf('kept', {}),
    runOf('pruned', {}),
    runOf('other', {}, 'weekly'),
  ])
    cache.put('backupruns.skein.io', one);
  const deleted: string[] = [];
  let { status } = run;
  const client = cache.clientWith({
    get: async () => ({ data: { RESTIC_PASSWORD: btoa('a long enough password') } }),
    patch: async () => {},
    definitionOutlines: () => cache.client.informer('CustomResourceDefinition'),
    delete: async (_kind: string, { name }: ObjectKey) => deleted.push(name),
    async updateStatus(_kind: string, next: BackupRun) {
      status = next.status;
    },
  });
  const orders: object[] = [];
  const nodes = {
    replicas: () => ['a'],
    async send(_node: string, order: object) {
      orders.push(asReceived(BACKUP_ORDER.body, order));
      return report ?? Promise.reject(new Error('silence'));
    },
  };
  const [clock, { signal }] = [new VirtualClock(), new AbortController()];
  const driver = new RunDriver({ client, clock, nodes, signal, events: { event() {} } } as never);
  await driver.advance(run);
  if (laterMs !== undefined) {
    clock.advance(laterMs);
    await driver.advance(run);
  }
  const ended = status?.completionTime ? ' ended' : '';
  return {
    deleted,
    orders,
    steps: status?.steps ?? [],
    verdict: `${status?.phase} ${status?.conditions?.[0]?.status}${ended}`,
  };
}

t.test('backups: the record of a run goes only when its backup was pruned', async (t) => {
  const deletedBy = async (action: Step['action'], report: object) =>
    (await advance(running(INDEXED, pending(action)), report)).deleted;
  t.strictSame(await deletedBy('Prune', DONE), ['pruned']);
  t.strictSame(await deletedBy('Prune', { kind: 'failed', message: 'it is locked' }), []);
  t.strictSame(await deletedBy('Verify', { kind: 'done' }), []);
});

t.test('backups: a lost run holds up pruning once, since its record then goes', async (t) => {
  const report = { kind: 'done', kept: ['kept', 'pruned'], incomplete: ['kept'] };
  const { orders, deleted } = await advance(running(INDEXED, pending('Prune')), report);
  t.match(orders, [{ task: { indexed: ['kept', 'pruned'] } }]);
  t.strictSame(deleted, ['kept']);
});

t.test(
  'backups: a run is complete only if it ends in time, in the repository where it began',
  async (t) => {
    const run = running(pending('Index'));
    const cases: Record<string, [string, ...Parameters<typeof advance>]> = {
      done: ['Completed True ended', run, DONE],
      'a volume has failed': [
        'PartiallyFailed False ended',
        running({ action: 'Volume', state: 'Failed' }, pending('Index')),
        DONE,
      ],
      'another repository': [
        'Failed False ended',
        runOf('new', { ...run.status, repository: 'former' }),
        DONE,
      ],
      'no schedule': ['Failed False ended', runOf('new', { ...run.status }, 'gone'), DONE],
      'a short silence': ['Running False', run, undefined, 59_000],
      'a long silence': ['Failed False ended', run, undefined, 60_000],
      'within its timeout': ['Running False', run, { kind: 'working' }, 3_600_000],
      'beyond it': ['Failed False ended', run, { kind: 'working' }, 3_600_001],
    };
    for (const [name, [expected, ...given]] of Object.entries(cases))
      t.equal((await advance(...given)).verdict, expected, name);
  },
);

t.test('backups: a volume whose copies differ is saved, but not as a good copy', async (t) => {
  /** Takes the snapshot while the copies are as `before` says, and reads it while as `after`. */
  const save = async (before: string, after: string) => {
    const of = (name: string) => ({ subject: name, volume: name });
    const taken = await advance(running({ ...pending('Snapshot'), ...of(before) }));
    const steps = [...taken.steps.slice(1), pending('Volume')].map((one) => ({
      ...one,
      ...of(after),
    }));
    return partsOf((await advance(running(...steps), { kind: 'done', saved: SAVED.saved })).steps);
  };
  const doubtful = { volumes: [{ isTorn: true }], failed: [{ message: 'its copies differ' }] };
  t.match(await save('equal', 'differing'), doubtful);
  t.match(await save('differing', 'equal'), doubtful, 'a choice comes too late for the snapshot');
  const { volumes, failed } = await save('equal', 'equal');
  t.strictSame([volumes.length, failed], [1, []]);
});
