/** What the controller of Restores asks of nodes, and where both find the repository. */

import type { Client, KindName } from '../../../client/types.ts';
import type { VolumeRef } from '../../../contracts/volume-ref.ts';
import { SkeinError } from '../../../lib/errors.ts';
import {
  BACKUP_SCHEDULES,
  type BackupSchedule,
  type RepositorySpec,
} from '../kinds/backup-schedule.ts';
import type { RestoreSpec, RestoreStatus } from '../kinds/restore.ts';
import type { ImagePart } from '../restic/layout.ts';
import type { Ownership } from '../restic/restic.ts';

/** An attempt to fill a volume. It is allowed while the status of the Restore names it. */
export type Fill = {
  readonly restore: string;
  /** A new Restore of the same name counts its attempts from 1 again. */
  readonly restoreUid: string | undefined;
  readonly volume: VolumeRef;
  readonly attempt: number;
};

export type Task =
  | { readonly kind: 'run' }
  | { readonly kind: 'objects' }
  | { readonly kind: 'image'; readonly image: ImagePart }
  | (Omit<Fill, 'restore'> & {
      readonly kind: 'volume';
      readonly root?: Ownership | undefined;
      /** As the run has recorded them. */
      readonly entries?: number | undefined;
      /** The replica that sends the data, if this node may not read the repository. */
      readonly source: string;
      /** False if only `source` may read the repository. Workers never do. */
      readonly mayRead: boolean;
    });

/** It is repeated until the task is done. A node abandons a task whose order is not repeated. */
export type Order = { readonly id: string; readonly restore: string; readonly task: Task };

export type Fault = { readonly reason: string; readonly message: string };

export type Report =
  /** `fault` is that of the last try. The node tries again by itself. */
  | { readonly state: 'working'; readonly fault?: Fault }
  /** `status` has the fields that the task has determined. */
  | { readonly state: 'done'; readonly status: RestoreStatus };

/** The nodes, as the leader reaches them. */
export interface Restorers {
  /** The leader's own node. */
  readonly self: string;
  send(node: string, order: Order, signal: AbortSignal): Promise<Report>;
  cancel(node: string, id: string, signal: AbortSignal): Promise<void>;
}

/** The repository that a spec names, itself or by its schedule. Rejects with config-invalid. */
export async function repositoryOf(client: Client, spec: RestoreSpec): Promise<RepositorySpec> {
  if (spec.repository !== undefined) return spec.repository;
  const { items } = await client.list(BACKUP_SCHEDULES as KindName);
  const [only, other] = (items as readonly BackupSchedule[]).filter(
    ({ metadata }) => metadata.name === (spec.schedule ?? metadata.name),
  );
  if (only !== undefined && other === undefined) return only.spec.repository;
  const problem = other
    ? 'there are several BackupSchedules'
    : `there is no BackupSchedule ${spec.schedule ?? 'in this cluster'}`;
  const remedy = 'name one that kubectl get backupschedules lists, or give spec.repository';
  throw new SkeinError('config-invalid', `${problem}; ${remedy}`);
}
