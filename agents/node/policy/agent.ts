/**
 * The network policy agent: keeps the table in sync while the cluster has a NetworkPolicy, and lets
 * a new pod wait for its rules. The table of a previous process stays until it is replaced.
 */

import { abortableWait } from '../../../src/lib/async.ts';
import { backoffMs } from '../../../src/lib/backoff.ts';
import type { Timer } from '../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { entropyRandom } from '../../../src/lib/random.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import type { NftTable } from '../common/nftables/table.ts';
import {
  removeTables,
  TableSyncer,
  type TableSyncerDeps,
} from '../common/nftables/table-syncer.ts';
import { waitForReplica } from '../common/replica.ts';
import type { DesiredPolicies, DesiredPoliciesDeps, PolicyOptions, Sandbox } from './desired.ts';
import { Quarantine } from './quarantine.ts';

export type PolicyAgentDeps = TableSyncerDeps &
  DesiredPoliciesDeps & {
    /** Decides when a refusal of the table has lasted long enough for a quarantine. */
    readonly ruleHealth: RuleHealth;
    /** The sandboxes of this node by container id. */
    readonly sandboxes: () => Promise<ReadonlyMap<string, Sandbox>>;
    /** Deletes the UDP conntrack entries of these addresses. Never rejects. */
    readonly deleteFlows: (ips: readonly string[]) => Promise<unknown>;
  };

export const POLICY_TABLE: NftTable = { family: 'inet', name: 'skein-policy' };

const VERIFY_MS = 10_000;
const RETRY = { initialMs: 200, maxMs: VERIFY_MS };

type Enforcing = {
  readonly kind: 'enforcing';
  readonly desired: DesiredPolicies;
  readonly table: TableSyncer;
  readonly unsubscribe: () => void;
};

/** `unknown`: the kernel may hold a table that this process does not maintain. */
type Phase = { readonly kind: 'unknown' | 'no-policy' } | Enforcing;

/** The agent of this node. `start` it once, before the first pod is attached. */
export class PolicyAgent {
  readonly #deps: PolicyAgentDeps;
  readonly #options: PolicyOptions;
  readonly #stop = new AbortController();
  readonly #random = entropyRandom();
  readonly #quarantine: Quarantine;
  #phase: Phase = { kind: 'unknown' };
  /** The last sync, and the one that waits behind it: changes during a sync share the next. */
  #last: Promise<unknown> = Promise.resolve();
  #next: Promise<boolean> | undefined;
  #timer: Timer | undefined;
  #failures = 0;
  /** The checks that the next sync makes. */
  readonly #due = new Set<'policies' | 'sandboxes' | 'table'>(['policies']);

  constructor(deps: PolicyAgentDeps, options: PolicyOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#quarantine = new Quarantine(deps, options.clusterCidrs);
  }

