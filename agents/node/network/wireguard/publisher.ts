/** Writes this node's key record to its Node. */

import type { Client } from '../../../../src/client/types.ts';
import { abortableWait } from '../../../../src/lib/async.ts';
import { KEYS_ANNOTATION } from '../encryption.ts';

export type PublisherDeps = {
  readonly client: Pick<Client, 'informer' | 'patch'>;
  readonly signal: AbortSignal;
  /** Asks for a reconcile. */
  readonly pathsChanged: () => void;
};

export class RecordPublisher {
  readonly #deps: PublisherDeps;
  readonly #key: { readonly name: string };
  #write: { readonly text: string | undefined; readonly done: Promise<unknown> } | undefined;
  #interruption = Promise.withResolvers<void>();

  constructor(deps: PublisherDeps, nodeName: string) {
    this.#deps = deps;
    this.#key = { name: nodeName };
  }

  /** Sets or removes the annotation. Rejects with the write's error, or with aborted. */
  async publish(text: string | undefined): Promise<void> {
    const { client, signal, pathsChanged } = this.#deps;
    const present = client.informer('Node').get(this.#key)?.metadata.annotations?.[KEYS_ANNOTATION];
    try {
      if (present === text) return;
      if (this.#write === undefined || this.#write.text !== text) {
        const body = { metadata: { annotations: { [KEYS_ANNOTATION]: text ?? null } } };
        const done = client.patch('Node', this.#key, { type: 'merge', body }).finally(() => {
          if (this.#write?.done === done) this.#write = undefined;
        });
        this.#write = { text, done };
      }
      const { done } = this.#write;
      await abortableWait(Promise.race([done, this.#interruption.promise]), signal);
      done.catch(() => pathsChanged());
    } finally {
      this.#interruption = Promise.withResolvers();
    }
  }

  /**
   * Lets the current or next `publish` resolve while its write goes on: a new path must not wait for
   * a quorum. If that write fails, a reconcile is asked for.
   */
  stopWaiting(): void {
    this.#interruption.resolve();
  }
}
