/**
 * The service proxy (kube-proxy's part): syncs the node's nftables tables with the Services. Changes
 * are batched, diffed and applied in one transaction. The previous process's rules stay until the
 * informers have synced; a partitioned node uses its local replica.
 */

import { networkInterfaces } from 'node:os';
import type { Client, ObjectKey } from '../../../src/client/types.ts';
import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import { backoffMs } from '../../../src/lib/backoff.ts';
import type { Clock, Timer } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import { entropyRandom, type Random } from '../../../src/lib/random.ts';
import type { Node, Pod, Service } from '../../../src/resources/generated/kinds.ts';
import type { Conntrack } from '../common/conntrack.ts';
import type { Nftables } from '../common/nftables/port.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import { waitForReplica } from '../common/replica.ts';
import { DesiredRules, type HostPortOwner, type ReportFinding } from './desired.ts';
import type { Finding } from './exposure.ts';
import { type ForwardAdmission, forwardAdmission } from './foreign-rules.ts';
import { HealthCheckServers } from './health-checks.ts';
import type { HostPortRule } from './host-ports.ts';
import { ProxyMetrics } from './metrics.ts';
import type { LegacyFirewall } from './ports.ts';
import type { ClusterRanges } from './ruleset.ts';
import { ProxyTables } from './tables.ts';

export type ProxyDeps = {
  readonly client: Client;
  readonly nftables: Nftables;
  /** Learns whether the kernel takes the rules. Default: a refusal is only logged. */
  readonly ruleHealth?: RuleHealth;
  readonly flows: Conntrack;
  /** This machine's addresses. Default: those of its interfaces. */
  readonly localAddresses?: () => ReadonlySet<string>;
  readonly clock: Clock;
  readonly log: Logger;
  /** Default: seeded from the system's entropy. */
  readonly random?: Random;
  /** Default: the machine has none. */
  readonly legacy?: (family: IpFamily) => LegacyFirewall;
  /** Whether the kernel has SCTP. Default: it has. */
  readonly hasSctp?: () => boolean;
  /** Enables route_localnet for host ports; called once the rules are in place. Default: none. */
  readonly routeLocalhost?: () => Promise<void>;
  /**
   * Reserved addresses and ports; the same object until they change. Default: the pod and Service
   * CIDRs.
   */
  readonly cluster?: () => ClusterAddresses;
  /** Names and addresses of the nodes that this one cannot reach; the same set until they change. Default: it reaches all. */
  readonly outOfReach?: () => ReadonlySet<string>;
  /**
   * Looks up a pod, whose age decides port conflicts; an unknown pod counts as new. Passed in
   * because the proxy's role may not read pods. Default: none is known.
   */
  readonly findPod?: (key: ObjectKey) => Pod | undefined;
  /** Records a finding as an event of its Service or pod. Default: only logged. */
  readonly recordEvent?: (
    kind: 'Service' | 'Pod',
    object: Service | Pod,
    finding: Pick<Finding, 'reason' | 'text'>,
  ) => void;
  /** Reports other firewalls that block pod traffic. Default: only logged. */
  readonly report?: (message: string) => void;
};

export type ProxyOptions = ClusterRanges & {
  readonly nodeName: string;
  /** Changes within this time go into one transaction. Default 1 ms. */
  readonly batchMs?: number;
  /** The table is read back and repaired this often. Default 30 s. */
  readonly verifyMs?: number;
  /** Longest wait before a refused transaction is tried again, as a rebuild. Default 30 s, beginning with 1 s. */
  readonly retryMaxMs?: number;
};

export interface ServiceProxy {
  /** Resolves when the first complete ruleset is in place. */
  start(): Promise<void>;
  /** Stops watching and closes the health check ports; the rules stay. */
  stop(): void;
  /** Publishes a pod's host ports, or withdraws them (no ports). */
  setHostPorts(
    owner: HostPortOwner,
    podIps: readonly string[],
    ports: readonly HostPortRule[],
  ): Promise<void>;
  /** Call when a node has joined, or its addresses or reachability have changed. */
  nodesChanged(): void;
}

const DEFAULTS = { batchMs: 1, verifyMs: 30_000, retryMaxMs: 30_000 } as const;

const REACHES_ALL: ReadonlySet<string> = new Set();

/** Longest delay of a batch. */
const BATCH_MS_MAX = 200;
/** Health checks fail after this many refused transactions in a row: the rebuild failed too. */
const FAILURES_UNHEALTHY = 2;

