/**
 * The commands that read and copy a volume's files. None of them follows a pod's symbolic links.
 */

import { buffer } from 'node:stream/consumers';
import { SkeinError } from '../../../../lib/errors.ts';
import { FILE_CALL_COMMAND } from '../../../../lib/linux/file-call.ts';
import { withoutLinks } from '../../restic/without-links.ts';
import { EXTRACT } from '../common/fill-volume.ts';
import { type LiveOptions, readLiveFiles } from '../common/live-files.ts';
import { type Entry, surveyFiles } from '../common/survey-files.ts';

type Paths = readonly Entry['path'][];
export type Copying = { readonly from: string; readonly to: string; readonly signal: AbortSignal };

/** The archive is reproducible, so restic does not upload unchanged files again. */
const CREATE = [
  ...['tar', '--create', '--file=-', '--numeric-owner', '--xattrs', '--acls'],
  ...['--sparse', '--sort=name', '--format=posix', '--quoting-style=literal'],
  '--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime',
];
const LOW_PRIORITY = ['nice', '-n10', 'ionice', '-t', '-c2', '-n7'];
const PATHS_PER_CHUNK = 1000;
/**
 * A file that changed longer ago is taken to have no dirty pages. This leaves a wide margin: the
 * kernel writes a dirty page back after about half a minute.
 */
const DIRTY_MS_MAX = 600_000;
const SHRANK = /^tar: (.*): File shrank by /;
/** File timestamps can lag behind the wall clock by up to one kernel tick. */
const TICK_MS = 20;

/** Yields a directory as a tar archive. Throws command-failed if a file cannot be read. */
export function archiveFiles(directory: string, signal: AbortSignal): AsyncGenerator<Buffer> {
  const command = [...LOW_PRIORITY, ...withoutLinks(directory, 'ro'), ...CREATE, '.'];
  return readArchive(directory, command, { signal });
}

/** True for a recently changed regular file, which must be passed to `flushFiles`. */
export const mayBeDirty = ({ type, changedMs }: Entry): boolean =>
  type === 'f' && Date.now() - changedMs < DIRTY_MS_MAX;

/**
 * Flushes these files, so that the next write to them updates their ctime. A write through a memory
 * mapping updates the ctime only if the page was clean.
 */
export function flushFiles(directory: string, paths: Paths, signal: AbortSignal): Promise<void> {
  const command = [...withoutLinks(directory, 'ro'), ...FILE_CALL_COMMAND, 'fdatasync-listed'];
  return forPaths(command, paths, signal);
}

/** Removes these paths from the copy, recursively. */
export function removeEntries({ to, signal }: Copying, paths: Paths): Promise<void> {
  return forPaths([...withoutLinks(to, 'rw'), 'xargs', '-0', 'rm', '-rf'], paths, signal);
}

/** Copies regular files in the kernel, as reflinks if the file system has them. */
export function cloneFiles({ from, to, signal }: Copying, paths: Paths): Promise<void> {
  const command = [
    ...[...withoutLinks(to, 'rw'), 'sh', '-c', 'exec "$@" 4<.', 'sh', ...withoutLinks(from, 'ro')],
    ...['xargs', '-0', 'cp', '--no-dereference', '--preserve=all', '--reflink=auto', '--parents'],
    // If a pod has replaced a file with a pipe or device, this makes cp recreate it, not read it.
    '--recursive',
    '--target-directory=/proc/self/fd/4/',
  ];
  return forPaths(command, paths, signal);
}

/** Copies entries of any type, preserving hard links. Folders are copied without their contents. */
export async function copyEntries({ from, to, signal }: Copying, paths: Paths): Promise<void> {
  const listed = ['--no-recursion', '--null', '--no-unquote', '--files-from=-'];
  const create = [...withoutLinks(from, 'ro'), ...CREATE, ...listed];
  const input = readArchive(from, create, { input: listOf(paths), signal });
  const extract = [...withoutLinks(to, 'rw'), ...EXTRACT, '--delay-directory-restore'];
  await buffer(readLiveFiles(extract, { input, signal }));
}

/**
 * Runs a tar command and yields its archive. At a bad sector, tar only warns that the file has
 * shrunk and pads it with zeros. So this throws if a file "shrank" although its ctime shows no
 * change since the read began.
 */
async function* readArchive(
  directory: string,
  command: string[],
  options: LiveOptions,
): AsyncGenerator<Buffer> {
  const beganMs = Date.now() - TICK_MS;
  const padded = new Set<string>();
  const onChange = (line: string): void => {
    const path = SHRANK.exec(line)?.[1];
    if (path !== undefined) padded.add(path);
  };
  yield* readLiveFiles(command, { ...options, onChange });
  if (padded.size === 0) return;
  await surveyFiles(directory, options.signal, ({ path, changedMs }) => {
    if (!padded.has(path) || changedMs >= beganMs) return;
    const text = `${Buffer.from(path, 'latin1')} cannot be read to its end; check the node's disk`;
    throw new SkeinError('command-failed', text);
  });
}

async function forPaths(command: string[], paths: Paths, signal: AbortSignal): Promise<void> {
  if (paths.length === 0) return;
  await buffer(readLiveFiles(command, { input: listOf(paths), signal }));
}

function* listOf(paths: Paths): Generator<Buffer> {
  for (let at = 0; at < paths.length; at += PATHS_PER_CHUNK) {
    yield Buffer.from(`${paths.slice(at, at + PATHS_PER_CHUNK).join('\0')}\0`, 'latin1');
  }
}
