/** Serves the API's metrics pages, under a time budget and with backpressure. */

import type { Writable } from 'node:stream';
import type { NodeLeaseReaders } from '../../contracts/node-leases.ts';
import type { Clock } from '../../lib/clock.ts';
import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { Instruments, METRICS_TYPE, type Metric, type Reading } from '../../lib/instruments.ts';
import type { Component, Registry } from '../../lib/metrics.ts';
import { findCondition } from '../../resources/common/conditions.ts';
import type { APIService } from '../../resources/generated/kinds.ts';
import type { SummaryContext } from '../../resources/storage/replicated/summary.ts';
import { resourcePrefix } from '../../store/keys.ts';
import type { StoreReader } from '../../store/types.ts';
import type { KindCatalog } from '../discovery/catalog.ts';
import { versionInfo } from '../discovery/version.ts';
import { drained } from '../http/drain.ts';
import type { Exchange } from '../http/exchange.ts';
import { compressInto } from '../http/gzip.ts';
import { type HealthCheck, healthReadings } from '../http/health.ts';
import { commonHeaders, GZIP_HEADERS } from '../http/respond.ts';
import type { StateResource } from '../state-metrics/families.ts';
import { badRequest } from '../status.ts';

export type MetricsPagesComponents = {
  readonly metrics: Registry;
  readonly store: Pick<StoreReader, 'count' | 'view'>;
  readonly catalog: KindCatalog;
  readonly clock: Clock;
  /** Default: none. */
  readonly health?: readonly HealthCheck[];
  /** True while this node runs the controllers. Default: never. */
  readonly leads?: () => boolean;
  /** For the metrics of replicated volumes. Default: the cluster's id is empty, and all nodes are up. */
  readonly volumeContext?: SummaryContext;
  /** Loads the features' part of /state-metrics. Default: none. */
  readonly stateResources?: () => Promise<readonly StateResource[]>;
  /** Default: reads of node Leases are like any other. */
  readonly leaseReaders?: NodeLeaseReaders | undefined;
};

/**
 * The components whose pages /metrics serves. The kubelet is left out, because its page names pods
 * and needs the permission `nodes/metrics`.
 */
const COMPONENTS: readonly Component[] = ['apiserver', 'controller-manager', 'scheduler', 'proxy'];
const CHUNK_CHARACTERS = 64 * 1024;

const BUILD_FIELDS = [
  'buildDate',
  'compiler',
  'gitCommit',
  'gitTreeState',
  'gitVersion',
  'goVersion',
  'major',
  'minor',
  'platform',
];
const BUILD: Metric = {
  name: 'kubernetes_build_info',
  type: 'gauge',
  help: 'Always 1; the labels are the fields of /version.',
  labels: BUILD_FIELDS.map((field) => field.replace(/[A-Z]/g, '_$&').toLowerCase()),
};
const LEADER: Metric = {
  name: 'leader_election_master_status',
  type: 'gauge',
  help: '1 while this node runs the component.',
  labels: ['name'],
};
const OBJECTS: Metric = {
  name: 'apiserver_resource_objects',
  type: 'gauge',
  help: 'Stored objects.',
  labels: ['group', 'resource'],
};
const STORAGE_OBJECTS = { ...OBJECTS, name: 'apiserver_storage_objects', labels: ['resource'] };
const UNAVAILABLE: Metric = {
  name: 'aggregator_unavailable_apiservice',
  type: 'gauge',
  help: '1 for an APIService that is not available.',
  labels: ['name'],
};
const HEALTH: Metric = {
  name: 'kubernetes_healthcheck',
  type: 'gauge',
  help: '1 if a check of /livez, /readyz or /healthz passes at this scrape, else 0.',
  labels: ['name', 'type'],
};

/** The metrics pages of one server. */
export class MetricsPages {
  readonly #components: MetricsPagesComponents;

