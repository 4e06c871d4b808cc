/**
 * The network policy agent: keeps the table in sync while the cluster has a NetworkPolicy, and lets
 * a new pod wait for its rules. The table of a previous process stays until it is replaced.
 */

import type { ReconcileResult } from '../../../src/client/types.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { InvariantError } from '../../../src/lib/invariant.ts';
import { POD_RANGE_KIND } from '../../common/pod-ranges.ts';
import type { Conntrack } from '../common/conntrack.ts';
import type { Nftables } from '../common/nftables/port.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import type { NftTable } from '../common/nftables/table.ts';
import { removeTables, TableSyncer } from '../common/nftables/table-syncer.ts';
import {
  type CallableAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../common/node-agent.ts';
import { waitForReplica } from '../common/replica.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import type { DesiredPolicies, PolicyOptions, Sandbox } from './desired.ts';
import { QUARANTINE_TABLES, Quarantine } from './quarantine.ts';

export type PolicyAgentDeps = NodeAgentDeps & {
  readonly nftables: Nftables;
  readonly flows: Conntrack;
  /** Decides when a refusal of the table has lasted long enough for a quarantine. */
  readonly ruleHealth: RuleHealth;
  /** The sandboxes of this node by container id. */
  readonly sandboxes: () => Promise<ReadonlyMap<string, Sandbox>>;
};

export type PolicyAgentOptions = Omit<PolicyOptions, 'nodeName'> & {
  /** False leaves policies to a CNI plugin, and removes our tables. */
  readonly networkPolicy: boolean;
};

export interface Policies {
  /**
   * Resolves when the rules of a sandbox that was just attached with `ips` are in the kernel, or
   * it needs none during a quarantine. Rejects with network-failed otherwise: its containers
   * must not start.
   */
  admit(ips: readonly string[]): Promise<void>;
  /** Call after sandboxes were detached. */
  sandboxesRemoved(): void;
  /** Resolves with true when all changes before the call are in the kernel. */
  sync(): Promise<boolean>;
}

export const POLICY_TABLE: NftTable = { family: 'inet', name: 'skein-policy' };

const AGENT = { name: 'policy', manager: 'skein' };
const VERIFY_MS = 10_000;
const RETRY = { initialMs: 200, maxMs: VERIFY_MS };

type Enforcing = {
  readonly kind: 'enforcing';
  readonly desired: DesiredPolicies;
  readonly table: TableSyncer;
  readonly unsubscribe: () => void;
};

/** `unknown`: the kernel may hold a table that this run of the agent does not maintain. */
type Phase = { readonly kind: 'unknown' | 'no-policy' } | Enforcing;

type Check = 'policies' | 'sandboxes' | 'table';

/** The agent of this node. Its start does not wait for the first sync, which needs the cluster. */
export function createPolicyAgent(
  deps: PolicyAgentDeps,
  options: PolicyAgentOptions,
): CallableAgent<Policies> {
  return nodeAgent(deps, AGENT, (context) =>
    options.networkPolicy
      ? new Enforcer({ ...deps, ...context }, { ...options, nodeName: deps.nodeName })
      : withoutPolicies(context, deps.nftables),
  );
}

/** Removes the tables of policies and quarantine, if there are any. */
export function removePolicyRules(nftables: Nftables): Promise<void> {
  return removeTables(nftables, [POLICY_TABLE, ...Object.values(QUARANTINE_TABLES)]);
}

function withoutPolicies(context: NodeAgentContext, nftables: Nftables): Policies {
  const { sync } = syncQueue(context, {
    name: 'policy',
    run: () => removePolicyRules(nftables).then(() => ({ kind: 'done' })),
  });
  return { admit: async () => {}, sandboxesRemoved() {}, sync };
}

class Enforcer implements Policies {
  readonly #deps: PolicyAgentDeps & NodeAgentContext;
  readonly #options: PolicyOptions;
  readonly #quarantine: Quarantine;
  readonly #rules: SyncQueue;
  readonly #verifier: SyncQueue;
  /** The checks that the next sync makes. */
  readonly #due = new Set<Check>(['policies']);
  #phase: Phase = { kind: 'unknown' };

  constructor(deps: PolicyAgentDeps & NodeAgentContext, options: PolicyOptions) {
    const { client, nodeName, signal, defer } = deps;
    this.#deps = deps;
    this.#options = options;
    this.#quarantine = new Quarantine(deps, options.clusterCidrs);
    const after = waitForReplica(deps, {
      kinds: ['NetworkPolicy', POD_RANGE_KIND],
      nodeName,
      signal,
    });
    this.#rules = syncQueue(deps, {
      name: 'policy',
      after,
      backoff: RETRY,
      run: () => this.#run(),
    });
    // Verify the table periodically, since a reload of the host's firewall removes it.
    this.#verifier = syncQueue(deps, {
      name: 'policy-checks',
      run: async () => {
        this.#request('table');
        return { kind: 'done' };
      },
    });
    const changed = (): void => this.#request('policies');
    defer(client.informer('NetworkPolicy').subscribe(changed, undefined, { changesOnly: true }));
    defer(() => this.#forgetTable());
  }

  async admit(ips: readonly string[]): Promise<void> {
    const { ruleHealth, flows } = this.#deps;
    this.#due.add('sandboxes').add('table');
    if (!(await this.sync()) && !this.#quarantine.spares(ips)) {
      const cause = ruleHealth.causeOf(POLICY_TABLE);
      const advice = cause ? ` (${cause}); run "skein doctor" on the node` : "; see the node's log";
      const text = `the pod's network policies could not be programmed${advice}`;
      throw new SkeinError('network-failed', text, { retryable: true });
    }
    if (this.#phase.kind !== 'enforcing') return;
    // Delete the conntrack entries of the pod that had these IPs before: its flows would pass as
    // established.
    await flows.deleteStaleUdp(
      ({ from, replyFrom }) => ips.includes(from.ip) || ips.includes(replyFrom.ip),
    );
  }

  sandboxesRemoved(): void {
    this.#request('sandboxes');
  }

  sync(): Promise<boolean> {
    return this.#rules.sync();
  }

  #request(check: Check): void {
    this.#due.add(check);
    this.#rules.request();
  }

  async #run(): Promise<ReconcileResult> {
    const { clock, log, ruleHealth } = this.#deps;
    // Yield first, so that the sync never runs in the turn of the event loop in which the store
    // applies a write.
    await new Promise<void>((resolve) => clock.soon(resolve));
    const isApplied = await this.#apply().catch((error: unknown) => {
      ruleHealth.refused(POLICY_TABLE, messageOf(error));
      if (error instanceof InvariantError) throw error;
      log.error({ error: messageOf(error) }, 'syncing network policies failed');
      this.#forgetTable();
      return false;
    });
    if (this.#phase.kind === 'enforcing') this.#verifier.request(VERIFY_MS);
    return isApplied ? { kind: 'done' } : { kind: 'retry', reason: 'the rules are not in place' };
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
      const desired = new DesiredPolicies(this.#deps, this.#options);
      const unsubscribe = desired.subscribe(() => this.#rules.request());
      const table = new TableSyncer(this.#deps, POLICY_TABLE);
      this.#phase = { kind: 'enforcing', desired, table, unsubscribe };
      this.#due.add('sandboxes');
    }
  }

  #forgetTable(): void {
    if (this.#phase.kind === 'enforcing') this.#phase.unsubscribe();
    this.#phase = { kind: 'unknown' };
  }
}
