/** Finds the repository of a Restore, for the controller and for nodes. */

import type { Client } from '../../../client/types.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type { RepositorySpec } from './fields.ts';
import type { RestoreSpec } from './restore.ts';

/**
 * Returns `spec.repository`, or else the repository of the Restore's BackupSchedule. Rejects with
 * config-invalid unless exactly one schedule matches.
 */
export async function repositoryOf(client: Client, spec: RestoreSpec): Promise<RepositorySpec> {
  if (spec.repository !== undefined) return spec.repository;
  const { items } = await client.list('backupschedules.skein.io');
  const [only, other] = items.filter(
    ({ metadata }) => metadata.name === (spec.schedule ?? metadata.name),
  );
  if (only !== undefined && other === undefined) return only.spec.repository;
  const problem = other
    ? 'there are several BackupSchedules'
    : `there is no BackupSchedule ${spec.schedule ?? 'in this cluster'}`;
  const remedy = 'name one that kubectl get backupschedules lists, or give spec.repository';
  throw new SkeinError('config-invalid', `${problem}; ${remedy}`);
}
