/** Opens the state that a run of a BackupSchedule has saved. */

import { hasCode, SkeinError } from '../../../lib/errors.ts';
import { type OpenBackup, readBackup } from '../../../recovery/backup-file.ts';
import { stretchedPassphrase } from '../../../recovery/backup-keys.ts';
import { FORMER_PASSWORDS } from '../restic/access.ts';

/**
 * `passphrase` is already stretched with scrypt: it decrypts `keys` without that slow step, and
 * does not reveal the repository's password.
 */
export type RunState = OpenBackup & { readonly keys: Buffer; readonly passphrase: string };

/**
 * Reads only the beginning of the state file. Rejects with config-invalid if none of `passphrases`
 * decrypts its keys.
 */
export async function openRunState(
  chunks: AsyncIterable<Uint8Array>,
  passphrases: readonly string[],
): Promise<RunState> {
  const { keys, ...backup } = await readBackup(chunks, "the run's state");
  if (keys === undefined) throw new SkeinError('key-missing', "the run's state holds no keys");
  try {
    return { ...backup, keys, passphrase: await stretchedPassphrase(keys, passphrases) };
  } catch (cause) {
    if (!hasCode(cause, 'config-invalid')) throw cause;
    const text = `the run needs the former password, which the repository had at ${backup.header.time}; add it to the credentials as ${FORMER_PASSWORDS}`;
    throw new SkeinError('config-invalid', text, { cause });
  }
}
