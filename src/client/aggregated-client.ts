/**
 * The client of controllers for aggregated APIs. It handles metadata only, which is all that
 * namespace deletion and garbage collection need. The backend authorizes the user.
 */

import type { Aggregator } from '../api/aggregation/aggregator.ts';
import { ANSWER_BYTES_MAX, type Backend } from '../api/aggregation/backend.ts';
import { compareVersions } from '../api/discovery/catalog.ts';
import { ApiError, unavailable } from '../api/status.ts';
import type { StatusObject, UserInfo } from '../api/types.ts';
import { withDeadline } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { NAMESPACED_OBJECTS } from '../resources/apiregistration/api-service.ts';
import { hasCondition } from '../resources/common/conditions.ts';
import type { KubeObject } from '../resources/types.ts';
import type { Client, ClientDeleteOptions, ObjectKey } from './types.ts';

export type { Aggregator, Backend };

export type AggregatedClientComponents = {
  readonly aggregator: Aggregator;
  readonly user: UserInfo;
  readonly clock: Clock;
  /** Ends all requests. */
  readonly signal: AbortSignal;
};

/** A resource whose objects can be listed and deleted. */
export type AggregatedResource = {
  readonly group: string;
  readonly version: string;
  readonly plural: string;
  readonly kind: string;
  readonly namespaced: boolean;
  readonly canWatch: boolean;
};

export type MetadataEvent = { readonly type: string; readonly object: KubeObject };

type Page = {
  readonly metadata?: { readonly continue?: string; readonly resourceVersion?: string };
  readonly items?: readonly KubeObject[] | null;
};

const DEADLINE_MS = 5000;
const PAGE_OBJECTS = 500;
const PAGES_MAX = 1000;
const WATCH_SECONDS = 300;
const asMetadata = (suffix: '' | 'List') =>
  `application/json;as=PartialObjectMetadata${suffix};g=meta.k8s.io;v=v1,application/json`;

/** The last known resources of backends, each in its best version. */
export function deletableResources(backends: readonly Backend[]): readonly AggregatedResource[] {
  const found = new Map<string, AggregatedResource>();
  const bestLast = backends.toSorted(
    (a, b) =>
      Number(a.isAvailable) - Number(b.isAvailable) || compareVersions(b.version, a.version),
  );
  for (const { group, version, discovery } of bestLast) {
    for (const { name: plural, kind, namespaced, verbs } of discovery.value ?? []) {
      if (!verbs.includes('list') || !verbs.includes('delete')) continue;
      const canWatch = verbs.includes('watch');
      found.set(`${plural}.${group}`, { group, version, plural, kind, namespaced, canWatch });
    }
  }
  return [...found.values()];
}

/**
 * Whether an aggregated API server may hold namespaced objects that can be deleted. False for a
 * metrics server, and for a server that was uninstalled while its APIService stayed. In upstream
 * Kubernetes, either of them blocks the deletion of every namespace while it is unavailable.
 */
export function keepsObjects(client: Client, { group, version, condition }: Backend): boolean {
  if (condition?.reason === 'ServiceNotFound') return false;
  const apiService = client.informer('APIService').get({ name: `${version}.${group}` });
  return hasCondition(apiService, NAMESPACED_OBJECTS);
}

/** The objects of one resource. Every method rejects with ApiError if the backend refuses. */
export class AggregatedClient {
  readonly #components: AggregatedClientComponents;
  readonly #resource: AggregatedResource;

  constructor(components: AggregatedClientComponents, resource: AggregatedResource) {
    this.#components = components;
    this.#resource = resource;
  }

