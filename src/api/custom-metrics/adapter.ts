/** Answers requests of both metrics APIs from the pages of the pods in the request's namespace. */

import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../lib/iso-seconds.ts';
import { findCondition } from '../../resources/common/conditions.ts';
import {
  matchesSelector,
  parseLabelSelector,
  requirementsOf,
  type Selector,
} from '../../resources/common/labels.ts';
import { formatMilli } from '../../resources/common/quantity.ts';
import type { Deployment, Pod, Service } from '../../resources/generated/kinds.ts';
import { namespacePrefix, objectKey } from '../../store/keys.ts';
import type { StoreReader } from '../../store/types.ts';
import type { ResourcePath } from '../http/path.ts';
import type { Query } from '../http/query.ts';
import { type ApiError, badRequest, failure, notFound, unavailable } from '../status.ts';
import { combine, type Measurement } from './measurement.ts';
import { type MetricName, type Sample, Sampler } from './sampler.ts';
import { hasMetricsPage, type ScrapeComponents, scrapePod } from './scrape.ts';

export type AdapterComponents = ScrapeComponents & {
  readonly store: Pick<StoreReader, 'get' | 'view'>;
};

type PodSample = Sample & { readonly pod: Pod };
type Described = Readonly<Record<'apiVersion' | 'kind' | 'name', string>> & { namespace?: string };

/** The kinds that select pods, by their resource in a path. */
const OWNERS: ReadonlyMap<string, string> = new Map([
  ['services', 'Service'],
  ['replicationcontrollers', 'ReplicationController'],
  ['deployments.apps', 'Deployment'],
  ['replicasets.apps', 'ReplicaSet'],
  ['statefulsets.apps', 'StatefulSet'],
  ['daemonsets.apps', 'DaemonSet'],
  ['jobs.batch', 'Job'],
]);
const PODS_MAX = 1000;
const SELECTOR_CHARACTERS_MAX = 1024;
const METRIC_NAME = /^[a-zA-Z_:][\w:]{0,252}$/;

/** The caller authorizes. Methods reject with ApiError. */
export class PodPagesAdapter {
  readonly #components: AdapterComponents;
  readonly #sampler: Sampler;

  constructor(components: AdapterComponents) {
    this.#components = components;
    const { clock } = components;
    this.#sampler = new Sampler({ clock, scrape: (pod, read) => scrapePod(components, pod, read) });
  }