/** The proxy of this node. `start` it once. */
export function createProxy(deps: ProxyDeps, options: ProxyOptions): ServiceProxy {
  return new NodeProxy(deps, options);
}

class NodeProxy implements ServiceProxy {
  readonly #deps: ProxyDeps;
  readonly #options: Required<ProxyOptions>;
  readonly #random: Random;
  readonly #admissions: readonly ForwardAdmission[];
  readonly #tables: ProxyTables;
  readonly #healthChecks: HealthCheckServers;
  readonly #cluster: () => ClusterAddresses;
  readonly #stop = new AbortController();
  readonly #desired: DesiredRules;
  readonly #metrics: ProxyMetrics;
  #work: Promise<void> = Promise.resolve();
  #flushTimer: Timer | undefined;
  #retryTimer: Timer | undefined;
  #ready = false;
  #failures = 0;
  /** After a transaction, the next batch waits as long as it took. */
  #restUntilMs = 0;

  constructor(deps: ProxyDeps, options: ProxyOptions) {
    this.#deps = deps;
    this.#options = { ...DEFAULTS, ...options };
    this.#random = deps.random ?? entropyRandom();
    this.#admissions = options.clusterCidrs.map((cidr) =>
      forwardAdmission({ ...deps, legacy: deps.legacy?.(familyOf(cidr)) }, cidr),
    );
    const tables = new ProxyTables(deps, options);
    const { client, clock, cluster = rangesOnly(options), findPod = () => undefined } = deps;
    const { outOfReach = () => REACHES_ALL, hasSctp = () => true } = deps;
    const report: ReportFinding = (...finding) => this.#report(...finding);
    this.#tables = tables;
    this.#metrics = new ProxyMetrics(deps, tables.families);
    this.#cluster = cluster;
    this.#desired = new DesiredRules(
      { client, clock, cluster, outOfReach, findPod, hasSctp, tables, report },
      options.nodeName,
    );
    this.#healthChecks = new HealthCheckServers({
      isProxyHealthy: () => this.#failures < FAILURES_UNHEALTHY,
      onListenError: ({ service, port }, message) =>
        report('Service', service, {
          reason: 'FailedToStartServiceHealthcheck',
          text: `healthCheckNodePort ${port} cannot be opened on ${options.nodeName} (${message}); stop the program that uses it`,
          everywhere: false,
        }),
    });
  }

  async start(): Promise<void> {
    const { nodeName } = this.#options;
    const { signal } = this.#stop;
    const protecting = this.#tables.protect(this.#cluster(), nodeName);
    const unsubscribe = this.#desired.subscribe(() => this.#scheduleFlush());
    signal.addEventListener('abort', unsubscribe);
    this.#metrics.watch(signal);
    const kinds = ['Service', 'EndpointSlice'] as const;
    await Promise.all([protecting, waitForReplica(this.#deps, { kinds, nodeName, signal })]);
    this.#ready = true;
    await this.#flush();
    await this.#openLocalhost();
    for (const admission of this.#admissions) await admission.check();
    this.#scheduleVerify();
  }

  stop(): void {
    this.#flushTimer?.cancel();
    this.#retryTimer?.cancel();
    this.#stop.abort();
    this.#work = this.#work.then(() => this.#healthChecks.sync([]));
  }

  async setHostPorts(
    owner: HostPortOwner,
    podIps: readonly string[],
    ports: readonly HostPortRule[],
  ): Promise<void> {
    this.#desired.setHostPorts(owner, podIps, ports);
    if (this.#ready) await this.#flush();
  }

  nodesChanged(): void {
    if (this.#desired.refreshNodes()) this.#scheduleFlush();
  }

  /** Only after `localhost_guard` is in place: see ruleset.ts. */
  async #openLocalhost(): Promise<void> {
    const { routeLocalhost, log } = this.#deps;
    if (routeLocalhost === undefined || !this.#tables.inPlace) return;
    if (!this.#tables.families.includes('IPv4')) return;
    try {
      await routeLocalhost();
    } catch (error) {
      log.warn(
        { error: messageOf(error) },
        'route_localnet not set: host ports do not work at 127.0.0.1',
      );
    }
  }

  /** Batches changes into one transaction; the slower transactions are, the longer it waits. */
  #scheduleFlush(): void {
    if (!this.#ready || this.#flushTimer) return;
    this.#metrics.onQueued();
    const { batchMs } = this.#options;
    const { clock } = this.#deps;
    const delayMs = Math.max(batchMs, this.#restUntilMs - clock.monotonicMs());
    this.#flushTimer = clock.after(delayMs, () => void this.#flush());
  }

  /** Brings the table up to date; transactions run one after the other. Never rejects. */
  #flush(): Promise<void> {
    this.#work = this.#work
      .then(() => this.#apply())
      .catch((error: unknown) => {
        this.#deps.log.error({ error }, 'syncing service rules failed');
      });
    return this.#work;
  }

  async #apply(): Promise<void> {
    if (this.#stop.signal.aborted) return;
    const { clock } = this.#deps;
    // Cleared only now, so that at most one batch waits behind a long transaction.
    this.#flushTimer?.cancel();
    this.#flushTimer = undefined;
    this.#retryTimer?.cancel();
    const endSync = this.#metrics.beginSync();
    await this.#desired.stageChanges();
    const beganMs = clock.monotonicMs();
    const isRebuilt = !this.#tables.inPlace;
    const isApplied = await this.#tables.apply();
    endSync({ isApplied, isRebuilt });
    const endedMs = clock.monotonicMs();
    this.#restUntilMs = endedMs + Math.min(endedMs - beganMs, BATCH_MS_MAX);
    if (!isApplied) {
      const { retryMaxMs: maxMs } = this.#options;
      const delayMs = backoffMs(this.#failures++, this.#random, { initialMs: 1000, maxMs });
      this.#retryTimer = clock.after(delayMs, () => void this.#flush());
      return;
    }
    this.#failures = 0;
    await this.#healthChecks.sync(this.#desired.healthChecks);
    // After the rules are applied, so that new conntrack entries follow them. After a rebuild any
    // entry may be stale.
    await this.#deleteStaleFlows(isRebuilt);
  }

  async #deleteStaleFlows(force: boolean): Promise<void> {
    const { flows, clock, log, localAddresses = ownAddresses } = this.#deps;
    const options = () => ({ ...this.#options, localAddresses: localAddresses() });
    const routes = await runYielding(this.#desired.takeUdpRoutes(options, force), clock);
    if (routes === undefined) return;
    const deleted = await flows.deleteStaleUdp((flow) => routes.isStale(flow));
    if (deleted > 0) log.info({ flows: deleted }, 'deleted stale UDP conntrack entries');
  }

  /**
   * A finding common to all nodes is recorded by one: the first by name among this node and the
   * ready ones.
   */
  #report(kind: 'Service' | 'Pod', object: Service | Pod, finding: Finding): void {
    const { client, log, recordEvent } = this.#deps;
    const { namespace, name } = object.metadata;
    const { reason, text, everywhere } = finding;
    log.warn({ kind, namespace, name }, text);
    const others = everywhere ? client.informer('Node').list().filter(isReady) : [];
    if (others.some(({ metadata }) => metadata.name < this.#options.nodeName)) return;
    recordEvent?.(kind, object, { reason, text });
  }

  #scheduleVerify(): void {
    const { clock } = this.#deps;
    const timer = clock.after(this.#options.verifyMs, () => {
      this.#stop.signal.removeEventListener('abort', cancel);
      void this.#verify().then(() => this.#scheduleVerify());
    });
    const cancel = () => timer.cancel();
    this.#stop.signal.addEventListener('abort', cancel, { once: true });
    if (this.#stop.signal.aborted) timer.cancel();
  }

  /** Others may have flushed the rules, or a reload of the firewall may have. */
  async #verify(): Promise<void> {
    if (this.#stop.signal.aborted) return;
    this.#desired.requeueUnknownPods();
    this.#work = this.#work.then(() => this.#tables.verify());
    await this.#flush();
    await this.#openLocalhost();
    for (const admission of this.#admissions) await admission.check();
  }
}

const ownAddresses = (): ReadonlySet<string> =>
  new Set(
    Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)),
  );

const rangesOnly = ({ clusterCidrs, serviceCidrs }: ClusterRanges): (() => ClusterAddresses) => {
  const ranges = [
    ...serviceCidrs.map((cidr) => ({ cidr, of: 'Services' })),
    ...clusterCidrs.map((cidr) => ({ cidr, of: 'pods' })),
  ];
  const cluster = { nodes: [], ranges };
  return () => cluster;
};

const isReady = ({ status }: Node): boolean =>
  status?.conditions?.some(({ type, status: value }) => type === 'Ready' && value === 'True') ??
  false;
