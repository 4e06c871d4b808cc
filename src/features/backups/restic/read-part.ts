/**
 * Reads the parts of a run, and compares them with the sizes that the run recorded. The check is
 * needed because `restic dump` stops at a folder that it cannot read, and still exits with 0.
 */

import { SkeinError } from '../../../lib/errors.ts';
import { PART_FILES, type RunIndex } from './layout.ts';
import type { Contents, Restic } from './restic.ts';
import type { Ownership, Part, RepositoryAccess } from './schemas.ts';
import { TarCounter, wholeArchive } from './tar-counter.ts';

/** If `root` is set the snapshot holds individual files, and otherwise one tar archive. */
export type StoredVolume = Part & { readonly root?: Ownership | undefined };

/** Yields a part that was saved as a stream. Throws data-damaged unless all of it has come. */
export async function* readStream(
  restic: Restic,
  part: Part,
  kind: keyof typeof PART_FILES,
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const chunk of restic.dump(part.snapshot, PART_FILES[kind])) {
    bytes += chunk.length;
    yield chunk;
  }
  requireContents({ bytes }, { bytes: part.bytes });
}

/** Yields a volume as a tar archive. Throws data-damaged unless all of it has come. */
export async function* readVolume(restic: Restic, part: StoredVolume): AsyncGenerator<Uint8Array> {
  if (part.root === undefined) return yield* wholeArchive(readStream(restic, part, 'volume'));
  const saved = await contentsOf(restic, part);
  const counter = new TarCounter();
  yield* wholeArchive(restic.dump(part.snapshot), counter);
  requireContents(counter, saved);
}

/**
 * The bytes and entries in a snapshot of files. If the run did not record the number of entries,
 * restic has to list them all.
 */
export async function contentsOf(
  restic: Restic,
  part: Part,
): Promise<Record<keyof Contents, number>> {
  return { bytes: part.bytes, entries: part.entries ?? (await restic.countEntries(part.snapshot)) };
}

/**
 * Throws data-damaged if less was found than was saved. Finding more is accepted: release 0.4.0
 * saved even volumes with named pipes as files. `Restic.countEntries` does not count pipes, but
 * `restic restore` recreates them, and `restic dump` may turn one into an empty regular file.
 */
export function requireContents(found: Contents, saved: Contents): void {
  for (const unit of ['entries', 'bytes'] as const) {
    const [has, needs] = [found[unit] ?? 0, saved[unit] ?? 0];
    if (has < needs) throw new SkeinError('data-damaged', `it has ${has} of ${needs} ${unit}`);
  }
}

/**
 * The passphrases that may decrypt the keys in a run's state, in the order in which to try them.
 */
export function passphrasesOf({ stateKey }: RunIndex, access: RepositoryAccess): string[] {
  return stateKey ? [stateKey] : [access.password, ...(access.formerPasswords ?? [])];
}
