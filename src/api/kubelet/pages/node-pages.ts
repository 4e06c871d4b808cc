/**
 * The proxy subresource of nodes: the kubelet's pages for metrics, health, configuration and logs.
 * Every node serves them for every other, from that node's measurements and its pods in the API.
 * Read only.
 */

import type { NodeInternals } from '../../../contracts/node-details.ts';
import type { ClusterUsage, NodeUsage } from '../../../contracts/usage.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { collect, runYielding } from '../../../lib/event-loop/time-budget.ts';
import { METRICS_TYPE } from '../../../lib/instruments.ts';
import type { PersistentVolumeClaim, Pod } from '../../../resources/generated/kinds.ts';
import type { StoredObject } from '../../../store/types.ts';
import type { KindCatalog } from '../../discovery/catalog.ts';
import { contextOf, type Exchange } from '../../http/exchange.ts';
import { send } from '../../http/respond.ts';
import { failure, unavailable, wrongMethod } from '../../status.ts';
import type { ApiVerbs } from '../../types.ts';
import { cadvisorMetrics } from './cadvisor-metrics.ts';
import { kubeletMetrics } from './kubelet-metrics.ts';
import { LOGS_PAGE, serveNodeLogs } from './node-logs.ts';
import { resourceMetrics } from './resource-metrics.ts';
import { statsSummary } from './stats-summary.ts';

export type NodePagesComponents = {
  readonly verbs: Pick<ApiVerbs, 'list'>;
  readonly catalog: KindCatalog;
  readonly clock: Clock;
  /** Default: no measurements. */
  readonly usage?: ClusterUsage;
  /** Default: no further details of nodes. */
  readonly internals?: NodeInternals;
};

type Page = { readonly contentType: string; readonly text: string };

/** The data of pages; each rejects if the node does not respond. */
type Sources = {
  readonly node: string;
  readonly internals: NodeInternals;
  /** The node's pods that have not finished. Only these have usage. */
  pods(): Promise<readonly Pod[]>;
  allPods(): Promise<readonly StoredObject[]>;
  claims(): Promise<readonly PersistentVolumeClaim[]>;
  usage(): Promise<NodeUsage>;
};

const UNFINISHED = 'status.phase!=Succeeded,status.phase!=Failed';

const PAGES: ReadonlyMap<string, (sources: Sources) => Promise<Page>> = new Map(
  Object.entries({
    healthz: async ({ usage }: Sources): Promise<Page> => {
      await usage();
      return { contentType: 'text/plain; charset=utf-8', text: 'ok' };
    },
    pods: async ({ allPods, usage }: Sources): Promise<Page> => {
      await usage();
      const items = (await allPods()).map(({ bytes }) => bytes.toString()).join();
      const text = `{"kind":"PodList","apiVersion":"v1","metadata":{},"items":[${items}]}`;
      return { contentType: 'application/json', text };
    },
    runningpods: async ({ pods, usage }: Sources) => {
      const running = new Set(
        (await usage()).pods.map(({ namespace, pod }) => `${namespace}/${pod}`),
      );
      const items = (await pods()).filter(({ metadata }) =>
        running.has(`${metadata.namespace}/${metadata.name}`),
      );
      return json({ kind: 'PodList', apiVersion: 'v1', metadata: {}, items });
    },
    configz: async ({ internals, node }: Sources) =>
      json({ kubeletconfig: await internals.configuration(node) }),
    'stats/summary': async ({ internals, node, ...sources }: Sources) => {
      const [details, usage, pods, claims] = await Promise.all([
        internals.details(node),
        sources.usage(),
        sources.pods(),
        sources.claims(),
      ]);
      return json(statsSummary({ details, usage, pods, claims }));
    },
    metrics: async ({ internals, node, ...sources }: Sources) => {
      const [own, details, pods, claims] = await Promise.all([
        internals.metrics(node),
        internals.details(node),
        sources.pods(),
        sources.claims(),
      ]);
      return metrics(kubeletMetrics(own, details, { pods, claims }));
    },
    'metrics/resource': async ({ usage, pods }: Sources) =>
      metrics(resourceMetrics(await usage(), await pods())),
    'metrics/probes': async ({ internals, node }: Sources) =>
      metrics(await internals.metrics(node, 'probes')),
    'metrics/cadvisor': async ({ internals, node }: Sources) =>
      metrics(cadvisorMetrics(await internals.details(node))),
  }),
);

/**
 * Serves the page `path` of an existing node. Rejects with 404 for other pages, 503 if the node
 * does not respond.
 */
export async function serveNodePage(
  components: NodePagesComponents,
  exchange: Exchange,
  node: string,
  path: string,
): Promise<void> {
  const { method } = exchange.request;
  const page = PAGES.get(path.replace(/\/$/, ''));
  const isLog = path === LOGS_PAGE || path.startsWith(`${LOGS_PAGE}/`);
  if (page === undefined && !isLog) {
    const known = [...PAGES.keys(), `${LOGS_PAGE}/`].join(', ');
    const text = `node "${node}" has no page "${path}" here; there are: ${known}. Exec and port-forward go through its pods`;
    throw failure(404, 'NotFound', text);
  }
  if (method !== 'GET' && method !== 'HEAD') throw wrongMethod();
  const { internals = SILENT, clock } = components;
  if (page === undefined) return serveNodeLogs({ internals, clock }, exchange, node, path);
  const { contentType, text } = await page(sourcesOf(components, exchange, node)).catch(
    (error: unknown) => {
      throw unavailable(`node "${node}" does not answer: ${messageOf(error)}`);
    },
  );
  await send(exchange.response, 200, contentType, [Buffer.from(text)], exchange.warnings);
}

function sourcesOf(
  { verbs, catalog, clock, usage, internals = SILENT }: NodePagesComponents,
  exchange: Exchange,
  node: string,
): Sources {
  const list = async (plural: string, fieldSelector = '') => {
    const kind = catalog.find('', 'v1', plural)?.kind;
    if (kind === undefined) return [];
    return (await verbs.list(contextOf(exchange), { kind }, { fieldSelector })).items;
  };
  const parse = <T>(items: readonly StoredObject[]) =>
    runYielding(collect(items.values().map(({ object }) => object as T)), clock);
  const onNode = `spec.nodeName=${node}`;
  return {
    node,
    internals,
    pods: async () => parse(await list('pods', `${onNode},${UNFINISHED}`)),
    allPods: () => list('pods', onNode),
    claims: async () => parse(await list('persistentvolumeclaims')),
    async usage() {
      const [measured] = (await usage?.(node)) ?? [];
      if (measured === undefined) throw new Error('it gives no figures');
      return measured;
    },
  };
}

const silent = () => Promise.reject(new Error('it tells nothing of itself'));
const SILENT: NodeInternals = {
  details: silent,
  metrics: silent,
  configuration: silent,
  log: silent,
};

function json(value: object): Page {
  return { contentType: 'application/json', text: JSON.stringify(value) };
}

function metrics(text: string): Page {
  return { contentType: METRICS_TYPE, text };
}
