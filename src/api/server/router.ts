/**
 * Routes authenticated requests: authorization first, then discovery, OpenAPI, reviews, streams or
 * the verbs.
 */

import type { Duplex } from 'node:stream';
import type { NodeLeaseReaders } from '../../contracts/node-leases.ts';
import type { OpenSite } from '../../contracts/site-access.ts';
import { joinHostPort, unmappedIp } from '../../lib/ip.ts';
import { whyNotServed, whyUnsupported } from '../../resources/foreign/chaos-mesh.ts';
import type { Aggregator } from '../aggregation/aggregator.ts';
import type { Backend } from '../aggregation/backend.ts';
import { forward } from '../aggregation/forward.ts';
import type { Authenticator } from '../auth/authenticator.ts';
import {
  type Attributes,
  type Decision,
  type ResourceAttributes,
  refusal,
} from '../auth/authorizer.ts';
import { answerReview, findReview } from '../auth/reviews.ts';
import type { TokenVerification } from '../auth/service-account-tokens.ts';
import type { BuiltInMetrics } from '../custom-metrics/built-in.ts';
import type { Serving } from '../discovery/catalog.ts';
import { DiscoveryDocuments, type Document } from '../discovery/documents.ts';
import { appliesManifests } from '../discovery/removed-versions.ts';
import { verbsServed } from '../discovery/resource-entries.ts';
import type { Pass } from '../flow-control/flow-control.ts';
import { readBody } from '../http/body.ts';
import { decodeBody } from '../http/decode.ts';
import { sendDocument } from '../http/documents.ts';
import { notAcceptable, unknownPath } from '../http/errors.ts';
import type { Exchange } from '../http/exchange.ts';
import { bodyFormatOf, discoveryForm, discoveryType, negotiate } from '../http/negotiate.ts';
import { type ApiPath, parsePath, type ResourcePath } from '../http/path.ts';
import type { RequestBodyBudget } from '../http/request-body-budget.ts';
import { send, sendFormatted, sendValue } from '../http/respond.ts';
import { writeOptions } from '../http/write-options.ts';
import type { MetricsPages } from '../metrics/pages.ts';
import type { RouteLabels } from '../metrics/request-metrics.ts';
import type { OpenApiDocuments } from '../openapi/documents.ts';
import type { ProxyEndpoints } from '../proxy/endpoints.ts';
import { isSiteProxy, siteVerb } from '../sites/site-route.ts';
import { writeRefused, wrongMethod } from '../status.ts';
import type { StreamEndpoints } from '../streams/endpoints.ts';
import { methodVerb, readsNodeLeases, resourceAttributes } from './attributes.ts';
import { Cohorts } from './cohorts.ts';
import type { DiagnosticRoutes, ServerParts } from './diagnostic-routes.ts';
import { type FlowGate, isLongRunning } from './flow-gate.ts';
import { type ResourceEndpoints, verbOf } from './resources.ts';

export type RouterComponents = ServerParts & {
  readonly aggregator: Aggregator | undefined;
  readonly openSite: OpenSite<Duplex> | undefined;
  readonly leaseReaders: NodeLeaseReaders | undefined;
  readonly authenticator: Authenticator;
  readonly resources: ResourceEndpoints;
  readonly streams: StreamEndpoints;
  readonly proxy: ProxyEndpoints;
  readonly openApi: OpenApiDocuments;
  readonly issuer: TokenVerification;
  readonly builtInMetrics: BuiltInMetrics;
  readonly metrics: MetricsPages;
  readonly flows: FlowGate;
  readonly bodies: RequestBodyBudget;
  readonly diagnostics: DiagnosticRoutes;
  readonly listsRemovedVersions: () => boolean;
};

type DiscoveryPath = Exclude<ApiPath, { kind: 'resource' | 'other' }>;

/** A request for a resource, with the decision on it if that is made already. */
type Asked = { readonly attributes: ResourceAttributes; readonly decision?: Decision | undefined };

/** Routes requests of authenticated users. */
export class Router {
  readonly #components: RouterComponents;
  /** Discovery with the removed API versions, and without them. */
  readonly #discovery: Readonly<Record<'all' | 'current', DiscoveryDocuments>>;
  readonly #cohorts = new Cohorts();