  constructor(components: MetricsPagesComponents, skeinVersion: string) {
    this.#components = components;
    const { metrics, store, leads } = components;
    const version = versionInfo(skeinVersion);
    const build = BUILD_FIELDS.map((field) => version[field] ?? '');
    for (const component of [...COMPONENTS, 'kubelet'] as const) {
      metrics.instruments(component).of(BUILD, ...build).value = 1;
    }
    for (const name of ['controller-manager', 'scheduler'] as const) {
      metrics.instruments(name).collect(LEADER, () => [[leads?.() ? 1 : 0, `kube-${name}`]]);
    }
    const page = metrics.instruments('apiserver');
    page.collect(OBJECTS, () => objectCounts(components));
    page.collect(STORAGE_OBJECTS, () =>
      objectCounts(components).map(([count, group, plural]) => [
        count,
        group === '' ? plural : `${plural}.${group}`,
      ]),
    );
    page.collect(UNAVAILABLE, () => unavailableServices(store));
  }

  /** Serves an authorized GET; false if `path` is no metrics page. Rejects with ApiError. */
  async serve(exchange: Exchange, path: string): Promise<boolean> {
    const { metrics, store, clock, leads, leaseReaders } = this.#components;
    if (path === '/metrics') {
      await stream(exchange, await metrics.page(componentOf(exchange)), clock);
    } else if (path === '/metrics/slis') {
      const page = new Instruments();
      page.collect(HEALTH, () => healthReadings(this.#components.health ?? []));
      await stream(exchange, page.text(), clock);
    } else if (path === '/state-metrics') {
      const { stateMetrics } = await import('../state-metrics/page.ts');
      const { volumeContext = { cluster: '' }, stateResources } = this.#components;
      const context = { ...volumeContext, ofFeatures: (await stateResources?.()) ?? [] };
      const isSilent = exchange.query.flag('leaderOnly') && !leads?.();
      const read = () =>
        stream(exchange, isSilent ? [] : stateMetrics(store, exchange.query, context), clock);
      // The page includes kube_lease_renew_time, so a scrape counts as a read of node Leases.
      await (leaseReaders === undefined || isSilent ? read() : leaseReaders.serve(read));
    } else return false;
    return true;
  }
}

function componentOf({ query }: Exchange): Component {
  const asked = query.text('component') ?? 'apiserver';
  const component = COMPONENTS.find((one) => one === asked);
  if (component !== undefined) return component;
  throw badRequest(`component: "${asked}" is not supported; use one of ${COMPONENTS.join(', ')}`);
}

async function stream(exchange: Exchange, pieces: Iterable<string>, clock: Clock): Promise<void> {
  const { request, response, signal } = exchange;
  const headers = commonHeaders(response, METRICS_TYPE);
  if (request.method === 'HEAD') return void response.writeHead(200, headers).end();
  const gzip = compressInto(response);
  response.writeHead(200, gzip === undefined ? headers : [...headers, ...GZIP_HEADERS]);
  const out: Writable = gzip ?? response;
  const timeBudget = new TimeBudget(clock);
  let chunk = '';
  for (const piece of pieces) {
    chunk += piece;
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    signal.throwIfAborted();
    if (chunk.length < CHUNK_CHARACTERS) continue;
    if (!out.write(chunk)) await drained(out, clock, { signal });
    chunk = '';
  }
  out.end(chunk);
}

function objectCounts({ catalog, store }: MetricsPagesComponents): [number, string, string][] {
  const kinds = catalog
    .groups()
    .flatMap(({ group, versions }) => versions.flatMap((one) => catalog.servings(group, one)))
    .map(({ kind }) => kind)
    .filter(({ computed }) => computed === undefined);
  const stored = new Map(kinds.map((kind) => [resourcePrefix(kind.group, kind.plural), kind]));
  return [...stored].map(([prefix, { group, plural }]) => [store.count(prefix), group, plural]);
}

function unavailableServices(store: MetricsPagesComponents['store']): readonly Reading[] {
  const stored = store.view(resourcePrefix('apiregistration.k8s.io', 'apiservices'));
  return [...stored.values()].map((item) => {
    const { metadata, status } = item.glance() as APIService;
    const available = findCondition({ status }, 'Available');
    return [available?.status === 'True' ? 0 : 1, metadata.name];
  });
}
