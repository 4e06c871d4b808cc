/**
 * Syncs one table of the kernel: applies diffs, verifies the table, and rebuilds it after a failed
 * transaction or an external change.
 */

import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { runYielding } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { observeTable, tableDifference } from './observed.ts';
import type { Nftables, NftListing } from './port.ts';
import type { RuleHealth } from './rule-health.ts';
import { deleteTableScript, renderTransaction } from './script.ts';
import { type FragmentChanges, type NftTable, tableId } from './table.ts';
import { Ruleset } from './transaction.ts';

export type TableSyncerDeps = {
  readonly nftables: Nftables;
  readonly clock: Clock;
  readonly log: Logger;
  /** Is told the outcome of each transaction. Default: a refusal is only logged. */
  readonly ruleHealth?: RuleHealth | undefined;
};

/**
 * Listing 100,000 elements takes libnftables seconds, during which no change is applied. A table
 * above this size pauses between listings, which keeps them below 1 % of the time.
 */
const LARGE_TABLE_ELEMENTS = 5000;
const REST_MS_PER_ELEMENT = 5;

/**
 * Counts the transactions of all syncers of this process. They are subtracted from the ruleset's
 * generation, so that one syncer's transaction does not make another syncer list its table.
 */
const syncerTransactions = new WeakMap<Nftables, number>();

/**
 * Deletes those of `tables` that have chains. Unlike `deleteTableScript` alone, it succeeds on a
 * kernel that lacks their family.
 */
export async function removeTables(nftables: Nftables, tables: readonly NftTable[]): Promise<void> {
  const listing = await nftables.list('chains');
  const present = tables.filter((table) => hasChains(listing, table));
  if (present.length > 0) await nftables.run(present.map(deleteTableScript).join('\n'));
}

function hasChains({ nftables }: NftListing, { family, name }: NftTable): boolean {
  return nftables.some(({ chain }) => chain?.['family'] === family && chain['table'] === name);
}

/** Calls must not overlap. The first `apply` replaces the table of a previous process atomically. */
export class TableSyncer {
  readonly #deps: TableSyncerDeps;
  readonly #table: NftTable;
  readonly #id: string;
  readonly #ruleset = new Ruleset();
  #inPlace = false;
  /** The count of foreign transactions at which the table was last known to be correct. */
  #verifiedAt: number | undefined;
  #nextListingMs = Number.NEGATIVE_INFINITY;

  constructor(deps: TableSyncerDeps, table: NftTable) {
    this.#deps = deps;
    this.#table = table;
    this.#id = tableId(table);
  }

  /** False until the first transaction has succeeded, and while a rebuild is pending. */
  get inPlace(): boolean {
    return this.#inPlace;
  }

  /**
   * Applies `changes`. Returns false if the transaction failed: the next call then rebuilds the
   * table, these changes included.
   */
  async apply(changes: FragmentChanges): Promise<boolean> {
    const { log, clock, ruleHealth } = this.#deps;
    const transaction = await runYielding(this.#ruleset.change(changes), clock);
    try {
      if (!this.#inPlace) await this.#rebuild();
      else await this.#run(await runYielding(renderTransaction(this.#table, transaction), clock));
      this.#inPlace = true;
      ruleHealth?.settled(this.#table);
    } catch (error) {
      log.error({ error, table: this.#id }, 'nftables rules were refused; rebuilding');
      this.#inPlace = false;
      ruleHealth?.refused(this.#table, messageOf(error));
    }
    return this.#inPlace;
  }

  /** Lists the table after foreign transactions; the next `apply` repairs any difference. */
  async verify(): Promise<void> {
    if (!this.#inPlace) return;
    const { nftables, log, clock } = this.#deps;
    const foreign = await this.#foreignTransactions();
    if (foreign !== undefined && foreign === this.#verifiedAt) return;
    if (clock.monotonicMs() < this.#nextListingMs && (await this.#hasChains())) return;
    const listing = await nftables.list(`table ${this.#id}`).catch(() => ({ nftables: [] }));
    const found = await runYielding(observeTable(listing), clock);
    const { added: wanted } = await runYielding(this.#ruleset.rebuild(), clock);
    const difference = await runYielding(tableDifference(wanted, found), clock);
    this.#verifiedAt = foreign;
    const { size } = found.elements;
    const restMs = size > LARGE_TABLE_ELEMENTS ? size * REST_MS_PER_ELEMENT : 0;
    this.#nextListingMs = clock.monotonicMs() + restMs;
    if (difference === undefined) return;
    log.warn(
      { difference, table: this.#id },
      'nftables rules were changed by someone else; rebuilding',
    );
    this.#inPlace = false;
  }

  async #hasChains(): Promise<boolean> {
    const listing = await this.#deps.nftables.list('chains').catch(() => ({ nftables: [] }));
    return hasChains(listing, this.#table);
  }

  async #foreignTransactions(): Promise<number | undefined> {
    const { nftables } = this.#deps;
    const generation = await nftables.generation?.();
    if (generation === undefined) return undefined;
    return generation - (syncerTransactions.get(nftables) ?? 0);
  }

  async #run(script: string): Promise<void> {
    if (script === '') return;
    const { nftables } = this.#deps;
    await nftables.run(script);
    syncerTransactions.set(nftables, (syncerTransactions.get(nftables) ?? 0) + 1);
  }

  /** Replaces the whole table in one transaction. Established connections live on in conntrack. */
  async #rebuild(): Promise<void> {
    const { log, clock } = this.#deps;
    const transaction = await runYielding(this.#ruleset.rebuild(), clock);
    const content = await runYielding(renderTransaction(this.#table, transaction), clock);
    this.#verifiedAt = await this.#foreignTransactions();
    await this.#run(`${deleteTableScript(this.#table)}\nadd table ${this.#id}\n${content}`);
    const { chains, elements } = transaction.added;
    log.info(
      { table: this.#id, chains: chains.length, elements: elements.length },
      'nftables rules are in place',
    );
  }
}
