/** A JSON document of a backend, fetched on demand; a slow backend hardly delays those who ask. */

import { hash } from 'node:crypto';
import { withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';

export type DocumentSource<T> = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly fetch: () => Promise<Buffer>;
  /** Rejects for a malformed document. */
  readonly read: (document: unknown) => Promise<T>;
};

const FRESH_MS = 10_000;
/** How long callers wait for a fetch, counted from its start. The fetch continues after that. */
const PATIENCE_MS = 1000;

/** Keeps the last good value, and the same object while the text is the same. */
export class CachedDocument<T> {
  readonly #source: DocumentSource<T>;
  #value: T | undefined;
  #digest = '';
  #askedMs = Number.NEGATIVE_INFINITY;
  #asked: Promise<void> | undefined;

  constructor(source: DocumentSource<T>) {
    this.#source = source;
  }

  get value(): T | undefined {
    return this.#value;
  }

  /** The value. If it is stale, fetches it again and waits up to PATIENCE_MS. Never rejects. */
  async recent(): Promise<T | undefined> {
    const { clock, logger } = this.#source;
    if (clock.monotonicMs() - this.#askedMs >= FRESH_MS) {
      this.#askedMs = clock.monotonicMs();
      const patience = { deadlineMs: PATIENCE_MS, clock, what: 'the request' };
      this.#asked = withDeadline(() => this.reload(), patience).catch((error: unknown) => {
        logger.debug({ error: messageOf(error) }, 'an aggregated API did not send a document');
      });
    }
    await this.#asked;
    return this.#value;
  }

  /** Fetches it now. Rejects if the fetch does; a malformed document is logged once. */
  async reload(): Promise<void> {
    const { fetch, read, logger } = this.#source;
    const text = await fetch();
    const digest = hash('sha256', text);
    if (digest === this.#digest) return;
    try {
      this.#value = await read(JSON.parse(text.toString()));
    } catch (error) {
      logger.warn({ error: messageOf(error) }, 'a document of an aggregated API is malformed');
    }
    this.#digest = digest;
  }
}
