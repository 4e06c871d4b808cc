/** Syncs this node's resolver with the cluster, its ConfigMaps and resolv.conf. */

import { type FSWatcher, watch } from 'node:fs';
import { join } from 'node:path';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { machineNowMs } from '../../../src/lib/clock.ts';
import { configMapTexts, readTextFile } from '../../../src/lib/decode-text.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { InvariantError } from '../../../src/lib/invariant.ts';
import { DNS_SERVICE, isServedByNodes } from '../../../src/resources/core/dns-service.ts';
import {
  ASSIGNMENT_CONFIG_MAP,
  CLUSTERSET_DOMAIN,
  OWNS_ZONE_LABEL,
} from '../../../src/resources/networking/multicluster.ts';
import { currentPodCidrs, followPodRanges } from '../../common/pod-ranges.ts';
import type { Nftables } from '../common/nftables/port.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import { TableSyncer } from '../common/nftables/table-syncer.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { waitForReplica } from '../common/replica.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import { ClusterRecords, type ClusterRecordsOptions, RECORD_KINDS } from './cluster-records.ts';
import { CONFIG_MAPS, type CustomConfig } from './config-reading.ts';
import { readCustomConfig } from './custom-config.ts';
import { RecordFiles } from './record-files.ts';
import { isAddress, isInDomain } from './records.ts';
import { DNS_TABLE, ensureAddresses, redirectRules } from './redirect.ts';
import type { StubRelay } from './relay/stub-relay.ts';
import { SEARCH_FILE, searchDomainsOf } from './search-domains.ts';
import type { Unbound } from './unbound.ts';
import { CONFIG_FILE, resolverAddresses, unboundConfig } from './unbound-config.ts';
import { resolveForwards } from './upstreams.ts';

export type ResolverPorts = {
  readonly unbound: Unbound;
  readonly relay: StubRelay;
  readonly nftables: Nftables;
};

type ResolverDeps = NodeAgentContext & ResolverPorts & { readonly ruleHealth: RuleHealth };

export type ResolverOptions = Pick<ClusterRecordsOptions, 'domain' | 'isWorker'> & {
  readonly clusterCidrs: readonly string[];
  /** Names the default upstreams and the host's search domains. */
  readonly resolvConfPath: string;
};

/**
 * The minimum time from the start of one sync to the next. Each sync starts programs, so a burst of
 * changes is batched.
 */
const SYNC_INTERVAL_MS = 200;
const RETRY_MS = 1000;
const BACKOFF = { initialMs: RETRY_MS, maxMs: RETRY_MS, jitter: 0 };
/** Interval of the check of rules, addresses, supervisor, and where a resolv.conf link points. */
const VERIFY_MS = 10_000;
const WARNINGS_SHOWN_MAX = 10;
const WARNING_EVENTS = [
  { kind: 'ignored', reason: 'DNSConfigIgnored', title: 'Ignored' },
  { kind: 'differs', reason: 'DNSConfigDiffers', title: 'Unlike CoreDNS' },
] as const;
/**
 * Unbound's cache expires by the wall clock. If the clock is set back by more than this, the cache
 * is dropped, since it would keep old answers too long.
 */
const CLOCK_STEP_MS_MAX = 60_000;

/** Runs until the agent's signal fires. The resolver keeps running after that. */
export class ResolverSyncer {
  readonly #deps: ResolverDeps;
  readonly #options: ResolverOptions;
  readonly #records: ClusterRecords;
  readonly #files: RecordFiles;
  readonly #table: TableSyncer;
  readonly #queue: SyncQueue | undefined;
  readonly #firstSync = Promise.withResolvers<void>();
  /** No sync starts before this time. */
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  /** Undefined after a change of the ConfigMaps. */
  #custom: CustomConfig | undefined;
  /** Undefined after a change of the file, and every VERIFY_MS. */
  #resolvConf: Promise<string> | undefined;
  #resolvConfWatcher: FSWatcher | undefined;
  #verifyAtMs = Number.NEGATIVE_INFINITY;
  /** The wall clock less the monotonic one, at the last sync. */
  #clockOffsetMs = Number.NEGATIVE_INFINITY;
  #problem: string | undefined;

