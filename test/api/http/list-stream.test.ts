/** A long list to a client that takes its time. */

import type { ServerResponse } from 'node:http';
import t from 'tap';
import { streamList } from '../../../src/api/http/list-stream.ts';
import type { StoredObject } from '../../../src/store/types.ts';

const ITEMS = 400;
/** Not a divisor of any piece, and one item larger than several pieces. */
const textOf = (n: number): string =>
  JSON.stringify({ n, text: 'x'.repeat(n === 7 ? 1e6 : 4_999) });

/** A connection that drains only when the writer waits for it, or at the end. */
class LateReader {
  #given: Uint8Array[] = [];
  #writes = 0;
  text = '';

  writeHead(): void {}

  /** Every third write finds room, and is read late all the same. */
  write(chunk: Uint8Array): boolean {
    this.#given.push(chunk);
    return ++this.#writes % 3 === 0;
  }

  end(chunk: Uint8Array): void {
    this.#given.push(chunk);
    this.read();
  }

  read(): void {
    for (const chunk of this.#given.splice(0)) this.text += Buffer.from(chunk).toString();
  }
}

t.test('list stream: a buffer is reused only after the client has read it', async (t) => {
  const reader = new LateReader();
  const items = Array.from({ length: ITEMS }, (_, n) => ({ bytes: Buffer.from(textOf(n)) }));
  await streamList(
    reader as unknown as ServerResponse,
    Buffer.from('{"items":['),
    items as unknown as StoredObject[],
    { bytesOf: ({ bytes }) => bytes, warnings: [], drained: async () => reader.read() },
  );
  const wanted = Array.from({ length: ITEMS }, (_, n) => textOf(n)).join(',');
  t.ok(reader.text === `{"items":[${wanted}]}\n`, 'the client reads the whole list');
});
