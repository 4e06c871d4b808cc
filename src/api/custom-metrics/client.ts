/** The autoscaler's client of both metrics APIs: it asks a registered adapter, or the built-in one. */

import type { CustomMetrics, MetricQuery, MetricValue } from '../../contracts/usage.ts';
import { milliOf, parseQuantity } from '../../resources/common/quantity.ts';
import type { Aggregator } from '../aggregation/aggregator.ts';
import type { BackendAnswer } from '../aggregation/backend.ts';
import { type Authorizer, refusal } from '../auth/authorizer.ts';
import { asOwnActor } from '../auth/own-actors.ts';
import type { KindSource } from '../discovery/catalog.ts';
import { parsePath } from '../http/path.ts';
import { Query } from '../http/query.ts';
import {
  type BuiltInMetrics,
  CUSTOM_METRICS,
  EXTERNAL_METRICS,
  metricsVersions,
} from './built-in.ts';

export type MetricsClientComponents = {
  readonly aggregator: Pick<Aggregator, 'find' | 'get'>;
  readonly builtInMetrics: BuiltInMetrics;
  readonly authorizer: Authorizer;
  readonly kinds: Pick<KindSource, 'kinds'>;
};

/** The fields of an adapter's response that are read. None of them can be trusted to be valid. */
type Answer = {
  readonly message?: unknown;
  readonly items?: readonly ({ describedObject?: { name?: unknown }; value?: unknown } | null)[];
} | null;

/** Maximum length of an adapter's error message, which ends up in conditions and events. */
const MESSAGE_CHARACTERS_MAX = 500;

/** Creates the client. It sends the requests of upstream's autoscaler. */
export function createMetricsClient(components: MetricsClientComponents): CustomMetrics {
  const { aggregator, builtInMetrics, authorizer } = components;
  return async (user, query, signal) => {
    const { namespace } = query;
    const group = query.type === 'External' ? EXTERNAL_METRICS : CUSTOM_METRICS;
    const versions = metricsVersions(group);
    const version = versions.find((one) => aggregator.find(group, one)) ?? versions[0];
    const segments = segmentsOf(components, query).map(encodeURIComponent);
    const url = `/apis/${group}/${version}/namespaces/${namespace}/${segments.join('/')}`;
    const path = parsePath(url);
    if (path.kind !== 'resource' || path.namespace !== namespace || /\/\.\.?(\/|$)/.test(url)) {
      throw new Error(`${url} is not the path of a metric`);
    }
    const { plural: resource, name = '', subresource = '' } = path;
    const verb = name === '' ? 'list' : 'get';
    const attributes = {
      user: asOwnActor(user),
      verb,
      group,
      resource,
      subresource,
      namespace,
      name,
    };
    const decision = authorizer.authorize(attributes);
    if (!decision.allowed) throw refusal(attributes, decision);
    const search = parametersOf(query);
    const answer = await aggregator.get(user, path, search ? `${url}?${search}` : url, signal);
    return valuesOf(
      answer ? parseAnswer(answer) : await builtInMetrics.get(path, new Query(search)),
    );
  };
}

/** The path below the namespace. */
function segmentsOf({ kinds }: MetricsClientComponents, query: MetricQuery): readonly string[] {
  if (query.type === 'External') return [query.metric];
  if (query.type === 'Pods') return ['pods', '*', query.metric];
  const { apiVersion = '', kind, name } = query.object;
  const group = apiVersion.slice(0, Math.max(0, apiVersion.indexOf('/')));
  // Whichever Namespace is named, an autoscaler sees only its own.
  if (group === '' && kind === 'Namespace') return ['metrics', query.metric];
  const found = kinds
    .kinds()
    .find((one) => one.kind === kind && [one, ...one.served].some((form) => form.group === group));
  if (found === undefined) throw new Error(`no matches for kind "${kind}" in group "${group}"`);
  return [group === '' ? found.plural : `${found.plural}.${group}`, name, query.metric];
}

function parametersOf(query: MetricQuery): string {
  const parameters = new URLSearchParams();
  if (query.type === 'Pods') parameters.set('labelSelector', query.podSelector);
  if (query.selector !== '') {
    parameters.set(
      query.type === 'External' ? 'labelSelector' : 'metricLabelSelector',
      query.selector,
    );
  }
  return parameters.toString();
}

function parseAnswer({ code, body }: BackendAnswer): Answer {
  let answer: Answer;
  try {
    answer = JSON.parse(body.toString());
  } catch {
    throw new Error(`the adapter returned status ${code} without JSON`);
  }
  if (code === 200) return answer;
  const message = answer?.message ?? `the adapter returned status ${code}`;
  throw new Error(String(message).slice(0, MESSAGE_CHARACTERS_MAX));
}

function valuesOf(answer: Answer): readonly MetricValue[] {
  const items = answer?.items ?? [];
  if (!(items.length > 0)) throw new Error('no metrics returned');
  return Array.from(items, (item) => {
    const quantity = parseQuantity(String(item?.value));
    if (quantity === undefined) throw new Error('the adapter returned a value that is no quantity');
    return { name: String(item?.describedObject?.name ?? ''), milli: milliOf(quantity) };
  });
}
