/**
 * The service proxy (kube-proxy's part): syncs the node's nftables tables with the Services. Changes
 * are batched, diffed and applied in one transaction. The previous process's rules stay until the
 * informers have synced; a partitioned node uses its local replica.
 */

import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { serviceRangesOf } from '../../../src/contracts/cluster-addresses.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { familyOf } from '../../../src/lib/ip.ts';
import { isConditionTrue } from '../../../src/resources/common/conditions.ts';
import type { Node, Pod, Service } from '../../../src/resources/generated/kinds.ts';
import { identityOf } from '../../common/identity.ts';
import { currentPodCidrs, followPodRanges, POD_RANGE_KIND } from '../../common/pod-ranges.ts';
import type { Members } from '../common/members.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import {
  type NodeAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../common/node-agent.ts';
import { waitForReplica } from '../common/replica.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import { ApiFailover } from './api-failover.ts';
import {
  type DesiredDeps,
  DesiredRules,
  type HostPortOwner,
  type ReportFinding,
} from './desired.ts';
import type { Finding } from './exposure.ts';
import { type ForwardAdmission, forwardAdmission } from './foreign-rules.ts';
import { HealthCheckServers } from './health-checks.ts';
import type { HostPortRule } from './host-ports.ts';
import { LostMachines, type LostMachinesDeps } from './lost-machines.ts';
import { ProxyMetrics } from './metrics.ts';
import type { ProxyKernel } from './ports.ts';
import type { ClusterRanges } from './ruleset.ts';
import { ProxyTables } from './tables.ts';

export type ProxyDeps = NodeAgentDeps & {
  readonly kernel: ProxyKernel;
  readonly members: Pick<
    Members,
    'get' | 'isMetered' | 'addresses' | 'follow' | 'followOutOfReach' | 'ownApi'
  >;
  readonly hasOwnCni: LostMachinesDeps['hasOwnCni'];
  readonly ruleHealth: RuleHealth;
};

export type ProxyOptions = ClusterRanges & {
  /**
   * False leaves Services to another proxy; host ports and masquerading stay. Default true.
   */
  readonly routesServices?: boolean;
  /** The port of the cluster's API. Default 6443. */
  readonly apiPort?: number;
  /** The table is read back and repaired this often. Default 30 s. */
  readonly verifyMs?: number;
  /** Longest wait before a refused transaction is tried again. Default 30 s, beginning with 1 s. */
  readonly retryMaxMs?: number;
};

/** Its start does not wait for the first ruleset, which needs the cluster. */
export interface ProxyAgent extends NodeAgent {
  /**
   * Publishes a pod's host ports, or withdraws them (no ports). Resolves after their transaction,
   * or at once while the first ruleset still waits for the cluster.
   */
  setHostPorts(
    owner: HostPortOwner,
    podIps: readonly string[],
    ports: readonly HostPortRule[],
  ): Promise<void>;
  /** Call when `members.addresses()` has changed without a change of the members. */
  addressesChanged(): void;
  /** Records a Warning event of this Node. */
  warn(reason: string, message: string): void;
  /** `cause; remedy` while another firewall blocks the traffic between pods. */
  forwardingRefusal(): string | undefined;
  /** Resolves after the next check of the tables and of other firewalls, which it brings forward. */
  verify(): Promise<unknown>;
}

/** The state that survives a restart of the agent. */
type Kept = {
  /** By container id. */
  readonly hostPorts: Map<string, Parameters<ProxyAgent['setHostPorts']>>;
  /** Acts as the node: the proxy's role may read neither pods nor PodRanges. */
  readonly asNode: Client;
  /**
   * The DesiredRules of the agent's latest start, set as soon as that start has read `hostPorts`.
   */
  desired?: DesiredRules;
  /** False until the first sync begins. */
  hasReplica: boolean;
};

const AGENT = { name: 'proxy', manager: 'skein-network', account: 'system:kube-proxy' };
/**
 * Changes within BATCH_MS go into one transaction. After a slow transaction the next batch waits
 * longer, but at most BATCH_MS_MAX.
 */
