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
    's3:https://<host>/<bucket>, sftp:<user>@<host>:<path>, or a directory.',
    text(2, 1024),
  ),
  'secretRef!': about(
    'The Secret with RESTIC_PASSWORD and the credentials for the server.',
    object({ 'namespace!': name, 'name!': name }),
  ),
  node: about('The only replica that uses the repository. Required for a directory.', name),
});

/** A restic snapshot, and the size of its contents. */
export const PART = laxObject({
  'snapshot!': text(),
  'bytes!': integer(),
  entries: about('The files, folders and links of a volume.', integer()),
  isTorn: about('The files changed while they were read, or their copies differed.', flag),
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
