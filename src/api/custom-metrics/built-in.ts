/** The group versions of the built-in adapter, which is loaded at the first query. */

import type { GroupVersion } from '../discovery/catalog.ts';
import type { Exchange } from '../http/exchange.ts';
import type { ApiPath, ResourcePath } from '../http/path.ts';
import type { Query } from '../http/query.ts';
import { sendValue } from '../http/respond.ts';
import { wrongMethod } from '../status.ts';
import type { AdapterComponents, PodPagesAdapter } from './adapter.ts';

export const CUSTOM_METRICS = 'custom.metrics.k8s.io';
export const EXTERNAL_METRICS = 'external.metrics.k8s.io';

/** The versions of a metrics group, preferred first; none for other groups. */
export function metricsVersions(group: string): readonly string[] {
  if (group === CUSTOM_METRICS) return ['v1beta2', 'v1beta1'];
  return group === EXTERNAL_METRICS ? ['v1beta1'] : [];
}

/**
 * Serves the built-in metrics APIs. The caller must authorize the request, and first check whether
 * an aggregated API serves the group version instead.
 */
export class BuiltInMetrics {
  readonly #components: AdapterComponents;
  #adapter: Promise<PodPagesAdapter> | undefined;

  constructor(components: AdapterComponents) {
    this.#components = components;
  }

  serves({ group, version }: GroupVersion): boolean {
    return metricsVersions(group).includes(version);
  }

  /** Sends values, or the resource list, which is empty: metrics are not known before a scrape. */
  async serve(exchange: Exchange, path: Extract<ApiPath, GroupVersion>): Promise<void> {
    const { request, response, query } = exchange;
    if (request.method !== 'GET' || query.text('watch') !== undefined) throw wrongMethod();
    if (path.kind === 'resource') return sendValue(response, 200, await this.get(path, query));
    const groupVersion = `${path.group}/${path.version}`;
    sendValue(response, 200, {
      kind: 'APIResourceList',
      apiVersion: 'v1',
      groupVersion,
      resources: [],
    });
  }

  /** The list of values at a path. Rejects with ApiError. */
  async get(path: ResourcePath, query: Query): Promise<object> {
    this.#adapter ??= import('./adapter.ts').then(
      ({ PodPagesAdapter }) => new PodPagesAdapter(this.#components),
    );
    const adapter = await this.#adapter;
    return path.group === CUSTOM_METRICS
      ? adapter.custom(path, query)
      : adapter.external(path, query);
  }
}
