/** Replaces and patches bodies, within a limit of memory. */

import { brotliDecompressSync, unzipSync } from 'node:zlib';
import { parseJson } from '../../../../lib/exact-json.ts';
import { mergeJson } from '../../../../lib/merge-json.ts';
import type { Piece, Pieces } from './body.ts';
import { type Head, listOf, withFields } from './head.ts';
import type { HttpFault } from './http-fault.ts';

export type Message<H extends Head> = {
  readonly head: H;
  /** The original body, which may still be arriving. */
  readonly pieces: Pieces;
  /** If set, it is sent in place of the pieces. */
  readonly body?: Buffer;
};

/** Larger bodies are not patched. */
const BODY_BYTES_MAX = 1024 * 1024;
/** The most bytes buffered over all connections. Beyond it, bodies pass unpatched. */
const HELD_BYTES_MAX = 32 * BODY_BYTES_MAX;
/** The memory that is counted for each buffered piece in addition to its bytes. */
const PIECE_BYTES = 128;

/** Changes the bodies of one fault's messages. */
export class BodyChanger {
  readonly #replacement: Buffer | undefined;
  readonly #patch: unknown;
  #heldBytes = 0;

  constructor({ replace, patch }: HttpFault) {
    this.#patch = patch?.body && parseJson(patch.body.value);
    const body = replace?.body === undefined ? undefined : Buffer.from(replace.body, 'base64');
    this.#replacement = body && (this.#patched(body, '') ?? body);
  }

  /** False if the fault leaves all bodies as they are. */
  get changesBodies(): boolean {
    return this.#replacement !== undefined || this.#patch !== undefined;
  }

  /** The message with its new body, or with the old one if that cannot be patched. */
  async change<H extends Head>(message: Message<H>): Promise<Message<H>> {
    if (this.#replacement !== undefined) return withBody(message, this.#replacement);
    const { head, pieces } = message;
    const isStream = listOf(head, 'content-type').startsWith('text/event-stream');
    if (this.#patch === undefined || isStream) return message;
    const { held, isWhole } = await this.#hold(pieces);
    const content = Buffer.concat(held.filter((one) => one.isContent).map(({ bytes }) => bytes));
    const body = isWhole && this.#patched(content, listOf(head, 'content-encoding'));
    return body ? withBody(message, body) : { head, pieces: replay(held, pieces) };
  }

  async #hold(pieces: Pieces): Promise<{ held: Piece[]; isWhole: boolean }> {
    const held: Piece[] = [];
    let ownBytes = 0;
    try {
      while (ownBytes <= BODY_BYTES_MAX && this.#heldBytes <= HELD_BYTES_MAX) {
        const { done, value } = await pieces.next();
        if (done) return { held, isWhole: true };
        held.push(value);
        ownBytes += value.bytes.length + PIECE_BYTES;
        this.#heldBytes += value.bytes.length + PIECE_BYTES;
      }
      return { held, isWhole: false };
    } finally {
      this.#heldBytes -= ownBytes;
    }
  }

  /** Returns the patched content, or undefined if there is no patch or the content is not JSON. */
  #patched(content: Buffer, encoding: string): Buffer | undefined {
    if (this.#patch === undefined) return undefined;
    try {
      const decompress = encoding === 'br' ? brotliDecompressSync : unzipSync;
      const isPlain = encoding === '' || encoding === 'identity';
      const text = isPlain ? content : decompress(content, { maxOutputLength: BODY_BYTES_MAX });
      return Buffer.from(JSON.stringify(mergeJson(parseJson(text.toString()), this.#patch)));
    } catch {
      return undefined;
    }
  }
}

/** Returns the message with a new body, and with header fields that match that body. */
export function withBody<H extends Head>({ head, pieces }: Message<H>, body: Buffer): Message<H> {
  const fields = {
    'Content-Length': String(body.length),
    'Transfer-Encoding': undefined,
    'Content-Encoding': undefined,
  };
  return { head: withFields(head, fields), pieces, body };
}

async function* replay(held: Piece[], rest: Pieces): Pieces {
  yield* held.splice(0);
  yield* rest;
}
