/** Reads the lines of one run of a container, from the runtime's files or from the kept ones. */

import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import type { LogEntry, LogFormat } from '../../../../agents/node/pods/runtime/logs/log-entries.ts';
import { openLogFiles } from '../../../../agents/node/pods/runtime/logs/log-files.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { type OpenFile, openKept } from '../keep/kept-files.ts';
import type { Line, Lines } from '../lines/merge.ts';
import { grepStage, pipeThrough } from '../lines/pipeline.ts';
import { splitLines } from '../lines/split-lines.ts';
import { type Search, TIME, timeOf } from '../protocol/node-search.ts';
import { RECORD_BYTES_MAX } from '../protocol/stream.ts';
import { entryPattern } from './entry-pattern.ts';
import type { Seams } from './seams.ts';

/** `lastAt`: an upper bound for the times of the file's lines. */
export type RunFile = OpenFile & { readonly lastAt: string };

export type Reading = Pick<Search, 'since' | 'until' | 'pattern' | 'tailLines'> & {
  readonly format: LogFormat;
  readonly seams: Seams;
  readonly source: number;
  readonly signal: AbortSignal;
};

/**
 * How much later than a file's mtime its last entry may be dated. The kernel sets the mtime by a
 * coarser clock than a runtime uses for entries, and some file systems store only whole seconds.
 */
const STAMP_SLACK_MS = 2_000;
const CPU_SECONDS = 120;
/**
 * Files up to this size are read in this process, which is cheaper than starting a program. If such
 * a file is gzipped, it expands to at most 8 MiB.
 */
const SMALL_BYTES = 8 * 1024;

/**
 * Opens a run's files, the oldest first. If the runtime removes the container meanwhile, the kept
 * files are used. `folders` are in the order in which a run moves through them. The caller closes
 * the files.
 */
export async function openRun(
  folders: readonly string[],
  logPath: string | undefined,
): Promise<RunFile[]> {
  let files: OpenFile[] = logPath === undefined ? [] : await openLogFiles(logPath);
  // A log is whole in its next place before any file is deleted, so the longest list is complete.
  for (const folder of folders) {
    const kept = await openKept(folder);
    await closeRun(kept.length > files.length ? files : kept);
    if (kept.length > files.length) files = kept;
  }
  const stamped = files.map(async (file) => {
    const { mtimeMs } = await file.handle.stat();
    return { ...file, lastAt: timeOf(mtimeMs + STAMP_SLACK_MS) };
  });
  return Promise.all(stamped);
}

export async function closeRun(files: readonly OpenFile[]): Promise<void> {
  await Promise.all(files.map(({ handle }) => handle.close()));
}

/**
 * Yields the file's lines between `since` and `until`, prefiltered. With a pattern, the result has
 * at least all matching lines, and with `tailLines` at least the last lines. If the file is
 * damaged, yields what can be read and then throws command-failed.
 */
export async function* candidatesIn(file: RunFile, reading: Reading): Lines {
  const { since = '', until, format, source } = reading;
  if (file.lastAt < since) return;
  const linesOf = (entries: readonly LogEntry[]) =>
    entries
      .flatMap((entry) => lineOf(entry, source) ?? [])
      .filter(({ time }) => time >= since && (until === undefined || time <= until));
  const { halves, joined } = await reading.seams.of(file);
  const isWhole = ({ time, stream }: LogEntry) =>
    !halves.some((half) => half.time === time && half.stream === stream);
  yield linesOf(joined);
  const raws = file.sizeBytes <= SMALL_BYTES ? contentOf(file) : filtered(file, reading);
  for await (const batch of splitLines(raws, RECORD_BYTES_MAX))
    yield linesOf(batch.flatMap((raw) => format.parse(raw) ?? []).filter(isWhole));
}

function filtered(file: OpenFile, { pattern, tailLines, until, format, signal }: Reading) {
  const ofEntries = pattern && entryPattern(pattern, format);
  const isTail = tailLines !== undefined && pattern === undefined && until === undefined;
  const stages = [
    ...(file.isPacked ? ['gzip -dc'] : []),
    ...(ofEntries ? [grepStage(`-E${pattern.ignoreCase ? 'i' : ''} -e "$1"`)] : []),
    // Take extra entries: the last may be half written, and each stream may end with half a line.
    ...(isTail ? [`tail -n ${tailLines + 3}`] : []),
  ];
  // Read only up to the size that the file had when opened: a log may grow as fast as it is read.
  if (stages.length === 0) stages.push(`head -c ${file.sizeBytes}`);
  const args = [ofEntries ?? ''];
  return pipeThrough(file.handle, { stages, args, cpuSeconds: CPU_SECONDS }, signal);
}

async function* contentOf({ handle, sizeBytes, isPacked }: OpenFile): AsyncGenerator<Buffer, void> {
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(sizeBytes), 0, sizeBytes, 0);
  const bytes = buffer.subarray(0, bytesRead);
  if (!isPacked) return yield bytes;
  yield await promisify(gunzip)(bytes).catch((cause: unknown) => {
    throw new SkeinError('command-failed', `gzip: ${messageOf(cause)}`, { cause });
  });
}

function lineOf(entry: LogEntry, source: number): Line | undefined {
  if (!TIME.test(entry.time)) return undefined;
  const { time, stream, text: log } = entry;
  // Strip the line ending, which is `\r\n` if the container has a terminal.
  const text = log.slice(0, log.length - (log.endsWith('\r\n') ? 2 : Number(log.endsWith('\n'))));
  return { type: 'line', source, time, stream, text };
}
