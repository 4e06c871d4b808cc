/** Writes the record of what each namespace has at the shared entrance. */

import type { ControllerContext } from '../common/controller.ts';
import {
  type Facts,
  LEDGER,
  LEFT,
  ledgerData,
  type NextLedger,
} from '../common/routing/ownership/ledger.ts';
import { sameStatus } from '../common/writes.ts';

/** How long a namespace may return to a host that it has left. A new leader counts anew. */
const RETURN_MS = 10 * 60_000;

export class LedgerWriter {
  readonly #context: ControllerContext;
  readonly #callAgain: (afterMs: number) => void;
  /** By namespace and fact. */
  #leftAtMs = new Map<string, number>();

  /** `callAgain` asks for another `write`, at which a fact expires. */
  constructor(context: ControllerContext, callAgain: (afterMs: number) => void) {
    this.#context = context;
    this.#callAgain = callAgain;
  }

  /** Does nothing if the record has changed since it was read: another translation follows. */
  async write({ facts, before }: NextLedger): Promise<void> {
    const { client } = this.#context;
    const present = client.informer('ConfigMap').get(LEDGER);
    if (present?.metadata.resourceVersion !== before?.metadata.resourceVersion) return;
    const data = ledgerData({ facts: this.#withoutExpired(facts), before });
    if (present === undefined) await client.create('ConfigMap', { metadata: LEDGER, data });
    else if (!sameStatus(data, present.data ?? {}))
      await client.update('ConfigMap', { ...present, data });
  }

  #withoutExpired(facts: Facts): Facts {
    const nowMs = this.#context.clock.monotonicMs();
    const before = this.#leftAtMs;
    this.#leftAtMs = new Map();
    const lasts = (namespace: string, fact: string): boolean => {
      if (!fact.startsWith(LEFT)) return true;
      const key = `${namespace} ${fact}`;
      const leftAtMs = before.get(key) ?? nowMs;
      this.#leftAtMs.set(key, leftAtMs);
      const remainingMs = leftAtMs + RETURN_MS - nowMs;
      if (remainingMs > 0) this.#callAgain(remainingMs);
      return remainingMs > 0;
    };
    return new Map(
      [...facts].map(([namespace, own]) => [
        namespace,
        new Set([...own].filter((fact) => lasts(namespace, fact))),
      ]),
    );
  }
}
