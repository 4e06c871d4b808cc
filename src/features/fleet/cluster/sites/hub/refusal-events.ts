/**
 * Records events about refused clusters that have no Site. Only from these events can the hub's
 * users learn the key to pass to `skein fleet accept`.
 */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';

type Components = Pick<ControllerContext, 'clock' | 'events'>;

/**
 * How often the event for a key is repeated. Events are deleted after an hour, but a person may
 * look only days later.
 */
const REPEAT_MS = 1_200_000;
/** The limit of events per `REPEAT_MS`. The holder of a token can make up any number of keys. */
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
