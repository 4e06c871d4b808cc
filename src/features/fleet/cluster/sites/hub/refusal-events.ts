/** Events about refused clusters that have no Site. Only these tell the hub's users a key to accept. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';

type Components = Pick<ControllerContext, 'clock' | 'events'>;

/** An event is deleted after an hour, and a person may come days later. */
const REPEAT_MS = 1_200_000;
/** In that time; the holder of a token can make up any number of keys. */
const EVENTS_MAX = 500;

export class RefusalEvents {
  readonly #components: Components;
  readonly #reason: string;
  /** The keys with an event since `#sinceMs`. */
  readonly #keys = new Set<string>();
  #sinceMs = -Infinity;

  constructor(components: Components, reason: string) {
    this.#components = components;
    this.#reason = reason;
  }

  /** Records the message, unless the key has had one lately. */
  maybeRecord(site: string, key: string, message: string): void {
    const { clock, events } = this.#components;
    if (clock.monotonicMs() - this.#sinceMs >= REPEAT_MS) {
      this.#sinceMs = clock.monotonicMs();
      this.#keys.clear();
    }
    if (this.#keys.has(key) || this.#keys.size >= EVENTS_MAX) return;
    this.#keys.add(key);
    const subject = { apiVersion: 'skein.io/v1', kind: 'Site', metadata: { name: site } };
    events.event(subject, 'Warning', this.#reason, message);
  }
}
