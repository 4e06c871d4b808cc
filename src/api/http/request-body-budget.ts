/**
 * Memory limit for large request bodies, from their first byte until the response. When the limit
 * is exceeded, the body that has been arriving for longest is refused, so that slow senders do not
 * block other writes. Small ones are always accepted.
 */

import { receiveBody } from './body.ts';
import { tooManyRequests } from './errors.ts';
import type { Exchange } from './exchange.ts';
import { bodyStreamOf } from './request.ts';

const BYTES_MAX = 128 * 1024 * 1024;
/** Bodies that are known to be smaller are not counted. */
const SMALL_BYTES = 64 * 1024;

type LargeBody = { bytes: number; readonly refuse: () => void };

/** One per server. */
export class RequestBodyBudget {
  readonly #bytesMax: number;
  /** Bodies that are still arriving, the oldest first. */
  readonly #arriving = new Set<LargeBody>();
  #bytes = 0;

  /** @param bytesMax of all large bodies. Default 128 MiB. */
  constructor(bytesMax = BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Resolves when the body of a request is complete or refused, which `readBody` reports; undefined
   * if it has none.
   */
  arrival({ request, response }: Pick<Exchange, 'request' | 'response'>) {
    const { 'content-length': declared, 'transfer-encoding': encoding } = request.headers;
    if (encoding === undefined && (declared === undefined || declared === '0')) return undefined;
    const arrival = receiveBody(request);
    const settled = arrival.bytes.then(ignore, ignore);
    if (encoding === undefined && Number(declared) <= SMALL_BYTES) return settled;
    const large: LargeBody = { bytes: 0, refuse: () => arrival.refuse(tooManyRequests()) };
    this.#arriving.add(large);
    bodyStreamOf(request).on('data', (chunk: Buffer) => {
      if (!this.#arriving.has(large)) return;
      large.bytes += chunk.length;
      this.#bytes += chunk.length;
      this.#makeRoom();
    });
    response.once('close', () => {
      this.#arriving.delete(large);
      this.#bytes -= large.bytes;
      large.bytes = 0;
    });
    return settled.then(() => void this.#arriving.delete(large));
  }

  #makeRoom(): void {
    for (const longest of this.#arriving) {
      if (this.#bytes <= this.#bytesMax) return;
      this.#arriving.delete(longest);
      this.#bytes -= longest.bytes;
      longest.bytes = 0;
      longest.refuse();
    }
  }
}

function ignore(): void {}