  constructor(components: RouterComponents) {
    this.#components = components;
    const documents = (listsRemoved: boolean) =>
      new DiscoveryDocuments(components.catalog, () => this.#backends(), { listsRemoved });
    this.#discovery = { all: documents(true), current: documents(false) };
  }

  /**
   * Serves a request; sets `labels` as soon as it is classified. Throws or rejects with ApiError.
   */
  route(exchange: Exchange, labels: RouteLabels): Promise<void> {
    const path = parsePath(exchange.path);
    if (path.kind !== 'resource') return this.#routePath(exchange, path, labels);
    const { pending } = this.#components.catalog;
    if (pending === undefined) return this.#routeResource(exchange, path, labels);
    return pending.then(() => this.#routeResource(exchange, path, labels));
  }

  #routeResource(exchange: Exchange, path: ResourcePath, labels: RouteLabels): Promise<void> {
    labels.resource = this.#labelOf(path);
    labels.path = path;
    labels.verb = verbOf(exchange, path);
    if (isSiteProxy(path)) return this.#toSite(exchange, path);
    const backend = this.#components.aggregator?.find(path.group, path.version);
    if (backend !== undefined) return this.#aggregated(exchange, path, backend);
    return this.#controlled(exchange, path, labels.verb);
  }

  async #routePath(
    exchange: Exchange,
    path: Exclude<ApiPath, ResourcePath>,
    labels: RouteLabels,
  ): Promise<void> {
    labels.verb = methodVerb(exchange.request);
    labels.resource = path.kind === 'other' ? 'path' : 'discovery';
    const attributes = { user: exchange.user, verb: labels.verb, path: exchange.path };
    const isDiagnostic = exchange.path.startsWith('/skein/v1/');
    const isEarly = this.#components.authorizer.mayWait && !isDiagnostic;
    const decision = isEarly ? await this.#decide(attributes, exchange) : undefined;
    const entered = this.#components.flows.enterPath(exchange, attributes);
    const pass = entered instanceof Promise ? await entered : entered;
    try {
      if (isDiagnostic) {
        const admitted = { ...exchange, begun: () => pass.leave() };
        return await this.#components.diagnostics.servePath(this.#components, admitted);
      }
      enforce(decision ?? (await this.#decide(attributes, exchange)), attributes, exchange);
      const backend = this.#backendOfDocument(exchange);
      if (backend !== undefined) {
        pass.leave();
        return await forward(backend, exchange, false, this.#components.clock);
      }
      if (path.kind === 'other') return await this.#other(exchange, path.path);
      if (labels.verb !== 'get') throw wrongMethod();
      await this.#components.catalog.refresh(exchange.signal);
      return await this.#discover(exchange, path);
    } finally {
      pass.leave();
    }
  }

  /**
   * Proxies a request to a site of the fleet. It takes no flow control seat here: the site applies
   * its own flow control, and the hub limits the number of requests per site.
   */
  async #toSite(exchange: Exchange, path: ResourcePath): Promise<void> {
    const { openSite, clock } = this.#components;
    const verb = siteVerb(verbOf(exchange, path), path, exchange);
    const attributes = { user: exchange.user, ...resourceAttributes(path, verb, exchange.query) };
    await this.#authorize(attributes, exchange);
    if (openSite === undefined) throw unknownPath();
    const { proxyToSite } = await import('../sites/site-proxy.ts');
    return proxyToSite({ openSite, clock }, exchange, attributes.name);
  }

  /**
   * Forwards a request to an aggregated API server. The request queues in flow control like any
   * other, but holds no seat while the backend works.
   */
  async #aggregated(exchange: Exchange, path: ResourcePath, backend: Backend): Promise<void> {
    const verb = verbOf(exchange, path);
    const attributes = { user: exchange.user, ...resourceAttributes(path, verb, exchange.query) };
    (await this.#components.flows.enterResource(exchange, attributes, undefined)).leave();
    await this.#authorize(attributes, exchange);
    const isLong = verb === 'watch' || isLongRunning(attributes);
    return forward(backend, exchange, isLong, this.#components.clock);
  }

  /** The aggregated API server whose resource list or OpenAPI v3 document is requested, if any. */
  #backendOfDocument(exchange: Exchange): Backend | undefined {
    const path = parsePath(exchange.path.replace(/^\/openapi\/v3/, ''));
    if (path.kind !== 'resources') return undefined;
    return this.#components.aggregator?.find(path.group, path.version);
  }

  #backends(): readonly Backend[] {
    return this.#components.aggregator?.backends() ?? [];
  }

  /** Serves a request for a resource once flow control admits it. */
  async #controlled(exchange: Exchange, path: ResourcePath, verb: string): Promise<void> {
    const attributes: ResourceAttributes = {
      user: exchange.user,
      ...resourceAttributes(path, verb, exchange.query),
    };
    if (isLongRunning(attributes)) return this.#resource(exchange, path, { attributes });
    const { flows, catalog, bodies, authorizer } = this.#components;
    // If a webhook may be asked, authorize before taking seats, so that requests waiting for a slow
    // webhook do not block requests that RBAC allows.
    const decision = authorizer.mayWait
      ? await this.#decide(permissionFor(attributes), exchange)
      : undefined;
    // The body is read before seats are taken, so that slow senders do not block others.
    const body = bodies.arrival(exchange);
    if (body !== undefined) await body;
    const cohort = body && this.#cohorts.join();
    let pass: Pass | undefined;
    try {
      if (cohort !== undefined) await cohort;
      const kind = catalog.find(path.group, path.version, path.plural)?.kind;
      const entered = flows.enterResource(exchange, attributes, kind);
      pass = entered instanceof Promise ? await entered : entered;
      const leavesEarly = verb === 'watch' || verb === 'list';
      const seated = leavesEarly ? { ...exchange, begun: () => pass?.leave() } : exchange;
      if (verb !== 'watch') return await this.#resource(seated, path, { attributes, decision });
      return await flows.watching(kind, attributes.namespace, () =>
        this.#resource(seated, path, { attributes, decision }),
      );
    } finally {
      pass?.leave();
      if (body !== undefined) this.#cohorts.leave();
    }
  }

