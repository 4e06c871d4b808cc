/** Keeps one zone: transfers it, plans, and sends the changes. */

import type { EventRecorder } from '../../../src/client/events.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { NameServer } from '../common/rfc2136/name-server.ts';
import type { Zone } from '../common/rfc2136/zone.ts';
import { batchesOf, type Change, planZone, type ZoneInput } from './plan-zone.ts';
import type { Problem } from './sources/claims.ts';

export type ZoneKeeperDeps = {
  readonly server: NameServer;
  readonly clock: Clock;
  readonly events: EventRecorder;
  readonly logger: Logger;
};

export type ZoneKeeperOptions = {
  readonly apex: string;
  readonly settings: ZoneInput['settings'];
  /** The age at which the copy of the zone, and the server's refusals, are forgotten. */
  readonly repairMs: number;
};

export type ZoneResult = {
  readonly problems: readonly Problem[];
  /** A message about the first update that the server refused, if any. */
  readonly refusal: string | undefined;
  /** Whether another writer changed the zone between the transfer and the update. */
  readonly isStale: boolean;
};

export class ZoneKeeper {
  readonly #deps: ZoneKeeperDeps;
  readonly #options: ZoneKeeperOptions;
  /** The cached zone. Dropped with each update, so that the next plan sees the actual result. */
  #zone: Zone | undefined;
  #repairAtMs = 0;
  #targetless: ReadonlyMap<string, number> = new Map();
  /**
   * The updates that the server refused, by name. They are not sent again before the next repair,
   * unless they change.
   */
  readonly #refused = new Map<string, { readonly updates: string; readonly rcode: string }>();

  constructor(deps: ZoneKeeperDeps, options: ZoneKeeperOptions) {
    this.#deps = deps;
    this.#options = options;
  }

  /** Makes the zone match the claims; rejects as NameServer does. */
  async sync(
    claims: ZoneInput['claims'],
    { mayRemove, signal }: { readonly mayRemove: boolean; readonly signal: AbortSignal },
  ): Promise<ZoneResult> {
    const { server, clock } = this.#deps;
    const { apex, settings, repairMs } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs >= this.#repairAtMs) {
      this.#repairAtMs = nowMs + repairMs;
      this.#zone = undefined;
      this.#refused.clear();
    }
    this.#zone ??= await server.transfer(apex, signal);
    const input = { zone: this.#zone, claims, settings, targetless: this.#targetless, nowMs };
    const plan = await runYielding(planZone(input), clock);
    this.#targetless = plan.targetless;

    const due = plan.changes.filter((one) => (mayRemove || one.claim) && !this.#refusalOf(one));
    let isStale = false;
    for (const batch of batchesOf(due)) if (!(await this.#send(batch, signal))) isStale = true;

    const problems = [...plan.problems];
    let refusal: string | undefined;
    for (const change of plan.changes) {
      const message = this.#refusalOf(change);
      refusal ??= message;
      if (message && change.claim) problems.push({ object: change.claim.object, message });
    }
    return { problems, refusal, isStale };
  }

  /**
   * Returns false if a prerequisite failed. A failed batch is sent again name by name, because a
   * single name may be the cause.
   */
  async #send(batch: readonly Change[], signal: AbortSignal): Promise<boolean> {
    this.#zone = undefined;
    const prerequisites = batch.flatMap((change) => change.prerequisites);
    const updates = batch.flatMap((change) => change.updates);
    const { apex } = this.#options;
    const outcome = await this.#deps.server.update(apex, { prerequisites, updates }, signal);
    if (outcome.kind === 'applied') {
      for (const change of batch) this.#announce(change);
      return true;
    }
    if (batch.length > 1) {
      let isCurrent = true;
      for (const change of batch) if (!(await this.#send([change], signal))) isCurrent = false;
      return isCurrent;
    }
    if (outcome.kind === 'stale') return false;
    for (const { name } of batch)
      this.#refused.set(name, { updates: JSON.stringify(updates), rcode: outcome.rcode });
    return true;
  }

  #refusalOf({ name, updates }: Change): string | undefined {
    const refused = this.#refused.get(name);
    if (refused === undefined || refused.updates !== JSON.stringify(updates)) return undefined;
    const remedy = 'allow the key to update its A, AAAA, CNAME and TXT records; see the log there';
    return `The server refuses the update of ${name} (${refused.rcode}): ${remedy}`;
  }

  #announce({ name, claim }: Change): void {
    const { logger, events } = this.#deps;
    logger.info({ name, records: claim?.records }, `${claim ? 'published' : 'removed'} a DNS name`);
    if (claim) events.event(claim.object, 'Normal', 'DNSPublished', `Published ${name}`);
  }
}
