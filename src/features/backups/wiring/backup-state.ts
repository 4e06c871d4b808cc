/**
 * The parts of scheduled backups that only a replica has: reading the cluster's state, and
 * answering `skein backup list` and `skein backup run`.
 */

import type { Client, KindName } from '../../../client/types.ts';
import type { ControlRoutes } from '../../../control/server.ts';
import type { ReplicaHost } from '../../../extension/host.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { VERSION } from '../../../lib/version.ts';
import { Backups } from '../../../recovery/backup.ts';
import type { ClusterState } from '../node/backups/ports.ts';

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
  const informerOf = async <K extends KindName>(kind: K) => {
    await client.informer(kind).whenIndexed();
    return client.informer(kind);
  };
  return {
    'GET /backups': async () => ({
      schedules: (await informerOf('backupschedules.skein.io')).list(),
      runs: (await informerOf('backupruns.skein.io')).list(),
    }),
    'POST /backups/find': async ({ name }) => ({
      run: (await informerOf('backupruns.skein.io')).get({ name: String(name) }),
    }),
    async 'POST /backups/run'({ schedule, verify }) {
      if (
        (await informerOf('backupschedules.skein.io')).get({ name: String(schedule) }) === undefined
      ) {
        const text = `there is no BackupSchedule "${schedule}"; skein backup list shows them`;
        throw new SkeinError('config-invalid', text);
      }
      const spec = { schedule: String(schedule), ...(verify === true && { verify }) };
      const metadata = { name: '', generateName: `${schedule}-` };
      return { run: await client.create('backupruns.skein.io', { metadata, spec }) };
    },
  };
}
