/**
 * Writes the ledger: the ConfigMap that records facts about each namespace's use of the shared
 * ingress Service, such as the hosts that it holds.
 */

import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import {
  LEDGER,
  LEFT,
  ledgerData,
  type NextLedger,
} from '../../common/routing/ownership/ledger.ts';
import { sameStatus } from '../../common/writes.ts';
import type { ControllerContext } from '../common/controller.ts';

/**
 * How long a namespace may reclaim a host that it stopped using. A new leader restarts this time.
 */
const RETURN_MS = 10 * 60_000;

export class LedgerWriter {
  readonly #context: ControllerContext;
  readonly #callAgain: (afterMs: number) => void;
  /** When each host was given up, keyed by namespace and fact. */
  #leftAtMs = new Map<string, number>();

  /** `callAgain` schedules another `write` for the time when a fact expires. */
  constructor(context: ControllerContext, callAgain: (afterMs: number) => void) {
    this.#context = context;
    this.#callAgain = callAgain;
  }

  /** Does nothing if the record has changed since it was read: another translation follows. */
  async write(next: NextLedger): Promise<void> {
    const { client, clock } = this.#context;
    const before = this.#leftAtMs;
    this.#leftAtMs = new Map();
    const lasts = (namespace: string, fact: string): boolean =>
      !fact.startsWith(LEFT) || this.#lasts(`${namespace} ${fact}`, before);
    const data = await runYielding(ledgerData(next, lasts), clock);
    const present = client.informer('ConfigMap').get(LEDGER);
    if (present?.metadata.resourceVersion !== next.before?.metadata.resourceVersion) return;
    if (present === undefined) await client.create('ConfigMap', { metadata: LEDGER, data });
    else if (!sameStatus(data, present.data ?? {}))
      await client.update('ConfigMap', { ...present, data });
  }

  #lasts(key: string, before: ReadonlyMap<string, number>): boolean {
    const nowMs = this.#context.clock.monotonicMs();
    const leftAtMs = before.get(key) ?? nowMs;
    this.#leftAtMs.set(key, leftAtMs);
    const remainingMs = leftAtMs + RETURN_MS - nowMs;
    if (remainingMs > 0) this.#callAgain(remainingMs);
    return remainingMs > 0;
  }
}