  constructor(deps: ResolverDeps, options: ResolverOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#records = new ClusterRecords(
      {
        client: deps.client,
        reportTooLarge: ({ metadata }, message) => {
          const subject = { apiVersion: 'v1', kind: 'Service', metadata };
          deps.events.event(subject, 'Warning', 'DNSRecordsTooLarge', message);
        },
      },
      { ...options, nodeName: deps.nodeName },
    );
    this.#files = new RecordFiles(options.domain);
    this.#table = new TableSyncer(deps, DNS_TABLE);
    for (const end of this.#records.watch(() => this.#changed())) deps.defer(end);
    deps.defer(this.#watchConfigMaps());
    deps.defer(followPodRanges(deps.client, () => this.#changed()));
    deps.defer(() => this.#resolvConfWatcher?.close());
    deps.defer(this.#firstSync.resolve);
    const after = this.#prepare();
    this.#queue = syncQueue(deps, { name: 'dns', backoff: BACKOFF, after, run: () => this.#run() });
  }

  /** Why the last sync failed; undefined if it succeeded. */
  problem(): string | undefined {
    return this.#problem;
  }

  /** Resolves with true if Unbound does not run, but not before the first attempt to start it. */
  async isDown(): Promise<boolean> {
    await this.#firstSync.promise;
    return !this.#deps.unbound.isRunning;
  }

  async #prepare(): Promise<void> {
    const { unbound, nodeName, signal } = this.#deps;
    // A running resolver may have newer records than the node's local copy of the objects, so wait
    // for the informers. If no resolver runs, start at once: old names are better than none.
    if (unbound.isRunning)
      await waitForReplica(this.#deps, { kinds: RECORD_KINDS, nodeName, signal });
    const searched = await readTextFile(join(unbound.directory, SEARCH_FILE)).catch(() => '');
    this.#files.searchDomains.addOfHost(searched.split('\n'));
  }

  #changed(): void {
    this.#queue?.request(this.#notBeforeMs - this.#deps.clock.monotonicMs());
  }

  async #run(): Promise<ReconcileResult> {
    const { clock } = this.#deps;
    const waitMs = this.#notBeforeMs - clock.monotonicMs();
    if (waitMs > 0) return { kind: 'again', afterMs: waitMs };
    this.#notBeforeMs = clock.monotonicMs() + SYNC_INTERVAL_MS;
    const problem = await this.#sync().then(() => undefined, problemOf);
    this.#report(problem);
    this.#firstSync.resolve();
    if (problem === undefined) return { kind: 'again', afterMs: VERIFY_MS };
    this.#notBeforeMs = clock.monotonicMs() + RETRY_MS;
    return { kind: 'retry', reason: problem };
  }

  async #sync(): Promise<void> {
    const { client, unbound, relay, clock } = this.#deps;
    const { domain, clusterCidrs } = this.#options;
    const addresses = resolverAddresses(clusterCidrs);
    const service = client.informer('Service').get(DNS_SERVICE);
    const clusterIps = service && isServedByNodes(service) ? (service.spec?.clusterIPs ?? []) : [];
    if (clock.monotonicMs() >= this.#verifyAtMs) {
      this.#resolvConf = undefined;
      await ensureAddresses(addresses);
      await this.#table.verify();
      this.#verifyAtMs = clock.monotonicMs() + VERIFY_MS;
    }
    const rules = redirectRules(addresses, clusterIps.filter(isAddress));
    const hasRules = await this.#table.apply(new Map([['dns', rules]]));

    this.#custom ??= this.#readConfigMaps();
    const { cacheSeconds, ttlSeconds, records, sequentialZones, forwards: wanted } = this.#custom;
    this.#resolvConf ??= this.#readResolvConf();
    const resolvConf = await this.#resolvConf;
    this.#files.searchDomains.addOfHost(searchDomainsOf(resolvConf));
    const direct = resolveForwards(wanted, resolvConf, [...addresses, ...clusterIps]);
    const { forwards, problem } = await relay
      .sync(direct, sequentialZones)
      .catch((error: unknown) => ({ forwards: direct, problem: problemOf(error) }));
    await runYielding(this.#records.flush(this.#files), clock);
    const customNames = records.map(({ name }) => name);
    // A ConfigMap in kube-system decides whether clusterset.local is served locally. If the labels
    // of Services decided, any tenant could take over the zone, and empty the cache at will.
    const claim = client.informer('ConfigMap').get(ASSIGNMENT_CONFIG_MAP);
    // Do not take the zone if the administrator has configured a stub domain or a host in it: those
    // must keep working.
    const ownsClusterset =
      claim?.metadata.labels?.[OWNS_ZONE_LABEL] !== undefined &&
      ![domain, ...forwards.keys(), ...customNames].some((name) =>
        isInDomain(name, CLUSTERSET_DOMAIN),
      );
    this.#files.searchDomains.ownsClusterset = ownsClusterset;
    const files = await runYielding(this.#files.render(), clock);
    const { directory } = unbound;
    const podCidrs = currentPodCidrs(client, clusterCidrs);
    const settings = { directory, domain, podCidrs, cacheSeconds, ttlSeconds, ownsClusterset };
    files.set(CONFIG_FILE, unboundConfig({ ...settings, forwards, customNames }));
    const offsetMs = machineNowMs(clock) - clock.monotonicMs();
    if (offsetMs < this.#clockOffsetMs - CLOCK_STEP_MS_MAX) unbound.dropCache();
    this.#clockOffsetMs = offsetMs;
    await unbound.sync(files, addresses);
    if (!hasRules) throw new SkeinError('network-failed', 'nftables refused the rules for port 53');
    if (problem !== undefined) throw new SkeinError('command-failed', problem);
  }

  #report(problem: string | undefined): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    if (problem === undefined) this.#deps.log.info({}, 'the DNS resolver is up to date again');
    else this.#deps.log.warn({ error: problem }, 'the DNS resolver could not be updated');
  }

  #watchConfigMaps(): () => void {
    return this.#deps.client.informer('ConfigMap').subscribe(
      ({ key }) => {
        if (key.namespace !== DNS_SERVICE.namespace) return;
        if (key.name === ASSIGNMENT_CONFIG_MAP.name) this.#changed();
        if (!CONFIG_MAPS.some((name) => name === key.name)) return;
        this.#custom = undefined;
        this.#changed();
      },
      undefined,
      { changesOnly: true },
    );
  }

  #readConfigMaps(): CustomConfig {
    const { client, events, log } = this.#deps;
    const get = (name: string) => client.informer('ConfigMap').get({ ...DNS_SERVICE, name });
    const custom = readCustomConfig(
      (name) => configMapTexts(get(name) ?? {}),
      this.#options.domain,
    );
    this.#files.setCustom(custom);
    for (const name of CONFIG_MAPS) {
      const metadata = get(name)?.metadata;
      for (const { kind, reason, title } of WARNING_EVENTS) {
        const warnings = custom.warnings.filter(
          (one) => one.configMap === name && one.kind === kind,
        );
        if (metadata === undefined || warnings.length === 0) continue;
        const shown = warnings.slice(0, WARNINGS_SHOWN_MAX).map((one) => one.message);
        const message = `${title}: ${shown.join('; ')}`;
        log.warn({ configMap: name }, message);
        events.event({ apiVersion: 'v1', kind: 'ConfigMap', metadata }, 'Warning', reason, message);
      }
    }
    return custom;
  }

  /** Renews the watch each time, since the file is usually replaced and not rewritten. */
  async #readResolvConf(): Promise<string> {
    const { resolvConfPath } = this.#options;
    const changed = () => {
      this.#resolvConf = undefined;
      this.#changed();
    };
    this.#resolvConfWatcher?.close();
    try {
      this.#resolvConfWatcher = watch(resolvConfPath, changed).on('error', changed).unref();
    } catch {
      // No file, or no inotify watch left: it is read again after VERIFY_MS.
    }
    return readTextFile(resolvConfPath).catch(() => '');
  }
}

/**
 * The message of an error that a retry may fix. A violated invariant is rethrown, which restarts
 * the agent.
 */
function problemOf(error: unknown): string {
  if (error instanceof InvariantError) throw error;
  return messageOf(error);
}
