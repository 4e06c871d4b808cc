/** The fields that BackupSchedule, BackupRun and Restore share. */

import type * as v from 'valibot';
import type { Infer } from '../../../lib/schema.ts';
import {
  about,
  dateTime,
  type Fields,
  flag,
  integer,
  map,
  type ObjectOf,
  object,
  type Schema,
  text,
} from '../../../resources/declared/schema.ts';
import type { Ownership } from '../restic/schemas.ts';

export type RepositorySpec = Infer<typeof REPOSITORY>;

const name = text(1, 253);

export const time = dateTime();

export const REPOSITORY = object({
  'url!': about(
    'The location of the restic repository: s3:https://<host>/<bucket>, sftp:<user>@<host>:<path>, or the absolute path of a directory on a node.',
    text(2, 1024),
  ),
  'secretRef!': about(
    "The Secret that holds the repository's password in the key RESTIC_PASSWORD, and the credentials for the S3 or SFTP server.",
    object({ 'namespace!': name, 'name!': name }),
  ),
  node: about(
    'The name of the only node that accesses the repository. It must be a replica (a node that is not a worker). Required if the repository is a directory. Default: any replica may access the repository.',
    name,
  ),
});

/** A restic snapshot, and the size of its contents. */
export const PART = laxObject({
  'snapshot!': text(),
  'bytes!': integer(),
  entries: about(
    'The number of files, directories and links in the backup of the volume.',
    integer(),
  ),
  isTorn: about(
    'True if the backup of the volume may be inconsistent, because files changed while they were read, or because the copies of a replicated volume differed.',
    flag,
  ),
  // The owner and mode of the volume's root directory. Present if the snapshot holds individual
  // files, and absent if it holds one tar archive.
  root: map(integer()) as Schema as v.GenericSchema<Ownership>,
});

/**
 * Like `object`, but fields marked with `!` are required only by the TypeScript type, not by the
 * schema. That is safe because the controller always writes them.
 */
export function laxObject<const F extends Fields>(fields: F): ObjectOf<F> {
  const optional = Object.entries(fields).map(([name, schema]) => [name.replace(/!$/, ''), schema]);
  return object<Fields>(Object.fromEntries(optional)) as unknown as ObjectOf<F>;
}
