/** Collects the warnings of a translation. */

import type { KubeObject } from '../../../src/resources/types.ts';
import type { Warning } from './translation.ts';

const WARNINGS_PER_OBJECT_MAX = 32;
const MESSAGE_CHARACTERS_MAX = 1000;

/**
 * Collects warnings without duplicates. Each becomes an Event, so their number per object is
 * limited.
 */
export class Warnings {
  readonly list: Warning[] = [];
  readonly #messages = new Map<KubeObject, Set<string>>();

  add(object: KubeObject, reason: string, message: string): void {
    const known = this.#messages.get(object) ?? new Set();
    if (known.has(message) || known.size >= WARNINGS_PER_OBJECT_MAX) return;
    this.#messages.set(object, known.add(message));
    this.list.push({ object, reason, message: message.slice(0, MESSAGE_CHARACTERS_MAX) });
  }
}
