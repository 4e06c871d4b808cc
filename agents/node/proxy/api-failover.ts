/**
 * Keeps this node's clients of the Service `kubernetes` on a replica that works. See "The Service
 * `kubernetes`" in the README.
 */

import { isDeepStrictEqual } from 'node:util';
import type { ReconcileResult } from '../../../src/client/types.ts';
import type { Timer } from '../../../src/lib/clock.ts';
import { API_RESET_DELAY_MS } from '../../common/api-replicas.ts';
import type { FlowEnd } from '../common/conntrack.ts';
import type { OwnApi } from '../common/members.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import { deleteTableScript } from '../common/nftables/script.ts';
import { TableSyncer } from '../common/nftables/table-syncer.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import {
  type ApiRoute,
  hasLostBackend,
  isStranded,
  OWN_API_TABLE,
  ownApiFragment,
} from './api-route.ts';
import type { ApiGuard, ProxyKernel } from './ports.ts';

export type ApiFailoverDeps = NodeAgentContext & {
  readonly kernel: Pick<ProxyKernel, 'nftables' | 'resetConnections' | 'guardApi'>;
  readonly ruleHealth: RuleHealth;
  /** Undefined on a worker. */
  readonly ownApi: OwnApi | undefined;
};

/** The table OWN_API_TABLE, and the guard without which that table must not exist. */
type Preference = {
  readonly own: FlowEnd;
  readonly guard: ApiGuard;
  readonly table: TableSyncer;
  beats: Timer;
};

/** A timer sends the heartbeats, because a reconciler would queue behind all other reconcilers. */
const BEAT_MS = 1000;
const DONE = { kind: 'done' } as const;

/** One for each start of the proxy. */
export class ApiFailover {
  readonly #deps: ApiFailoverDeps;
  readonly #preferences: SyncQueue;
  readonly #resets: SyncQueue;
  #route: ApiRoute | undefined;
  #preference: Preference | undefined;
  /** True at the start too: the guard of the previous process may have failed. */
  #mayHaveTable = true;
  /** When the route last lost a backend. */
  #lostMs = Number.NEGATIVE_INFINITY;

  constructor(deps: ApiFailoverDeps) {
    this.#deps = deps;
    this.#preferences = syncQueue(deps, { name: 'proxy-own-api', run: () => this.#prefer() });
    this.#resets = syncQueue(deps, { name: 'proxy-api-resets', run: () => this.#reset() });
    deps.defer(() => this.#withdraw());
    if (deps.ownApi) deps.defer(deps.ownApi.follow(() => this.#preferences.request()));
  }

  /** Call when the proxy's table has the rules of `route`; undefined without the Service. */
  routed(route: ApiRoute | undefined): void {
    const before = this.#route;
    if (route === before) return;
    this.#route = route;
    this.#preferences.request();
    // After a time without backends, connections may remain from older rules, such as those of the
    // previous process.
    if (route === undefined || (before?.backends.length && !hasLostBackend(before, route))) return;
    this.#lostMs = this.#deps.clock.monotonicMs();
    this.#resets.request(API_RESET_DELAY_MS);
  }

  /** Repairs the table if another program has changed it. */
  verify(): void {
    if (this.#preference !== undefined) this.#preferences.request();
  }

  async #prefer(): Promise<ReconcileResult> {
    const route = this.#route;
    const own = this.#deps.ownApi?.isFit() ? route?.own : undefined;
    if (own === undefined || !isDeepStrictEqual(own, this.#preference?.own)) await this.#withdraw();
    if (route === undefined || own === undefined) return DONE;
    this.#preference ??= this.#guard(own);
    const { table } = this.#preference;
    this.#mayHaveTable = true;
    await table.verify();
    const isApplied = await table.apply(new Map([['own', ownApiFragment(route.frontend, own)]]));
    return isApplied ? DONE : { kind: 'retry', reason: 'nftables refused the rules' };
  }

  #guard(own: FlowEnd): Preference {
    const { kernel, clock, log } = this.#deps;
    const guard = kernel.guardApi(own);
    const beat = (): void => {
      preference.beats = clock.after(BEAT_MS, beat);
      guard.beat();
    };
    const table = new TableSyncer({ ...this.#deps, nftables: kernel.nftables }, OWN_API_TABLE);
    const preference = { own, guard, table, beats: clock.after(BEAT_MS, beat) };
    void guard.ended.then(() => {
      if (this.#preference !== preference) return;
      log.warn({}, "the guard of this node's API has ended, as after a stall of this process");
      preference.beats.cancel();
      this.#preference = undefined;
      this.#preferences.request(BEAT_MS);
    });
    return preference;
  }

  async #withdraw(): Promise<void> {
    if (this.#mayHaveTable) await this.#deps.kernel.nftables.run(deleteTableScript(OWN_API_TABLE));
    this.#mayHaveTable = false;
    this.#deps.ruleHealth.settled(OWN_API_TABLE);
    this.#preference?.beats.cancel();
    this.#preference?.guard.dismiss();
    this.#preference = undefined;
  }

  async #reset(): Promise<ReconcileResult> {
    const { kernel, clock, log } = this.#deps;
    const route = this.#route;
    // Without any backend, a client could not connect again.
    if (route === undefined || route.backends.length === 0) return DONE;
    const afterMs = this.#lostMs + API_RESET_DELAY_MS - clock.monotonicMs();
    if (afterMs > 0) return { kind: 'again', afterMs };
    const connections = await kernel.resetConnections((flow) => isStranded(route, flow));
    if (connections > 0) {
      log.info({ connections }, 'reset the connections to a replica that serves the API no more');
    }
    return DONE;
  }
}
