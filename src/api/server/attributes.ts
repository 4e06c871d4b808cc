/** Attributes of a request, for authorization, flow control and the audit log. */

import { type FieldSelector, parseFieldSelector } from '../../resources/common/fields.ts';
import type { Attributes, ResourceAttributes } from '../auth/authorizer.ts';
import { podLogAttributes } from '../auth/authorizer.ts';
import { parsePath, type ResourcePath } from '../http/path.ts';
import type { Query } from '../http/query.ts';
import type { HttpRequest } from '../types.ts';
import { verbOf } from './resources.ts';

type RequestInfo = {
  readonly request: HttpRequest;
  /** Still percent-encoded. */
  readonly path: string;
  readonly query: Query;
};

const OF_COLLECTIONS: ReadonlySet<string> = new Set(['list', 'watch', 'deletecollection']);

/**
 * The path of the log search, which a feature module serves. The search reads pod logs, so it gets
 * the attributes of `pods/log` and an audit policy for that subresource covers it.
 */
const LOG_SEARCH = '/skein/v1/logs';

/** The attributes of a request for a resource. */
export function resourceAttributes(
  path: ResourcePath,
  verb: string,
  query: Query,
): Omit<ResourceAttributes, 'user'> {
  const selector = selectorOf(verb, query);
  const labelSelector = OF_COLLECTIONS.has(verb) ? query.text('labelSelector') : undefined;
  return {
    verb,
    group: path.group,
    version: path.version,
    resource: path.plural,
    subresource: path.subresource ?? '',
    namespace: path.namespace ?? namespaceItself(path),
    name: path.name ?? nameSelected(selector),
    ...(selector.length === 0 ? {} : { selector }),
    ...(labelSelector === undefined ? {} : { labelSelector }),
  };
}

/** True if the answer may contain the Lease of a node. */
export function readsNodeLeases({ verb, group, resource, namespace }: ResourceAttributes): boolean {
  if (resource !== 'leases' || group !== 'coordination.k8s.io') return false;
  return ['get', 'list', 'watch'].includes(verb) && ['', 'kube-node-lease'].includes(namespace);
}

/** The verb of a non-resource request. */
export function methodVerb({ method = 'GET' }: HttpRequest): string {
  return method === 'HEAD' ? 'get' : method.toLowerCase();
}

/**
 * The attributes of any request, including one that will be refused; with the resource's version.
 */
export function attributesOf(asked: RequestInfo): {
  readonly attributes: Omit<Attributes, 'user'>;
  readonly apiVersion?: string;
} {
  if (asked.path === LOG_SEARCH) {
    const { request, query } = asked;
    const name = query.text('kind') === 'Pod' ? query.text('name') : undefined;
    const read = podLogAttributes(query.text('namespace') ?? '', name ?? '');
    return { attributes: { ...read, verb: methodVerb(request) }, apiVersion: 'v1' };
  }
  const path = parsePath(asked.path);
  if (path.kind !== 'resource') {
    return { attributes: { verb: methodVerb(asked.request), path: asked.path } };
  }
  const attributes = resourceAttributes(path, verbFor(asked, path), asked.query);
  return { attributes, apiVersion: path.version };
}

/** The request's verb. An unknown HTTP method does not throw here; the router refuses it later. */
function verbFor(asked: RequestInfo, path: ResourcePath): string {
  try {
    return verbOf(asked, path);
  } catch {
    return methodVerb(asked.request);
  }
}

/**
 * For authorization, a Namespace object counts as being in its own namespace, so a role in that
 * namespace can allow reading the object. Only the core group counts: other groups may also have a
 * resource named `namespaces`.
 */
function namespaceItself({ group, plural, name = '' }: ResourcePath): string {
  return group === '' && plural === 'namespaces' ? name : '';
}

/** The field selector of a collection request; empty if it is invalid, which the verbs report. */
function selectorOf(verb: string, query: Query): FieldSelector {
  const text = query.text('fieldSelector');
  if (text === undefined || !OF_COLLECTIONS.has(verb)) return [];
  const parsed = parseFieldSelector(text);
  return parsed.kind === 'ok' ? parsed.selector : [];
}

/**
 * `metadata.name` of the selector: who may get an object may also list and watch it by name. Empty:
 * the request is not for one object.
 */
function nameSelected(selector: FieldSelector): string {
  const found = selector.find(
    ({ field, operator }) => field === 'metadata.name' && operator === '=',
  );
  return found?.value ?? '';
}
