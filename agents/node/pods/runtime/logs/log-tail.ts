/** Finds where the last lines of a log begin, by reading its files backwards. */

import type { LogEntry, LogFormat } from './log-entries.ts';
import type { LogFile } from './log-files.ts';

/** Reading begins at `offset` in the file with this index, and leaves out `skippedLines` lines. */
export type TailStart = {
  readonly file: number;
  readonly offset: number;
  readonly skippedLines: number;
};

type Found = { readonly entry: LogEntry; readonly file: number; readonly endsAt: number };

const BLOCK_BYTES = 64 * 1024;
const NEWLINE = 0x0a;
/** How many entries of the other stream may lie between two pieces of a line that stays whole. */
const BETWEEN_PIECES_MAX = 1_000;

/** Where the last `lines` lines begin. */
export async function tailStart(
  files: readonly LogFile[],
  format: LogFormat,
  lines: number,
): Promise<TailStart> {
  /** The streams that have lines in the tail, and may have earlier pieces of the first of them. */
  const open = new Set<LogEntry['stream']>();
  let left = lines;
  let start: TailStart | undefined;
  let isAfterPiece = false;
  let passedLines = 0;
  for await (const { entry, file, endsAt } of entriesBackwards(files, format)) {
    const endsLine = entry.text.endsWith('\n');
    // The newest entry counts as a line also when its line has not ended yet.
    const counts = endsLine || open.size === 0;
    if (start === undefined && (left > 0 || !counts)) {
      left -= Number(counts);
      open.add(entry.stream);
      continue;
    }
    if (start === undefined || isAfterPiece) {
      start = { file, offset: endsAt, skippedLines: passedLines };
    }
    isAfterPiece = !endsLine && open.has(entry.stream);
    if (endsLine) open.delete(entry.stream);
    passedLines += Number(endsLine);
    if (open.size === 0 || passedLines - start.skippedLines > BETWEEN_PIECES_MAX) return start;
  }
  return start && !isAfterPiece ? start : { file: 0, offset: 0, skippedLines: passedLines };
}

/** Leaves out damaged entries, and a last one that is not written completely. */
async function* entriesBackwards(
  files: readonly LogFile[],
  format: LogFormat,
): AsyncGenerator<Found> {
  for (const [file, log] of [...files.entries()].reverse()) {
    for await (const { raw, endsAt } of linesBackwards(log)) {
      if (raw.at(-1) !== NEWLINE) continue;
      const entry = format.parse(raw.toString(format.encoding, 0, raw.length - 1));
      if (entry) yield { entry, file, endsAt };
    }
  }
}

async function* linesBackwards({
  handle,
  sizeBytes,
}: LogFile): AsyncGenerator<{ readonly raw: Buffer; readonly endsAt: number }> {
  let position = sizeBytes;
  let bytes = Buffer.alloc(0);
  for (;;) {
    let end = bytes.length;
    while (end > 1) {
      // Start at `end - 2` to skip the newline that ends the entry itself.
      const before = bytes.lastIndexOf(NEWLINE, end - 2);
      if (before < 0) break;
      yield { raw: bytes.subarray(before + 1, end), endsAt: position + end };
      end = before + 1;
    }
    bytes = bytes.subarray(0, end);
    if (position === 0) {
      if (end > 0) yield { raw: bytes, endsAt: end };
      return;
    }
    const from = Math.max(0, position - BLOCK_BYTES);
    const block = Buffer.alloc(position - from);
    const { bytesRead } = await handle.read(block, 0, block.length, from);
    bytes = Buffer.concat([block.subarray(0, bytesRead), bytes]);
    position = from;
  }
}