const BATCH_MS = 1;
const BATCH_MS_MAX = 200;
/** A node that forwards nothing gets no new pods, so the repair of its firewall is noticed soon. */
const RECHECK_MS = 10_000;
/** Health checks fail after this many refused transactions in a row: the rebuild failed too. */
const FAILURES_UNHEALTHY = 2;

/** The proxy of this node. Its stop closes the health check ports. */
export function createProxyAgent(deps: ProxyDeps, options: ProxyOptions): ProxyAgent {
  const { user, groups } = identityOf(`system:node:${deps.nodeName}`);
  const asNode = deps.client.as(user, groups);
  const kept: Kept = { hostPorts: new Map(), asNode, hasReplica: false };
  const agent = nodeAgent(deps, AGENT, (context) => {
    return new ServiceProxy({ ...deps, ...context }, options, kept);
  });
  return {
    name: agent.name,
    start: () => agent.start(),
    stop: () => agent.stop(),
    async setHostPorts(owner, podIps, ports) {
      if (ports.length > 0) kept.hostPorts.set(owner.containerId, [owner, podIps, ports]);
      else kept.hostPorts.delete(owner.containerId);
      kept.desired?.setHostPorts(owner, podIps, ports);
      if (kept.hasReplica) await agent.ask(({ rules }) => rules.sync());
    },
    addressesChanged: () => agent.current?.nodesChanged(),
    warn(reason, message) {
      // Rejects only when the agent has stopped.
      agent.ask(async (proxy) => proxy.warn(reason, message)).catch(() => {});
    },
    forwardingRefusal: () => agent.current?.forwardingRefusal(),
    verify: () => agent.ask(({ checks }) => checks.sync()),
  };
}

/** One start of the agent. */
class ServiceProxy {
  readonly rules: SyncQueue;
  readonly checks: SyncQueue;
  readonly #deps: ProxyDeps & NodeAgentContext;
  readonly #options: ProxyOptions;
  readonly #desired: DesiredRules;
  readonly #admissions: readonly ForwardAdmission[];
  readonly #tables: ProxyTables;
  readonly #healthChecks: HealthCheckServers;
  readonly #metrics: ProxyMetrics;
  readonly #api: ApiFailover;
  readonly #lost: LostMachines;
  #podCidrs: readonly string[];
  #outOfReach: ReadonlySet<string> = new Set();
  #isReady = false;
  #hasChecked = false;
  #isVerifyDue = false;
  #failures = 0;
  /**
   * No batch starts before this time. After a transaction, the next batch waits as long as the
   * transaction took.
   */
  #restUntilMs = 0;

