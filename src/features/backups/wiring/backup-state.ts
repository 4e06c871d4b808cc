/** What only a replica does for scheduled backups: it has the state, and answers `skein backups`. */

import type { Client, KindName } from '../../../client/types.ts';
import type { ControlRoutes } from '../../../control/server.ts';
import type { ReplicaHost } from '../../../extension/host.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { VERSION } from '../../../lib/version.ts';
import { Backups } from '../../../recovery/backup.ts';
import { BACKUP_RUNS } from '../kinds/backup-run.ts';
import { BACKUP_SCHEDULES } from '../kinds/backup-schedule.ts';
import type { ClusterState } from '../node/backups/ports.ts';

const [SCHEDULES, RUNS] = [BACKUP_SCHEDULES as KindName, BACKUP_RUNS as KindName];

/** The state of this replica, for the backup agent. */
export function clusterStateOf({ core, shared: { clock } }: ReplicaHost): ClusterState {
  const backups = new Backups({ ...core, clock, product: VERSION });
  return {
    async *read(passphrase) {
      const { chunks, end } = await backups.begin({ passphrase });
      try {
        yield* chunks;
      } finally {
        end();
      }
    },
    async keyOf(chunks, passphrase) {
      const { openRunState } = await import('../state/run-state.ts');
      return (await openRunState(chunks, [passphrase])).passphrase;
    },
    async verify(chunks, passphrases) {
      const { readNamespace } = await import('../state/read-namespace.ts');
      await readNamespace(chunks, { passphrases, namespace: 'kube-system' });
    },
  };
}

/** The routes of the control socket. Those that read need no quorum. */
export function backupRoutes(client: Client): ControlRoutes {
  const informerOf = async (kind: KindName) => {
    await client.informer(kind).whenIndexed();
    return client.informer(kind);
  };
  return {
    'GET /backups': async () => ({
      schedules: (await informerOf(SCHEDULES)).list(),
      runs: (await informerOf(RUNS)).list(),
    }),
    'POST /backups/find': async ({ name }) => ({
      run: (await informerOf(RUNS)).get({ name: String(name) }),
    }),
    async 'POST /backups/run'({ schedule, verify }) {
      if ((await informerOf(SCHEDULES)).get({ name: String(schedule) }) === undefined) {
        const text = `there is no BackupSchedule "${schedule}"; skein backups list shows them`;
        throw new SkeinError('config-invalid', text);
      }
      const spec = { schedule, ...(verify === true && { verify }) };
      return {
        run: await client.create(RUNS, {
          metadata: { generateName: `${schedule}-` },
          spec,
        } as never),
      };
    },
  };
}
