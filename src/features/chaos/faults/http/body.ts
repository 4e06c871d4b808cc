/** Reads the heads and bodies of HTTP/1 messages from a `Link`. */

import { SkeinError } from '../../../../lib/errors.ts';
import { type Framing, type Head, mayBeHead } from './head.ts';
import type { Link } from './link.ts';

/** Bytes of a body, exactly as they arrived. `isContent` is false for chunk sizes and trailers. */
export type Piece = { readonly bytes: Buffer; readonly isContent: boolean };

export type Pieces = AsyncGenerator<Piece, void>;

const HEAD_BYTES_MAX = 64 * 1024;
const LINE_BYTES_MAX = 8 * 1024;

/** Reads a message's head. If `parse` returns undefined, so does this, and no input is consumed. */
export async function readHead<H extends Head>(
  link: Link,
  parse: (text: string) => H | undefined,
): Promise<H | undefined> {
  const text = await link.readThrough(/\n\r?\n/, HEAD_BYTES_MAX, mayBeHead);
  if (text === undefined) return undefined;
  const head = parse(text);
  if (head === undefined) link.unread(text);
  return head;
}

/** Yields the body that follows a head. Throws stream-closed if it is cut off or malformed. */
export async function* readBody(link: Link, framing: Framing): Pieces {
  if (framing === 'chunked') return yield* readChunks(link);
  for (let left = framing === 'until-close' ? Infinity : framing; left > 0; ) {
    const bytes = await link.read(left);
    if (bytes === undefined && framing === 'until-close') return;
    if (bytes === undefined) throw brokenBody();
    left -= bytes.length;
    yield { bytes, isContent: true };
  }
}

async function* readChunks(link: Link): Pieces {
  async function* line(): AsyncGenerator<Piece, string> {
    const text = await link.readThrough(/\n/, LINE_BYTES_MAX);
    if (!text?.endsWith('\r\n')) throw brokenBody();
    yield { bytes: Buffer.from(text, 'latin1'), isContent: false };
    return text.slice(0, -2);
  }
  for (;;) {
    const [digits] = /^[\da-f]{1,12}(?=[; \t]|$)/i.exec(yield* line()) ?? [];
    if (digits === undefined) throw brokenBody();
    const size = Number.parseInt(digits, 16);
    if (size === 0) break;
    yield* readBody(link, size);
    if ((yield* line()) !== '') throw brokenBody();
  }
  for (let trailer = yield* line(); trailer !== ''; ) trailer = yield* line();
}

const brokenBody = () => new SkeinError('stream-closed', 'a body is cut off or malformed');
