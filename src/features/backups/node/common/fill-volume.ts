/** Replaces the files of a volume that no pod has mounted. */

import { open, readlink, stat } from 'node:fs/promises';
import { hasCode, SkeinError } from '../../../../lib/errors.ts';
import { runCommand } from '../../../../lib/linux/command.ts';
import { FILE_CALL_COMMAND } from '../../../../lib/linux/file-call.ts';
import {
  contentsOf,
  readVolume,
  requireContents,
  type StoredVolume,
} from '../../restic/read-part.ts';
import type { Contents, Restic } from '../../restic/restic.ts';
import type { Ownership } from '../../restic/schemas.ts';
import { withoutLinks } from '../../restic/without-links.ts';
import { type Survey, surveyFiles } from './survey-files.ts';

export type Content = {
  /** The owner and mode of the volume's root. Default: those of the archive's entry `.`. */
  readonly root?: Ownership | undefined;
  /** What the volume must hold afterwards. Default: unknown. */
  readonly saved?: Contents;
} & (
  | { readonly archive: AsyncGenerator<Uint8Array> }
  | { readonly write: (directory: string) => Promise<void> }
);

/** Only a last resort: the code that supplies the data notices a stalled link much sooner. */
const DEADLINE_MS = 14 * 24 * 3_600_000;
/**
 * `--ignore-zeros` makes tar read past the end-of-archive marker to the end of the stream, so that
 * an error which the source throws after its last byte is noticed.
 */
export const EXTRACT = [
  'tar',
  '--extract',
  '--file=-',
  '--ignore-zeros',
  '--numeric-owner',
  '--same-permissions',
  '--acls',
  '--xattrs',
  '--xattrs-include=*',
  '--warning=no-timestamp',
];

/**
 * Fills a volume from the repository. A snapshot of files is written by `restic restore`, which
 * keeps hard links, unlike the archives of `restic dump`.
 */
export async function restoreVolume(
  directory: string,
  part: StoredVolume,
  { restic, signal }: { readonly restic: Restic; readonly signal: AbortSignal },
): Promise<Survey> {
  const { snapshot, root, entries } = part;
  const write = (to: string) => restic.restore(snapshot, to);
  const content = root
    ? { root, write, saved: await contentsOf(restic, part) }
    : { archive: readVolume(restic, part), saved: { entries } };
  return fillVolume(directory, content, signal);
}

/**
 * Empties `directory`, writes `content` into it, and resolves with a survey of the files once they
 * are synced to disk. Rejects with data-damaged if there is less than was saved. If an archive
 * fails before its first chunk, the volume is left untouched.
 */
export async function fillVolume(
  directory: string,
  content: Content,
  signal: AbortSignal,
): Promise<Survey> {
  const run = (command: readonly string[], input: AsyncIterable<Uint8Array> | '' = '') =>
    runCommand('setpriv', ['--pdeathsig', 'KILL', ...command], {
      input,
      signal,
      deadlineMs: DEADLINE_MS,
    }).catch((cause: unknown) => {
      const [, said] = hasCode(cause, 'command-failed')
        ? cause.message.split(`${command.at(-1)}: `)
        : [];
      // Report only the program's output: the long command line would bury the reason, such as a
      // full disk.
      throw said ? new SkeinError('command-failed', said, { cause }) : cause;
    });
  const handle = await open(directory, 'r');
  try {
    // A path through the open descriptor stays on the volume's file system, even if the volume is
    // unmounted meanwhile.
    const pinned = `/proc/${await readlink('/proc/self')}/fd/${handle.fd}/`;
    const input = 'archive' in content ? await begun(content.archive) : '';
    await run(['find', pinned, '-xdev', '-mindepth', '1', '-delete']);
    if ('write' in content) await content.write(directory);
    else await run([...withoutLinks(directory, 'rw'), ...EXTRACT], input);
    if (content.root) {
      await handle.chown(content.root.uid, content.root.gid);
      await handle.chmod(content.root.mode);
    }
    await run([...FILE_CALL_COMMAND, 'syncfs', pinned]);
    // Older kernels report a failed journal only from fsync, not from syncfs.
    await handle.sync();
    const survey = await surveyFiles(directory, signal);
    if ((await stat(directory)).dev !== (await handle.stat()).dev) {
      throw new SkeinError('runtime-failed', 'the volume was mounted anew while it was filled');
    }
    requireContents(survey, content.saved ?? {});
    return survey;
  } finally {
    // Not awaited: `return` queues behind a pending read of the archive, which may have stalled.
    if ('archive' in content) content.archive.return(undefined).catch(() => {});
    await handle.close();
  }
}

/**
 * Waits for the archive's first chunk, and returns the whole archive. The source sends that chunk
 * only after checking that this fill is allowed, so the volume may then be emptied.
 */
async function begun(archive: AsyncGenerator<Uint8Array>): Promise<AsyncIterable<Uint8Array>> {
  const first = await archive.next();
  return (async function* () {
    if (!first.done) yield first.value;
    yield* archive;
  })();
}