  /**
   * The `resource` label of the request's metrics. It is a known name or `unknown`, never the
   * client's own text, because the number of time series must stay bounded.
   */
  #labelOf(path: ResourcePath): string {
    const { group, version, plural, subresource } = path;
    const serving = this.#components.catalog.find(group, version, plural);
    if (serving === undefined) {
      return findReview(group, version, plural) === undefined ? 'unknown' : plural;
    }
    if (subresource === undefined) return plural;
    const known =
      subresource === 'why' ||
      isSiteProxy(path) ||
      verbsServed(serving.kind, subresource) !== undefined;
    return known ? `${plural}/${subresource}` : 'unknown';
  }

  async #resource(
    exchange: Exchange,
    path: ResourcePath,
    { attributes, decision }: Asked,
  ): Promise<void> {
    const { catalog, streams, proxy, resources, builtInMetrics, diagnostics } = this.#components;
    const { verb } = attributes;
    // Report an unsupported resource before authorizing. Otherwise a 403 would make the user ask
    // for a role that cannot help.
    const unsupported = whyUnsupported(path.group, path.plural);
    if (unsupported !== undefined && !catalog.find(path.group, path.version, path.plural)) {
      await catalog.refresh(exchange.signal);
      if (!catalog.find(path.group, path.version, path.plural)) throw unknownPath(unsupported);
    }
    const isWhy = path.subresource === 'why';
    const needed = permissionFor(attributes);
    const decided = decision ?? this.#decide(needed, exchange);
    enforce(decided instanceof Promise ? await decided : decided, needed, exchange);
    const binding = bindingPath(path);
    if (binding !== undefined) path = binding;
    const { group, version, plural } = path;
    let serving = catalog.find(group, version, plural);
    if (serving === undefined) {
      if (findReview(group, version, plural) !== undefined) {
        return this.#review(exchange, path, verb);
      }
      if (builtInMetrics.serves(path)) {
        // In the metrics APIs, `why` in this position is the name of a metric. The check above
        // authorized only the object itself, so authorize the full path too.
        if (isWhy) await this.#authorize(attributes, exchange);
        return builtInMetrics.serve(exchange, path);
      }
      await catalog.refresh(exchange.signal);
      serving = catalog.find(group, version, plural);
      if (serving === undefined) throw unknownPath(whyNotServed(group, plural));
    }
    const deprecation = serving.served?.deprecated ?? serving.kind.deprecated;
    if (deprecation !== undefined) exchange.warnings.push(deprecation);
    if (isWhy) return diagnostics.serveWhy(this.#components, exchange, { path, serving });
    if (proxy.serves(path)) return proxy.serve(exchange, path);
    checkShape(path, serving, verb);
    if (streams.serves(path)) return streams.serve(exchange, path);
    if (path.rest !== undefined) throw unknownPath();
    const requireCreate = () => this.#authorize({ ...attributes, verb: 'create' }, exchange);
    const route = { path, serving, verb, requireCreate };
    const { leaseReaders } = this.#components;
    if (leaseReaders !== undefined && readsNodeLeases(attributes))
      return leaseReaders.serve(() => resources.serve(exchange, route));
    await resources.serve(exchange, route);
  }

  async #review(exchange: Exchange, path: ResourcePath, verb: string): Promise<void> {
    const resource = findReview(path.group, path.version, path.plural);
    if (resource === undefined) throw unknownPath();
    if (path.name !== undefined) throw unknownPath();
    if (resource.namespaced !== (path.namespace !== undefined)) throw unknownPath();
    if (verb !== 'create') throw wrongMethod();
    const { request, response, user, warnings } = exchange;
    const representation = negotiate(request.headers.accept);
    if (representation.shape !== 'Object') {
      throw notAcceptable(`a ${resource.kind} has no metadata to show alone or in a table`);
    }
    const format = bodyFormatOf(request.headers['content-type']);
    const body = await decodeBody(await readBody(request), format, {
      expected: resource.kind,
      fieldValidation: 'Warn',
      warnings,
    });
    writeOptions(exchange.query, 'POST');
    const { version, namespace } = path;
    const asked = { resource, version, user, namespace, body };
    const review = Buffer.from(JSON.stringify(await answerReview(this.#components, asked)));
    return sendFormatted(response, 201, representation, [review], warnings);
  }

  async #discover(exchange: Exchange, path: DiscoveryPath): Promise<void> {
    const { builtInMetrics } = this.#components;
    if (path.kind === 'resources' && builtInMetrics.serves(path)) {
      return builtInMetrics.serve(exchange, path);
    }
    const isCore = path.kind === 'core-versions';
    const form = discoveryForm(exchange.request.headers.accept, isCore || path.kind === 'groups');
    if (form.aggregated !== undefined && !isCore) {
      await Promise.all(this.#backends().map((backend) => backend.refreshEntries()));
    }
    const found =
      form.aggregated === undefined
        ? this.#olderDocument(exchange, path)
        : this.#discoveryFor(exchange).aggregated(isCore, form.aggregated);
    if (found === undefined) throw unknownPath();
    const document = form.protobuf ? this.#discovery.all.inProtobuf(found) : found;
    return sendDocument(exchange, document, { contentType: discoveryType(form) });
  }

  #discoveryFor({ request }: Exchange): DiscoveryDocuments {
    const listsAll = this.#components.listsRemovedVersions() || appliesManifests(request.headers);
    return listsAll ? this.#discovery.all : this.#discovery.current;
  }

  #olderDocument(exchange: Exchange, path: DiscoveryPath): Document | undefined {
    switch (path.kind) {
      case 'core-versions':
        return this.#discovery.all.coreVersions(reachedAt(exchange));
      case 'groups':
        return this.#discoveryFor(exchange).groups();
      case 'group':
        // A group that is not listed still answers at its own path.
        return (
          this.#discoveryFor(exchange).group(path.group) ?? this.#discovery.all.group(path.group)
        );
      default:
        return this.#discovery.all.resources(path.group, path.version);
    }
  }

  async #other(exchange: Exchange, path: string): Promise<void> {
    const { openApi, metrics, catalog } = this.#components;
    if (exchange.request.method !== 'GET' && exchange.request.method !== 'HEAD')
      throw unknownPath();
    if (await metrics.serve(exchange, path)) return;
    if (path.startsWith('/openapi/')) {
      await catalog.refresh(exchange.signal);
      if (await openApi.serve(exchange, this.#backends())) return;
    }
    if (serveIssuer(exchange, path, this.#components.issuer)) return;
    if (path !== '/') throw unknownPath();
    const groups = this.#discoveryFor(exchange).namedGroups();
    const paths = groups.flatMap(({ group, versions }) => [
      `/apis/${group}`,
      ...versions.map((version) => `/apis/${group}/${version}`),
    ]);
    const rest = ['/healthz', '/livez', '/metrics', '/openapi/v2', '/openapi/v3', '/readyz'];
    sendValue(exchange.response, 200, {
      paths: ['/api', '/api/v1', '/apis', ...paths, ...rest, '/version'],
    });
  }

  async #authorize(attributes: Attributes, exchange: Exchange): Promise<void> {
    enforce(await this.#decide(attributes, exchange), attributes, exchange);
  }

  #decide(attributes: Attributes, exchange: Exchange): Decision | Promise<Decision> {
    const decision = this.#components.authorizer.authorize(attributes);
    if (decision.ask === undefined) return decision;
    // While the webhook is asked, its own concurrency limit applies. Stop counting the request
    // toward the server's general limit, which all other requests need.
    exchange.underFlowControl();
    return decision.ask();
  }
}

/**
 * The attributes to authorize. The subresource `why` needs only the permission for the object
 * itself, so that existing roles cover it.
 */
function permissionFor(attributes: ResourceAttributes): ResourceAttributes {
  return attributes.subresource === 'why' ? { ...attributes, subresource: '' } : attributes;
}

/** Records the decision, and throws ApiError unless it allows the request. */
function enforce(decision: Decision, attributes: Attributes, { annotate, warnings }: Exchange) {
  annotate?.('authorization.k8s.io/decision', decision.allowed ? 'allow' : 'forbid');
  annotate?.('authorization.k8s.io/reason', decision.reason);
  if (!decision.allowed) throw refusal(attributes, decision);
  if (decision.warning === undefined) return;
  warnings.push(decision.warning);
  annotate?.('authorization.skein.io/warning', decision.warning);
}

/** The address at which the client reached this server. */
function reachedAt({ request }: Exchange): string {
  const { localAddress = '', localPort = 0 } = request.socket;
  return joinHostPort(unmappedIp(localAddress), localPort);
}

/**
 * OpenID Connect Discovery 1.0 for service account tokens: the issuer's configuration and its
 * public keys.
 */
function serveIssuer(exchange: Exchange, path: string, issuer: TokenVerification): boolean {
  // The standard allows no other issuers, so kube-apiserver serves neither document for them.
  if (!/^https:[^?#]*$/i.test(issuer.name)) return false;
  const plain = path.replace(/\/$/, '');
  if (plain === '/openid/v1/jwks') {
    const keys = Buffer.from(JSON.stringify({ keys: issuer.publicKeys() }));
    send(exchange.response, 200, 'application/jwk-set+json', [keys]);
    return true;
  }
  if (plain !== '/.well-known/openid-configuration') return false;
  sendValue(exchange.response, 200, {
    issuer: issuer.name,
    jwks_uri: `https://${reachedAt(exchange)}/openid/v1/jwks`,
    response_types_supported: ['id_token'],
    subject_types_supported: ['public'],
    id_token_signing_alg_values_supported: ['ES256'],
  });
  return true;
}

/**
 * POST .../bindings is the deprecated form of POST .../pods/<name>/binding; the name is in the
 * body.
 */
function bindingPath(path: ResourcePath): ResourcePath | undefined {
  if (path.group !== '' || path.plural !== 'bindings' || path.name !== undefined) return undefined;
  return { ...path, plural: 'pods', subresource: 'binding' };
}

/**
 * Refuses paths that do not fit the kind: 404 for paths that do not exist, 405 for methods that a
 * path does not support.
 */
function checkShape(path: ResourcePath, serving: Serving, verb: string): void {
  const { kind, only } = serving;
  if (only !== undefined && path.subresource !== only) throw unknownPath();
  if (path.namespace !== undefined && !kind.namespaced) throw unknownPath();
  const verbs = verbsServed(kind, path.subresource ?? '');
  if (verbs === undefined) throw unknownPath();
  const isCollection = path.name === undefined;
  if (kind.namespaced && path.namespace === undefined) {
    if (!isCollection) throw unknownPath();
    if (verb !== 'list' && verb !== 'watch') throw wrongMethod();
  }
  if (!verbs.includes(verb)) throw writeRefused(serving) ?? wrongMethod();
  if (path.subresource !== undefined) return;
  if (isCollection ? verb === 'update' || verb === 'patch' : verb === 'create') throw wrongMethod();
}
