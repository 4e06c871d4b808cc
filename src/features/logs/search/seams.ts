/**
 * Joins the lines that a rotation has cut in two. containerd ends the old file with as much of a
 * line as it has read, and a pattern would match neither half.
 */

import type { LogEntry, LogFormat } from '../../../../agents/node/pods/runtime/logs/log-entries.ts';
import { hasCode } from '../../../lib/errors.ts';
import type { OpenFile } from '../keep/kept-files.ts';
import { pipeThrough } from '../lines/pipeline.ts';

/** The `halves` are to be left out of a file's entries, and the `joined` ones added before them. */
export type Joins = { readonly halves: readonly LogEntry[]; readonly joined: readonly LogEntry[] };

/** The halves are looked for within this much of a file's start or end. */
const EDGE_BYTES = 64 * 1024;
const CPU_SECONDS = 120;
const NONE: Joins = { halves: [], joined: [] };

export class Seams {
  readonly #files: readonly OpenFile[];
  readonly #format: LogFormat;
  readonly #signal: AbortSignal;
  /** By the index of the later file. */
  readonly #known = new Map<number, Joins>();

  /** `files`: those of one run, the oldest first. */
  constructor(files: readonly OpenFile[], format: LogFormat, signal: AbortSignal) {
    this.#files = files;
    this.#format = format;
    this.#signal = signal;
  }

  /** A joined line belongs to the file in which it ends. */
  async of(file: OpenFile): Promise<Joins> {
    if (!this.#format.cutsAtRotation) return NONE;
    const index = this.#files.indexOf(file);
    const [before, after] = [await this.#before(index), await this.#before(index + 1)];
    return { halves: [...before.halves, ...after.halves], joined: before.joined };
  }

  async #before(index: number): Promise<Joins> {
    const [older, newer] = [this.#files[index - 1], this.#files[index]];
    if (older === undefined || newer === undefined) return NONE;
    const joins = this.#known.get(index) ?? (await this.#between(older, newer));
    this.#known.set(index, joins);
    return joins;
  }

  async #between(older: OpenFile, newer: OpenFile): Promise<Joins> {
    const last = new Map((await this.#edge(older, 'end')).map((one) => [one.stream, one]));
    const pieces = [...last.values()].filter(({ text }) => !text.endsWith('\n'));
    const first = pieces.length > 0 ? await this.#edge(newer, 'start') : [];
    const pairs = pieces.flatMap((piece) => {
      const rest = first.find(({ stream }) => stream === piece.stream);
      return rest ? [[piece, rest] as const] : [];
    });
    // The cut may lie within a character, so the bytes are joined before they are decoded.
    const decoded = (text: string) => Buffer.from(text, this.#format.encoding).toString();
    const joined = pairs.map(([piece, rest]) => ({
      ...piece,
      text: decoded(piece.text + rest.text),
    }));
    return { halves: pairs.flat(), joined };
  }

  /** The whole entries at one edge of a file. */
  async #edge(file: OpenFile, edge: 'start' | 'end'): Promise<LogEntry[]> {
    const bytes = await (file.isPacked ? this.#unpacked(file, edge) : plainEdge(file, edge));
    const raws = bytes.toString(this.#format.encoding).split('\n').slice(0, -1);
    if (edge === 'end' && bytes.length >= EDGE_BYTES) raws.shift();
    return raws.flatMap((raw) => this.#format.parse(raw) ?? []);
  }

  async #unpacked({ handle }: OpenFile, edge: 'start' | 'end'): Promise<Buffer> {
    const stages = ['gzip -dc', ...(edge === 'end' ? [`tail -c ${EDGE_BYTES}`] : [])];
    let bytes = Buffer.alloc(0);
    try {
      const chunks = pipeThrough(handle, { stages, cpuSeconds: CPU_SECONDS }, this.#signal);
      for await (const chunk of chunks) {
        bytes = Buffer.concat([bytes, chunk]);
        if (bytes.length >= EDGE_BYTES) break;
      }
    } catch (error) {
      // The search reports a damaged file when it reads the file's lines.
      if (!hasCode(error, 'command-failed')) throw error;
    }
    return bytes;
  }
}

async function plainEdge({ handle, sizeBytes }: OpenFile, edge: 'start' | 'end'): Promise<Buffer> {
  const length = Math.min(sizeBytes, EDGE_BYTES);
  const position = edge === 'start' ? 0 : sizeBytes - length;
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(length), 0, length, position);
  return buffer.subarray(0, bytesRead);
}
