/** Finds autoscalers that select the same pods, and would undo each other's changes. */

import { parseKey } from '../../../src/client/keys.ts';
import { endsStep, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { matchesSelector } from '../../../src/resources/common/labels.ts';
import type { Pod } from '../../common/kinds.ts';

export type Selector = Parameters<typeof matchesSelector>[0];

/** The most rivals that are named in a condition. */
const RIVALS_MAX = 3;

/** The selector of each autoscaler's target, as of the autoscaler's last evaluation. */
export class TargetSelectors {
  readonly #byNamespace = new Map<string, Map<string, Selector>>();

  set(key: string, selector: Selector): void {
    const { namespace = '', name } = parseKey(key);
    const selectors = this.#byNamespace.get(namespace) ?? new Map<string, Selector>();
    this.#byNamespace.set(namespace, selectors.set(name, selector));
  }

  delete(key: string): void {
    const { namespace = '', name } = parseKey(key);
    const selectors = this.#byNamespace.get(namespace);
    selectors?.delete(name);
    if (selectors?.size === 0) this.#byNamespace.delete(namespace);
  }

  /** The names of other autoscalers than `key` that select one of `pods`. */
  *rivalsOf(key: string, pods: readonly Pod[]): Steps<string[]> {
    const { namespace = '', name } = parseKey(key);
    const rivals: string[] = [];
    for (const [other, selector] of this.#byNamespace.get(namespace) ?? []) {
      if (other === name) continue;
      for (const { metadata } of pods) {
        if (endsStep()) yield;
        if (!matchesSelector(selector, metadata.labels)) continue;
        rivals.push(other);
        break;
      }
      if (rivals.length === RIVALS_MAX) break;
    }
    return rivals.sort();
  }
}