  /**
   * Returns the object's metadata. Rejects with NotFound only if the backend's Status names the
   * object, because a 404 for an unknown path does not prove that the object is gone.
   */
  async get(key: ObjectKey): Promise<KubeObject> {
    try {
      return metadataOf(await this.#ask('GET', this.#pathOf(key)));
    } catch (error) {
      const isVague = error instanceof ApiError && error.status.details?.name !== key.name;
      throw isVague ? unavailable(error.message) : error;
    }
  }

  async list(namespace?: string): Promise<{ items: KubeObject[]; resourceVersion: string }> {
    const items: KubeObject[] = [];
    let next = '';
    for (let pages = 0; pages < PAGES_MAX; pages++) {
      const path = `${this.#pathOf({ namespace })}?limit=${PAGE_OBJECTS}${next}`;
      const page = (await this.#ask('GET', path, { accept: asMetadata('List') })) as Page;
      for (const item of page.items ?? []) items.push(metadataOf(item));
      const { continue: token, resourceVersion = '' } = page.metadata ?? {};
      if (!token) return { items, resourceVersion };
      next = `&continue=${encodeURIComponent(token)}`;
    }
    throw unavailable(`the list of ${this.#resource.plural} has more than ${PAGES_MAX} pages`);
  }

  async delete(key: ObjectKey, options: ClientDeleteOptions): Promise<void> {
    const body = { apiVersion: 'v1', kind: 'DeleteOptions', ...options };
    await this.#ask('DELETE', this.#pathOf(key), { body });
  }

  async mergePatch(key: ObjectKey, body: object): Promise<void> {
    await this.#ask('PATCH', this.#pathOf(key), { body, type: 'application/merge-patch+json' });
  }

  /** The events of all namespaces after `resourceVersion`, until the backend ends the watch. */
  async *watch(resourceVersion: string): AsyncGenerator<MetadataEvent> {
    const { user, signal } = this.#components;
    const query = new URLSearchParams({
      watch: 'true',
      allowWatchBookmarks: 'true',
      resourceVersion,
      timeoutSeconds: String(WATCH_SECONDS),
    });
    const path = `${this.#pathOf({})}?${query}`;
    const headers = { accept: asMetadata('') };
    const answer = await this.#backend().open({ user, path, headers, signal });
    if (answer.statusCode !== 200) {
      answer.destroy();
      throw unavailable(`GET ${path}: status ${answer.statusCode}`);
    }
    let unfinished = '';
    for await (const chunk of answer.setEncoding('utf8')) {
      const lines = (unfinished + chunk).split('\n');
      unfinished = lines.pop() ?? '';
      if (unfinished.length > ANSWER_BYTES_MAX) throw unavailable('a watch event is too large');
      for (const line of lines.filter((one) => one !== '')) {
        const { type, object } = JSON.parse(line) as { type: string; object: unknown };
        if (type === 'ERROR') throw new ApiError(object as StatusObject);
        yield { type, object: metadataOf(object) };
      }
    }
  }

  #backend(): Backend {
    const { group, version } = this.#resource;
    const backend = this.#components.aggregator.find(group, version);
    if (backend === undefined) throw unavailable(`APIService ${version}.${group} was removed`);
    backend.requireAvailable();
    return backend;
  }

  #pathOf({ namespace, name }: Partial<ObjectKey>): string {
    const { group, version, plural } = this.#resource;
    const below = [
      ...(namespace ? ['namespaces', namespace] : []),
      plural,
      ...(name ? [name] : []),
    ];
    return `/apis/${group}/${version}/${below.map(encodeURIComponent).join('/')}`;
  }

  async #ask(
    method: string,
    path: string,
    options: { readonly accept?: string; readonly body?: object; readonly type?: string } = {},
  ): Promise<unknown> {
    const { user, clock, signal } = this.#components;
    const { accept = 'application/json', type = 'application/json' } = options;
    const body = options.body && JSON.stringify(options.body);
    const ofBody = body && { 'content-type': type, 'content-length': Buffer.byteLength(body) };
    const request = { user, method, path, body, headers: { accept, ...ofBody } };
    const what = `${method} ${path}`;
    const backend = this.#backend();
    const deadline = { deadlineMs: DEADLINE_MS, clock, what, signal };
    const answer = await withDeadline((signal) => backend.ask({ ...request, signal }), deadline);
    const text = answer.body.toString();
    if (answer.code < 300) return method === 'GET' ? JSON.parse(text) : undefined;
    const status = text.startsWith('{') ? (JSON.parse(text) as StatusObject) : undefined;
    if (status?.kind === 'Status') throw new ApiError(status);
    throw unavailable(`${what}: status ${answer.code}`);
  }
}

/** Keeps only what deletion depends on. */
function metadataOf(object: unknown): KubeObject {
  const {
    managedFields: _m,
    annotations: _a,
    labels: _l,
    ...metadata
  } = (object as KubeObject).metadata;
  return { metadata };
}
