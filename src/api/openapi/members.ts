/**
 * The members of a JSON object as text. Members that lie side by side in memory are sent as one
 * piece, so that a document is put together from its cached parts without copying them.
 */

/** By name: `,"name":value`. */
export type Members = ReadonlyMap<string, Buffer>;

/** Yields to the event loop when due. */
export type Pause = () => Promise<void>;

type Entry = readonly [name: string, text: Buffer];

/** Bytes copied between two checks of the time budget. */
const COPY_BYTES = 256 * 1024;

/** The text of a member whose value has the JSON text `value`. */
export function memberText(name: string, value: string): Buffer {
  return Buffer.from(`,${JSON.stringify(name)}:${value}`);
}

/** The same members in one buffer, in this order. */
export async function packMembers(entries: readonly Entry[], pause: Pause): Promise<Members> {
  const texts = entries.map(([, text]) => text);
  const packed = await joinPieces(texts, pause);
  const members = new Map<string, Buffer>();
  let at = 0;
  for (const [name, { length }] of entries) {
    members.set(name, packed.subarray(at, at + length));
    at += length;
  }
  return members;
}

/** The text of a JSON object, in pieces that share the memory of its members. */
export function objectPieces(entries: Iterable<Entry>): Buffer[] {
  const runs: { readonly memory: ArrayBufferLike; start: number; end: number }[] = [];
  for (const [, { buffer: memory, byteOffset: start, length }] of entries) {
    const run = runs.at(-1);
    if (run?.memory === memory && run.end === start) run.end += length;
    // The first member needs no comma.
    else runs.push({ memory, start: run ? start : start + 1, end: start + length });
  }
  const pieces = runs.map(({ memory, start, end }) => Buffer.from(memory, start, end - start));
  return [Buffer.from('{'), ...pieces, Buffer.from('}')];
}

/** As `Buffer.concat`, for tens of megabytes. */
export async function joinPieces(pieces: readonly Buffer[], pause: Pause): Promise<Buffer> {
  const text = Buffer.allocUnsafeSlow(pieces.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  let pausedAt = 0;
  for (const piece of pieces) {
    for (let at = 0; at < piece.length; at += COPY_BYTES) {
      end += piece.copy(text, end, at, at + COPY_BYTES);
      if (end - pausedAt < COPY_BYTES) continue;
      pausedAt = end;
      await pause();
    }
  }
  return text;
}
