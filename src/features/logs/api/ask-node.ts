/** Reads one node's answer to a search. The node may be untrusted, and may break off at any point. */

import { abortableWait } from '../../../lib/async.ts';
import { hasCode, messageOf, SkeinError } from '../../../lib/errors.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';
import { expectValid } from '../../../lib/schema.ts';
import type { Line, Lines } from '../lines/merge.ts';
import { splitLines } from '../lines/split-lines.ts';
import { NODE_RECORD, SOURCES_MAX, TIME } from '../protocol/node-search.ts';
import type { LogGap, LogSource, UnaskedNode } from '../protocol/search.ts';
import { RECORD_BYTES_MAX } from '../protocol/stream.ts';

const MESSAGE_CHARACTERS_MAX = 500;
const OUTDATED = 'its release cannot search logs; upgrade it, or use kubectl logs for its pods';

export class NodeAnswer {
  readonly sources: LogSource[] = [];
  selected = 0;
  /** `unasked` and `gap` have their final values only when `lines` has ended. */
  unasked: UnaskedNode | undefined;
  gap: LogGap | undefined;
  readonly #node: string;
  readonly #batches: AsyncGenerator<string[], void>;
  #phase: 'listing' | 'lines' | 'over' = 'listing';
  /** The lines that arrived in the same batch as the end of the list of sources. */
  #first: Line[] = [];

  constructor(node: string, bytes: AsyncIterable<Uint8Array>) {
    this.#node = node;
    this.#batches = splitLines(bytes, RECORD_BYTES_MAX);
  }

  /** Reads the sources, unless `late` fires first. Never rejects. */
  async list(late: AbortSignal): Promise<void> {
    while (this.#phase === 'listing') this.#first = await this.#next(late);
    if (this.unasked) this.sources.length = 0;
  }

  /** Yields the node's lines, with their source ids shifted to start at `firstId`. Never throws. */
  async *lines(firstId: number): Lines {
    for (let batch = this.#first; ; batch = await this.#next()) {
      yield batch.map((line) => ({ ...line, source: firstId + line.source }));
      if (this.#phase === 'over') return;
    }
  }

  /** Ends the stream, and with it the node's search. */
  close(): void {
    this.#batches.return().catch(() => {});
  }

  async #next(signal?: AbortSignal): Promise<Line[]> {
    try {
      const { done, value } = await abortableWait(this.#batches.next(), signal);
      if (done) throw new SkeinError('stream-closed', 'its answer broke off');
      return value.flatMap((text) => this.#take(jsonOrUndefined(text)) ?? []);
    } catch (error) {
      this.unasked = { node: this.#node, ...reasonOf(error, this.#phase === 'listing') };
      this.#phase = 'over';
      return [];
    }
  }

  #take(value: unknown): Line | undefined {
    const node = this.#node;
    if (this.#phase === 'lines' && isRecord(value) && value['type'] === 'line')
      return lineOf(value, this.sources.length);
    const record = expectValid(NODE_RECORD, value, 'its answer');
    if (this.#phase !== (record.type === 'end' ? 'lines' : 'listing')) throw malformed();
    if (record.type === 'sources') {
      for (const { pod, podUid, container, restartCount, startedAt, ended } of record.sources) {
        const end = ended && { ended: { at: ended.at, exitCode: ended.exitCode } };
        this.sources.push({ node, pod, podUid, container, restartCount, startedAt, ...end });
      }
      if (this.sources.length > SOURCES_MAX) throw malformed();
    } else if (record.type === 'listed') {
      this.selected = record.selected;
      this.#phase = 'lines';
    } else {
      const { isKeeping, keptSince } = record;
      this.gap = !isKeeping ? { node } : keptSince ? { node, keptSince } : undefined;
      this.#phase = 'over';
    }
    return undefined;
  }
}

/** Validates a line without a schema, for speed: an answer may have millions of lines. */
function lineOf({ source, time, stream, text }: Record<string, unknown>, sources: number): Line {
  const isKnown = typeof source === 'number' && Number.isInteger(source);
  if (!isKnown || source < 0 || source >= sources) throw malformed();
  if (typeof time !== 'string' || !TIME.test(time) || typeof text !== 'string') throw malformed();
  return { type: 'line', source, time, stream: stream === 'stderr' ? stream : 'stdout', text };
}

const malformed = (): SkeinError => new SkeinError('data-damaged', 'its answer is malformed');

function reasonOf(error: unknown, isListing: boolean): Omit<UnaskedNode, 'node'> {
  if (isListing && hasCode(error, 'remote-failed'))
    return { reason: 'outdated', message: OUTDATED };
  if (isListing && hasCode(error, 'peer-unreachable', 'deadline-exceeded'))
    return { reason: 'unreachable', message: 'it does not answer' };
  return { reason: 'failed', message: messageOf(error).slice(0, MESSAGE_CHARACTERS_MAX) };
}