  constructor(deps: ProxyDeps & NodeAgentContext, options: ProxyOptions, kept: Kept) {
    const { client, clock, log, kernel, members, nodeName, signal } = deps;
    const { nftables, hasSctp, localAddresses } = kernel;
    this.#deps = deps;
    this.#options = options;
    const { asNode } = kept;
    this.#podCidrs = currentPodCidrs(asNode, options.clusterCidrs);
    this.#admissions = options.clusterCidrs.map(familyOf).map((family) => {
      const report = (message: string) => this.warn('ForeignFirewall', message);
      const others = { legacy: kernel.legacy?.(family), firewalls: kernel.firewalls };
      return forwardAdmission({ nftables, ...others, log, report }, family);
    });
    const { routesServices = true, apiPort = 6443 } = options;
    const tables = new ProxyTables({ ...deps, nftables }, options, routesServices);
    const report: ReportFinding = (...finding) => this.#report(...finding);
    const cluster = () => members.addresses();
    const outOfReach = () => this.#outOfReach;
    const podCidrs = () => this.#podCidrs;
    // The age of a pod decides conflicts of ports.
    const findPod: DesiredDeps['findPod'] = (key) => asNode.informer('Pod').get(key);
    this.#tables = tables;
    this.#metrics = new ProxyMetrics(deps, tables.families);
    this.#api = new ApiFailover({ ...deps, ownApi: members.ownApi });
    this.#desired = new DesiredRules(
      {
        client,
        clock,
        cluster,
        podCidrs,
        outOfReach,
        findPod,
        hasSctp,
        localAddresses,
        tables,
        report,
        routesServices,
      },
      nodeName,
    );
    for (const hostPorts of kept.hostPorts.values()) this.#desired.setHostPorts(...hostPorts);
    kept.desired = this.#desired;
    this.#healthChecks = new HealthCheckServers({
      isProxyHealthy: () => this.#failures < FAILURES_UNHEALTHY,
      onListenError: ({ service, port }, message) =>
        report('Service', service, {
          reason: 'FailedToStartServiceHealthcheck',
          text: `healthCheckNodePort ${port} cannot be opened on ${nodeName} (${message}); stop the program that uses it`,
          everywhere: false,
        }),
    });
    const protecting = tables.protect(cluster(), nodeName);
    const replica = waitForReplica(deps, { kinds: ['Service', 'EndpointSlice'], nodeName, signal });
    const ranges = waitForReplica(
      { ...deps, client: asNode },
      { kinds: [POD_RANGE_KIND], nodeName, signal },
    );
    const after = Promise.all([protecting, replica, ranges]).then(() => {
      this.#isReady = true;
      kept.hasReplica = true;
    });
    const backoff = { initialMs: 1000, maxMs: options.retryMaxMs ?? 30_000 };
    // Log every error here. The retry may succeed without the Service that has caused the error,
    // which would otherwise go unnoticed.
    const run = () =>
      this.#sync().catch((error: unknown) => {
        log.error({ error }, 'syncing service rules failed');
        throw error;
      });
    this.rules = syncQueue(deps, { name: 'proxy', after, backoff, run });
    const firstSync = this.rules.sync();
    this.checks = syncQueue(deps, {
      name: 'proxy-checks',
      after: firstSync,
      run: () => this.#check(),
    });
    this.#lost = new LostMachines({ ...deps, asNode, podCidrs, apiPort }, firstSync);
    deps.defer(() => this.#healthChecks.sync([]));
    this.#watch(asNode);
  }

  nodesChanged(): void {
    if (this.#desired.refreshNodes()) this.#queueBatch();
  }

  warn(reason: string, message: string): void {
    const { client, events, nodeName } = this.#deps;
    const node = client.informer('Node').get({ name: nodeName });
    if (node) events.event({ ...node, apiVersion: 'v1', kind: 'Node' }, 'Warning', reason, message);
  }

  #watch(asNode: Client): void {
    const { members, log, defer, signal } = this.#deps;
    const reachChanged = (places: ReadonlySet<string>): void => {
      this.#outOfReach = places;
      log.info({ nodes: [...places] }, 'other nodes are out of reach, or back');
      this.#lost.reachChanged(places);
      this.nodesChanged();
    };
    const rangesChanged = (): void => {
      this.#podCidrs = currentPodCidrs(asNode, this.#options.clusterCidrs);
      this.#queueBatch();
      this.checks.request();
    };
    this.#metrics.watch(signal);
    defer(followPodRanges(asNode, rangesChanged));
    defer(this.#desired.subscribe(() => this.#queueBatch()));
    defer(members.follow(() => this.nodesChanged()));
    defer(members.followOutOfReach(reachChanged, { withAddresses: true }));
  }

  /** Batches changes into one transaction; the slower transactions are, the longer it waits. */
  #queueBatch(): void {
    if (!this.#isReady) return;
    this.#metrics.onQueued();
    this.rules.request(Math.max(BATCH_MS, this.#restUntilMs - this.#deps.clock.monotonicMs()));
  }

  async #sync(): Promise<ReconcileResult> {
    const { clock } = this.#deps;
    if (this.#isVerifyDue) {
      this.#isVerifyDue = false;
      await this.#tables.verify();
    }
    const endSync = this.#metrics.beginSync();
    await this.#desired.stageChanges();
    const beganMs = clock.monotonicMs();
    const isRebuilt = !this.#tables.inPlace;
    const isApplied = await this.#tables.apply();
    endSync({ isApplied, isRebuilt });
    const endedMs = clock.monotonicMs();
    this.#restUntilMs = endedMs + Math.min(endedMs - beganMs, BATCH_MS_MAX);
    this.#failures = isApplied ? 0 : this.#failures + 1;
    if (!isApplied) return { kind: 'retry', reason: 'nftables refused the rules' };
    this.#api.routed(this.#desired.apiRoute);
    await this.#healthChecks.sync(this.#desired.healthChecks);
    // After the rules are applied, so that new conntrack entries follow them. After a rebuild any
    // entry may be stale.
    await this.#deleteStaleFlows(isRebuilt);
    return { kind: 'done' };
  }

  /**
   * The periodic check. Another program, or a reload of the firewall, may have flushed the rules.
   */
  async #check(): Promise<ReconcileResult> {
    // The first check follows the first sync, which has rebuilt the tables.
    const isFirst = !this.#hasChecked;
    if (!isFirst) {
      this.#desired.requeueUnknownPods();
      this.#isVerifyDue = true;
      await this.rules.sync();
    }
    this.#hasChecked = true;
    this.#api.verify();
    await this.#openLocalhost();
    // After the first sync, whose rules have loaded conntrack.
    await this.#deps.kernel.keepHalfClosed().catch((error: unknown) => {
      const text = 'half-closed connections through NAT may end after 60 idle seconds';
      if (isFirst) this.#deps.log.warn({ error: messageOf(error) }, text);
    });
    for (const admission of this.#admissions) await admission.check(this.#podCidrs);
    const { verifyMs = 30_000 } = this.#options;
    const isRefused = this.forwardingRefusal() !== undefined;
    return { kind: 'again', afterMs: isRefused ? Math.min(verifyMs, RECHECK_MS) : verifyMs };
  }

  /** See `ProxyAgent.forwardingRefusal`. */
  forwardingRefusal(): string | undefined {
    return this.#admissions.map((admission) => admission.refusal()).find(Boolean);
  }

  /**
   * Enables route_localnet, but only once the chain `localhost_guard` is in place; see ruleset.ts.
   */
  async #openLocalhost(): Promise<void> {
    const { kernel, log } = this.#deps;
    if (!this.#tables.inPlace || !this.#tables.families.includes('IPv4')) return;
    try {
      await kernel.routeLocalhost();
    } catch (error) {
      log.warn(
        { error: messageOf(error) },
        'route_localnet not set: host ports do not work at 127.0.0.1',
      );
    }
  }

  async #deleteStaleFlows(force: boolean): Promise<void> {
    const { kernel, clock, log, members } = this.#deps;
    const options = () => ({
      ...this.#options,
      clusterCidrs: this.#podCidrs,
      serviceCidrs: serviceRangesOf(members.addresses()),
      localAddresses: kernel.localAddresses(),
    });
    const routes = await runYielding(this.#desired.takeUdpRoutes(options, force), clock);
    if (routes === undefined) return;
    // Another proxy's flows look like those of a deleted Service.
    const isShared = this.#options.routesServices === false;
    const deleted = await kernel.flows.deleteStaleUdp(
      (flow) => routes.isStale(flow) && (!isShared || routes.concerns(flow)),
    );
    if (deleted > 0) log.info({ flows: deleted }, 'deleted stale UDP conntrack entries');
  }

  /**
   * Logs a finding, and records an event. If all nodes have the same finding, only one records the
   * event: the first by name among this node and the ready ones.
   */
  #report(kind: 'Service' | 'Pod', object: Service | Pod, finding: Finding): void {
    const { client, log, events, nodeName } = this.#deps;
    const { namespace, name } = object.metadata;
    const { reason, text, everywhere } = finding;
    log.warn({ kind, namespace, name }, text);
    const others = everywhere ? client.informer('Node').list().filter(isReady) : [];
    if (others.some(({ metadata }) => metadata.name < nodeName)) return;
    events.event({ ...object, apiVersion: 'v1', kind }, 'Warning', reason, text);
  }
}

const isReady = (node: Node): boolean => isConditionTrue(node, 'Ready');
