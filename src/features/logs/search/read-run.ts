/** Reads the lines of one run of a container, from the runtime's files or from the kept ones. */

import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import { entryPattern } from '../../../../agents/node/pods/runtime/logs/entry-pattern.ts';
import type { LogEntry, LogFormat } from '../../../../agents/node/pods/runtime/logs/log-entries.ts';
import { openLogFiles } from '../../../../agents/node/pods/runtime/logs/log-files.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { type OpenFile, openKept } from '../keep/kept-files.ts';
import type { Line, Lines } from '../lines/merge.ts';
import { grepStage, pipeThrough } from '../lines/pipeline.ts';
import { splitLines } from '../lines/split-lines.ts';
import { type Search, TIME, timeOf } from '../protocol/node-search.ts';
import { RECORD_BYTES_MAX } from '../protocol/stream.ts';

/** `lastAt`: an upper bound for the times of the file's lines. */
export type RunFile = OpenFile & { readonly lastAt: string };

export type Reading = Pick<Search, 'since' | 'until' | 'pattern' | 'tailLines'> & {
  readonly format: LogFormat;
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
 * Opens a run's files, the oldest first. If the runtime removes the container meanwhile, the kept files
 * in `folder` are used. The caller closes the files.
 */
export async function openRun(folder: string, logPath: string | undefined): Promise<RunFile[]> {
  const living: OpenFile[] = logPath === undefined ? [] : await openLogFiles(logPath);
  // The log is linked into `folder` before the runtime deletes any file, so the longer list is complete.
  const kept = await openKept(folder);
  await closeRun(kept.length > living.length ? living : kept);
  const stamped = (kept.length > living.length ? kept : living).map(async (file) => {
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
  const entries = file.sizeBytes <= SMALL_BYTES ? contentOf(file) : filtered(file, reading);
  for await (const batch of splitLines(entries, RECORD_BYTES_MAX)) {
    const lines = batch.flatMap((entry) => lineOf(format.parse(entry), source) ?? []);
    yield lines.filter(({ time }) => time >= since && (until === undefined || time <= until));
  }
}

function filtered(file: OpenFile, { pattern, tailLines, until, format, signal }: Reading) {
  const ofEntries = pattern && entryPattern(pattern, format);
  const isTail = tailLines !== undefined && pattern === undefined && until === undefined;
  const stages = [
    ...(file.isPacked ? ['gzip -dc'] : []),
    ...(ofEntries ? [grepStage(`-E${pattern.ignoreCase ? 'i' : ''} -e "$1"`)] : []),
    // Take one extra entry, since the last may be half written.
    ...(isTail ? [`tail -n ${tailLines + 1}`] : []),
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

function lineOf(entry: LogEntry | undefined, source: number): Line | undefined {
  if (entry === undefined || !TIME.test(entry.time)) return undefined;
  const { time, stream, text: log } = entry;
  // Strip the line ending, which is `\r\n` if the container has a terminal.
  const text = log.slice(0, log.length - (log.endsWith('\r\n') ? 2 : Number(log.endsWith('\n'))));
  return { type: 'line', source, time, stream, text };
}