  /** Returns at once: the first sync waits for the cluster, which may be unreachable. */
  start(): void {
    const { signal } = this.#stop;
    const { nodeName } = this.#options;
    // Rejects only when the agent stops.
    this.#last = waitForReplica(this.#deps, { kinds: ['NetworkPolicy'], nodeName, signal }).catch(
      () => {},
    );
    const informer = this.#deps.client.informer('NetworkPolicy');
    const listener = (): void => {
      this.#due.add('policies');
      void this.sync();
    };
    signal.addEventListener(
      'abort',
      informer.subscribe(listener, undefined, { changesOnly: true }),
    );
    void this.sync();
  }

  /** Stops watching; the rules stay. */
  stop(): void {
    this.#stop.abort();
    this.#timer?.cancel();
    if (this.#phase.kind === 'enforcing') this.#phase.unsubscribe();
  }

  /**
   * Resolves when the rules of a sandbox that was just attached with `ips` are in the kernel, or
   * it needs none during a quarantine. Rejects with network-failed otherwise: its containers
   * must not start.
   */
  async admit(ips: readonly string[], signal: AbortSignal): Promise<void> {
    this.#due.add('sandboxes').add('table');
    if (!(await abortableWait(this.sync(), signal)) && !this.#quarantine.spares(ips)) {
      const cause = this.#deps.ruleHealth.causeOf(POLICY_TABLE);
      const advice = cause ? ` (${cause}); run "skein doctor" on the node` : "; see the node's log";
      const text = `the pod's network policies could not be programmed${advice}`;
      throw new SkeinError('network-failed', text, { retryable: true });
    }
    // Flows of the pod that had these IPs before would pass as established.
    if (this.#phase.kind === 'enforcing') await this.#deps.deleteFlows(ips);
  }

  /** Call after sandboxes were detached. */
  sandboxesRemoved(): void {
    this.#due.add('sandboxes');
    void this.sync();
  }

  /** Resolves with true when all changes before the call are in the kernel. Never rejects. */
  sync(): Promise<boolean> {
    const { clock, log, ruleHealth } = this.#deps;
    this.#next ??= this.#last.then(async () => {
      // Never in the turn in which the store applies a write.
      await new Promise<void>((resolve) => clock.soon(resolve));
      this.#next = undefined;
      if (this.#stop.signal.aborted) return false;
      const isApplied = await this.#apply().catch((error: unknown) => {
        log.error({ error: messageOf(error) }, 'syncing network policies failed');
        ruleHealth.refused(POLICY_TABLE, messageOf(error));
        this.#forgetTable();
        return false;
      });
      this.#scheduleCheck(isApplied);
      return isApplied;
    });
    this.#last = this.#next;
    return this.#next;
  }

  async #apply(): Promise<boolean> {
    const { sandboxes, clock, ruleHealth } = this.#deps;
    this.#quarantine.doubt();
    if (this.#due.delete('policies') || this.#phase.kind === 'unknown') await this.#choosePhase();
    if (this.#phase.kind !== 'enforcing') return this.#quarantine.lift();
    const { desired, table } = this.#phase;
    if (this.#due.delete('sandboxes')) desired.setSandboxes(await sandboxes());
    if (this.#due.delete('table')) await table.verify();
    if (await table.apply(await runYielding(desired.take(), clock))) return this.#quarantine.lift();
    if (ruleHealth.causeOf(POLICY_TABLE) !== undefined) {
      await this.#quarantine.impose(desired.isolations());
    }
    return false;
  }

  async #choosePhase(): Promise<void> {
    const { client, nftables, ruleHealth } = this.#deps;
    if (client.informer('NetworkPolicy').keys().next().done) {
      if (this.#phase.kind === 'no-policy') return;
      this.#forgetTable();
      await removeTables(nftables, [POLICY_TABLE]);
      ruleHealth.settled(POLICY_TABLE);
      this.#phase = { kind: 'no-policy' };
    } else if (this.#phase.kind !== 'enforcing') {
      const { DesiredPolicies } = await import('./desired.ts');
      this.#stop.signal.throwIfAborted();
      const desired = new DesiredPolicies(this.#deps, this.#options);
      const unsubscribe = desired.subscribe(() => void this.sync());
      const table = new TableSyncer(this.#deps, POLICY_TABLE);
      this.#phase = { kind: 'enforcing', desired, table, unsubscribe };
      this.#due.add('sandboxes');
    }
  }

  #forgetTable(): void {
    if (this.#phase.kind === 'enforcing') this.#phase.unsubscribe();
    this.#phase = { kind: 'unknown' };
  }

  /** Retries after a failure; otherwise verifies, as a reload of the firewall removes the table. */
  #scheduleCheck(isApplied: boolean): void {
    if (isApplied) this.#failures = 0;
    if (this.#stop.signal.aborted) return;
    if (isApplied && (this.#timer || this.#phase.kind === 'no-policy')) return;
    this.#timer?.cancel();
    const delayMs = isApplied ? VERIFY_MS : backoffMs(this.#failures++, this.#random, RETRY);
    this.#timer = this.#deps.clock.after(delayMs, () => {
      this.#timer = undefined;
      this.#due.add('table');
      void this.sync();
    });
  }
}
