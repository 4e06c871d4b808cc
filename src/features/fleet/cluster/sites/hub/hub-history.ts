/** Detects that a hub was restored, and then stops trusting its tokens and Sites. See ../README.md. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { ifFound } from '../../../../../../agents/common/writes.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { TimeBudget } from '../../../../../lib/event-loop/time-budget.ts';
import { patchSiteStatus, sitesOf } from '../../common/site-objects.ts';
import {
  changeIdentity,
  hubIdentityIn,
  isMarkedRestored,
  revocationOf,
  withRevoked,
} from './hub-identity.ts';
import { type Receipt, readReceipt } from './receipt.ts';
import { findToken, saveToken, tokenIds, tokenSecret } from './tokens.ts';

export class HubHistory {
  readonly #context: ControllerContext;
  /** The revocations that have already been looked up. Thousands of sites present the same ones. */
  readonly #checked = new Set<string>();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  /**
   * Returns the receipt in a hello if this hub has issued it. If the receipt lists revocations of
   * Sites or tokens that still exist, the hub has lost them in a restore, and stores them again.
   */
  async learnFrom(text: string | undefined): Promise<Receipt | undefined> {
    const { client } = this.#context;
    const identity = hubIdentityIn(client);
    const receipt = identity && readReceipt(identity, text);
    if (identity === undefined || receipt === undefined) return undefined;
    const known = new Set(identity.revoked);
    const unknown = new Set(receipt.revoked).difference(known).difference(this.#checked);
    const lost = unknown.size > 0 ? await this.#stillExisting(unknown) : [];
    if (lost.length > 0) {
      // The epoch grows with each known restore. If the receipt is from an earlier epoch, such a
      // restore explains the loss, and the hub is not marked as restored again.
      const isNews = receipt.epoch >= (identity.epoch ?? 0);
      await changeIdentity(client, withRevoked(lost), isNews ? { isRestored: true } : {});
    }
    for (const one of unknown) this.#checked.add(one);
    return receipt;
  }

  /** Marks the hub as restored, which ends `runHub`. Its next run begins with `distrustAll`. */
  markRestored(): Promise<void> {
    return changeIdentity(this.#context.client, (same) => same, { isRestored: true });
  }

  /** Keeps a hello that is under way from being welcomed while this run ends. */
  throwIfRestored(): void {
    const { client, signal } = this.#context;
    if (signal.aborted || isMarkedRestored(client))
      throw new SkeinError('not-admitted', 'the hub is starting again', { retryable: true });
  }

  /**
   * Voids all tokens, and sets all Sites to Pending until a person accepts them. The mark of the
   * restore is removed last, so that all of this is repeated after a crash.
   */
  async distrustAll(): Promise<void> {
    const { client, clock, logger } = this.#context;
    logger.warn({}, 'this hub was restored, and refuses its sites; see "skein fleet status"');
    const nowMs = clock.nowMs();
    for (const id of tokenIds(client)) {
      const record = findToken(client, id);
      if (record === undefined) continue;
      const expiresMs = Math.min(record.expiresMs, nowMs);
      await saveToken(client, { ...record, expiresMs, isVoid: true });
    }
    for (const { name } of [...sitesOf(client).keys()]) {
      await ifFound(patchSiteStatus(client, name, { readmission: 'Pending' }));
    }
    await changeIdentity(
      client,
      (identity) => ({ ...identity, epoch: Math.max(nowMs, (identity.epoch ?? 0) + 1) }),
      { isRestored: false },
    );
  }

  async #stillExisting(revoked: ReadonlySet<string>): Promise<string[]> {
    const { client, clock } = this.#context;
    const budget = TimeBudget.shared(clock, 'reconcilers');
    const existing: string[] = [];
    for (const [informer, keys] of [
      [sitesOf(client), [...sitesOf(client).keys()]],
      [client.informer('Secret'), tokenIds(client).map(tokenSecret)],
    ] as const) {
      for (const key of keys) {
        while (budget.isSpent) await budget.yieldNow();
        const object = informer.get(key);
        if (object && revoked.has(revocationOf(object))) existing.push(revocationOf(object));
      }
    }
    return existing;
  }
}
