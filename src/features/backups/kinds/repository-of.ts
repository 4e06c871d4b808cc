/** Finds the repository of a Restore, for the controller and for nodes. */

import type { Client } from '../../../client/types.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type { RepositorySpec } from './fields.ts';
import type { RestoreSpec } from './restore.ts';

/** The repository that a spec names, itself or by its schedule. Rejects with config-invalid. */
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