  /** The ExternalMetricValueList of `namespaces/<namespace>/<metric>`. */
  async external(path: ResourcePath, query: Query): Promise<object> {
    const { group, version, namespace } = path;
    if (namespace === undefined || path.name !== undefined) {
      throw missing('external metrics are at namespaces/<namespace>/<metric>');
    }
    const name = nameOf(path.plural, selectorOf(query, 'labelSelector'));
    const all = await this.#ofNamespace(namespace, name);
    const items = [{ metricName: name.metric, metricLabels: {}, ...this.#valueOf(name, all) }];
    return {
      kind: 'ExternalMetricValueList',
      apiVersion: `${group}/${version}`,
      metadata: {},
      items,
    };
  }

  /** The MetricValueList of `namespaces/<namespace>/<resource>/<name>/<metric>`. */
  async custom(path: ResourcePath, query: Query): Promise<object> {
    const { group, version, namespace, plural, subresource } = path;
    const [metric, surplus] =
      plural === 'metrics' ? [path.name, subresource] : [subresource, path.rest];
    if (namespace === undefined || metric === undefined || surplus !== undefined) {
      throw missing('custom metrics are at namespaces/<namespace>/<resource>/<name>/<metric>');
    }
    const name = nameOf(metric, selectorOf(query, 'metricLabelSelector'));
    const described = await this.#describe(path, name, selectorOf(query, 'labelSelector'));
    const items = described.map(([describedObject, measurements]) => {
      const { window, ...figures } = this.#valueOf(name, measurements);
      return version === 'v1beta1'
        ? { describedObject, metricName: metric, window, ...figures }
        : { describedObject, metric: { name: metric }, windowSeconds: window, ...figures };
    });
    return { kind: 'MetricValueList', apiVersion: `${group}/${version}`, metadata: {}, items };
  }

  /** The objects of a path, each with the measurements of its pods. */
  async #describe(
    { namespace = '', plural: resource, name = '' }: ResourcePath,
    metric: MetricName,
    podSelector: Selector,
  ): Promise<[Described, readonly Measurement[]][]> {
    if (resource === 'metrics') {
      const all = await this.#ofNamespace(namespace, metric);
      return [[{ apiVersion: 'v1', kind: 'Namespace', name: namespace }, all]];
    }
    if (resource === 'pods') {
      const samples = await this.#sample(namespace, metric, ({ metadata }) =>
        name === '*' ? matchesSelector(podSelector, metadata.labels) : metadata.name === name,
      );
      return measured(samples, metric, () => false).map(({ pod, measurement }) => [
        { apiVersion: 'v1', kind: 'Pod', namespace, name: pod.metadata.name },
        [measurement],
      ]);
    }
    const kind = OWNERS.get(resource);
    if (kind === undefined || name === '*') {
      const owners = [...OWNERS.keys()].join(', ');
      throw missing(
        `${resource}/${name} has no built-in metrics: use pods, or one object of ${owners}`,
      );
    }
    const [plural = '', group = ''] = resource.split('.');
    const object = this.#components.store.get(
      objectKey({ group, plural, namespace, name }),
    )?.object;
    if (object === undefined) throw notFound({ group, plural }, name);
    const selector = podSelectorOf(object, group);
    if (selector.length === 0) throw missing(`${kind} "${name}" has no spec.selector`);
    const samples = await this.#sample(namespace, metric, ({ metadata }) =>
      matchesSelector(selector, metadata.labels),
    );
    const all = measured(samples, metric, () => true).map(({ measurement }) => measurement);
    return [[{ apiVersion: group === '' ? 'v1' : `${group}/v1`, kind, namespace, name }, all]];
  }

  async #ofNamespace(namespace: string, name: MetricName): Promise<readonly Measurement[]> {
    const samples = await this.#sample(namespace, name, () => true);
    return measured(samples, name, ({ hadMetric }) => hadMetric).map((one) => one.measurement);
  }

  async #sample(
    namespace: string,
    name: MetricName,
    isSelected: (pod: Pod) => boolean,
  ): Promise<readonly PodSample[]> {
    const { store, clock } = this.#components;
    const timeBudget = new TimeBudget(clock);
    const pods: Pod[] = [];
    for (const item of store.view(namespacePrefix('', 'pods', namespace)).values()) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const pod = item.glance() as Pod;
      if (isSelected(pod) && hasMetricsPage(pod)) pods.push(pod);
      if (pods.length > PODS_MAX) {
        throw badRequest(
          `more than ${PODS_MAX} pods would be scraped: select fewer, or install a metrics adapter`,
        );
      }
    }
    const samples: Promise<PodSample>[] = [];
    for (const pod of pods) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      samples.push(this.#sampler.sample(pod, name).then((sample) => ({ ...sample, pod })));
    }
    return Promise.all(samples);
  }

  #valueOf({ metric }: MetricName, measurements: readonly Measurement[]) {
    return {
      timestamp: isoSeconds(this.#components.clock.nowMs()),
      window: Math.round(Math.max(...measurements.map(({ windowMs }) => windowMs)) / 1000),
      value: formatMilli(combine(metric, measurements) * 1000),
    };
  }
}

/**
 * The successful samples, at least one. Throws 503 if a ready pod failed and `isNeeded` returns
 * true for its sample, or if there are failures and no success; otherwise 404 if there is no
 * sample.
 */
function measured(
  samples: readonly PodSample[],
  { metric }: MetricName,
  isNeeded: (failed: Sample & { kind: 'failed' }) => boolean,
): readonly (PodSample & { kind: 'measured' })[] {
  const good = samples.filter((one) => one.kind === 'measured');
  const fatal = samples
    .filter((one) => one.kind === 'failed')
    .find((one) => good.length === 0 || (isNeeded(one) && isReady(one.pod)));
  if (fatal)
    throw unavailable(`scraping pod "${fatal.pod.metadata.name}" failed: ${fatal.message}`);
  if (good.length > 0) return good;
  throw missing(
    samples.length === 0
      ? 'no selected pod is running with a metrics page: name its port "metrics", or set the annotations prometheus.io/scrape and prometheus.io/port'
      : `none of the selected pods exports the metric ${metric}: name a gauge, <counter>_per_second or <histogram>_p95`,
  );
}

const isReady = (pod: Pod): boolean => findCondition(pod, 'Ready')?.status === 'True';

/** Kinds of the core group select by a plain map. */
function podSelectorOf(object: unknown, group: string): Selector {
  const selector =
    group === ''
      ? { matchLabels: (object as Service).spec.selector }
      : (object as Deployment).spec.selector;
  return requirementsOf(selector ?? {}) ?? [];
}

function nameOf(metric: string, selector: Selector): MetricName {
  if (METRIC_NAME.test(metric)) return { metric, selector };
  throw badRequest(
    `"${metric}" is not the name of a Prometheus metric: use letters, digits, "_" and ":"`,
  );
}

function selectorOf(query: Query, parameter: string): Selector {
  const text = query.text(parameter) ?? '';
  if (text.length > SELECTOR_CHARACTERS_MAX) {
    throw badRequest(`${parameter}: must have at most ${SELECTOR_CHARACTERS_MAX} characters`);
  }
  const parsed = parseLabelSelector(text);
  if (parsed.kind === 'ok') return parsed.selector;
  throw badRequest(`${parameter}: ${parsed.message}`);
}

function missing(message: string): ApiError {
  return failure(404, 'NotFound', message);
}
