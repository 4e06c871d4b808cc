/**
 * Syncs the kernel's table: applies diffs, verifies the table, and rebuilds it after a failed
 * transaction or an external change.
 */

import type { Clock } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import { inSlices } from '../../../src/lib/slices.ts';
import { type ObservedTable, observeTable, tableDifference } from './observed.ts';
import type { Nftables } from './ports.ts';
import {
  type BaseOptions,
  baseScript,
  type Fragment,
  NODES_CHAIN,
  nodesScript,
  TABLE,
} from './ruleset.ts';
import { type NftCommand, Ruleset, renderCommands } from './transaction.ts';

export type TableSyncerDeps = {
  readonly nftables: Nftables;
  readonly clock: Clock;
  readonly log: Logger;
};

const NOTHING: ObservedTable = { chains: new Map(), sets: new Set(), elements: new Map() };

/** Calls must not overlap. */
export class TableSyncer {
  readonly #deps: TableSyncerDeps;
  readonly #base: BaseOptions;
  readonly #ruleset = new Ruleset();
  /** The base's chains and sets, as the kernel showed them when they were made. */
  #baseObserved = NOTHING;
  #rebuild = true;
  /** The generation at which the table was last known to be correct. */
  #verifiedGeneration: number | undefined;

  constructor(deps: TableSyncerDeps, base: BaseOptions) {
    this.#deps = deps;
    this.#base = base;
  }

  /** False until the first transaction has succeeded, and while a rebuild is pending. */
  get inPlace(): boolean {
    return !this.#rebuild;
  }

  /**
   * Exempts the nodes' ports in the table of a previous process, if there is one. Runs before the
   * informers sync, which they never would with the mesh's port captured. Never rejects.
   */
  async protect(nodes: Fragment): Promise<void> {
    const { nftables, log } = this.#deps;
    const has = (chain: string) =>
      nftables.list(`chain ip ${TABLE} ${chain}`).then(
        () => true,
        () => false,
      );
    try {
      if (!(await has('prerouting')) || !(await has('output'))) return;
      await nftables.run(nodesScript(nodes, { exists: await has(NODES_CHAIN) }));
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'the previous service rules may block the mesh port');
    }
  }

  /**
   * Applies `changes` (owner to fragment; undefined removes). Returns false if the transaction
   * failed: the next call then rebuilds the table, these changes included.
   */
  async apply(changes: ReadonlyMap<string, Fragment | undefined>): Promise<boolean> {
    const { log, clock } = this.#deps;
    const commands = await inSlices(this.#ruleset.change(changes), clock);
    try {
      if (this.#rebuild) await this.#build();
      else if (commands.length > 0) await this.#run(commands);
      return true;
    } catch (error) {
      log.error({ error, commands: commands.length }, 'service rules were refused; rebuilding');
      this.#rebuild = true;
      return false;
    }
  }

  /** Lists the table if the generation has changed; the next `apply` repairs any difference. */
  async verify(): Promise<void> {
    if (this.#rebuild) return;
    const { nftables, log, clock } = this.#deps;
    const generation = await nftables.generation?.();
    if (generation !== undefined && generation === this.#verifiedGeneration) return;
    const found = await this.#observe().catch(() => NOTHING);
    const difference = await inSlices(tableDifference(await this.#wanted(), found), clock);
    this.#verifiedGeneration = difference === undefined ? generation : undefined;
    if (difference === undefined) return;
    log.warn({ difference }, 'service rules were changed by someone else; rebuilding');
    this.#rebuild = true;
  }

  /** Runs one transaction. The table stays verified if no other transaction came between. */
  async #run(commands: readonly NftCommand[]): Promise<void> {
    const { nftables, clock } = this.#deps;
    const script = await inSlices(renderCommands(commands), clock);
    const before = await nftables.generation?.();
    await nftables.run(script);
    if (before === undefined || before !== this.#verifiedGeneration) return;
    const after = await nftables.generation?.();
    if (after === before + 1) this.#verifiedGeneration = after;
  }

  async #observe(): Promise<ObservedTable> {
    const { nftables, clock } = this.#deps;
    return inSlices(observeTable(await nftables.list(`table ip ${TABLE}`)), clock);
  }

  async #wanted(): Promise<ObservedTable> {
    const own = await inSlices(this.#ruleset.observed(), this.#deps.clock);
    return {
      chains: new Map([...this.#baseObserved.chains, ...own.chains]),
      sets: new Set([...this.#baseObserved.sets, ...own.sets]),
      elements: own.elements,
    };
  }

  /** Replaces the whole table in one transaction. Established connections live on: they are in conntrack. */
  async #build(): Promise<void> {
    const { nftables, log, clock } = this.#deps;
    const commands = await inSlices(this.#ruleset.rebuild(), clock);
    const script = [
      `add table ip ${TABLE}`,
      `delete table ip ${TABLE}`,
      `add table ip ${TABLE}`,
      baseScript(this.#base),
      await inSlices(renderCommands(commands), clock),
    ];
    await nftables.run(script.join('\n'));
    this.#rebuild = false;
    this.#verifiedGeneration = undefined;
    const own = await inSlices(this.#ruleset.observed(), clock);
    log.info(
      { chains: own.chains.size, elements: own.elements.size },
      'service rules are in place',
    );
    try {
      const { chains, sets } = await this.#observe();
      this.#baseObserved = {
        chains: new Map([...chains].filter(([name]) => !own.chains.has(name))),
        sets: new Set([...sets].filter((name) => !own.sets.has(name))),
        elements: new Map(),
      };
    } catch (error) {
      // Then only the Services' fragments are verified.
      log.debug({ error: messageOf(error) }, 'the service rules could not be read back');
    }
  }
}
