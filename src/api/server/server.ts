/** The API server: wires flow control, router and request handler to a listener. */

import type { Duplex } from 'node:stream';
import type { NodeInternals } from '../../contracts/node-details.ts';
import type { OpenSite } from '../../contracts/site-access.ts';
import type { ClusterUsage } from '../../contracts/usage.ts';
import type { Logger } from '../../lib/logger.ts';
import { entropyRandom, type Random } from '../../lib/random.ts';
import type { ResourceKind } from '../../resources/types.ts';
import type { StoreReader } from '../../store/types.ts';
import type { Aggregator } from '../aggregation/aggregator.ts';
import type { AuditLog } from '../audit/audit-log.ts';
import type { Authenticator } from '../auth/authenticator.ts';
import type { Authorizer } from '../auth/authorizer.ts';
import type { TokenVerification } from '../auth/service-account-tokens.ts';
import type { ConsoleGate } from '../console/gate.ts';
import { BuiltInMetrics } from '../custom-metrics/built-in.ts';
import { fixedKinds, KindCatalog, type KindSource } from '../discovery/catalog.ts';
import { FlowControl } from '../flow-control/flow-control.ts';
import { WorkEstimator } from '../flow-control/work-estimate.ts';
import { unknownPath } from '../http/errors.ts';
import type { HealthCheck } from '../http/health.ts';
import {
  createListener,
  type Listener,
  type ListenerOptions,
  REQUEST_TIMEOUT_MS,
} from '../http/listener.ts';
import { RequestBodyBudget } from '../http/request-body-budget.ts';
import { MetricsPages, type MetricsPagesComponents } from '../metrics/pages.ts';
import { RequestMetrics } from '../metrics/request-metrics.ts';
import type { EndpointComponents } from '../objects/pick-endpoint.ts';
import { OpenApiDocuments } from '../openapi/documents.ts';
import { ProxyEndpoints } from '../proxy/endpoints.ts';
import { StreamEndpoints, type StreamsFor } from '../streams/endpoints.ts';
import type { ApiVerbs } from '../types.ts';
import type { DiagnosticRoutes } from './diagnostic-routes.ts';
import { FlowGate } from './flow-gate.ts';
import { RequestHandler } from './handler.ts';
import { ResourceEndpoints } from './resources.ts';
import { Router } from './router.ts';

export type ApiServerComponents = Omit<MetricsPagesComponents, 'catalog' | 'store'> & {
  readonly verbs: ApiVerbs;
  readonly kinds: readonly ResourceKind[] | KindSource;
  readonly store: Pick<StoreReader, 'changedAt' | 'count' | 'get' | 'view' | 'watch'>;
  readonly authenticator: Authenticator;
  readonly authorizer: Authorizer;
  /** Issuer of service account tokens, for OpenID discovery. */
  readonly issuer: TokenVerification;
  /** Connects to the node that runs a pod, for log, exec, attach and port-forward. */
  readonly streamsFor: StreamsFor;
  readonly isUnreachable?: EndpointComponents['isUnreachable'];
  /** Resource usage of nodes, for `nodes/<name>/proxy`. Default: no measurements. */
  readonly usage?: ClusterUsage;
  /** Default: no further details of nodes. */
  readonly internals?: NodeInternals;
  /** Default: the server creates its own instance. */
  readonly builtInMetrics?: BuiltInMetrics;
  /** Checks behind /livez and /readyz. Default none. */
  readonly health?: readonly HealthCheck[];
  /** Default: APIServices have no effect. */
  readonly aggregator?: Aggregator;
  /** Reaches the sites of a fleet. Default: `sites/proxy` is not found. */
  readonly openSite?: OpenSite<Duplex> | undefined;
  /** Default: no audit log. */
  readonly audit?: AuditLog | undefined;
  /** Default: no console. */
  readonly console?: ConsoleGate | undefined;
  /** Default: `why` and /skein/v1 are not found. */
  readonly diagnostics?: DiagnosticRoutes;
  /** Whether discovery lists the removed API versions to every client. Default: it does. */
  readonly listsRemovedVersions?: (() => boolean) | undefined;
  /** Selects endpoints of services. Default: seeded from the system's entropy. */
  readonly random?: Random;
  readonly logger: Logger;
};

export type ApiServerOptions = ListenerOptions & {
  /** Shown by /version. */
  readonly skeinVersion: string;
  /** Seats for flow control to divide among its priority levels. Default 128. */
  readonly seats?: number;
  /** Maximum of concurrent requests that flow control does not limit. Default 800. */
  readonly requestsMax?: number;
  /** Maximum of watches and streams. Default 20 000. */
  readonly longRequestsMax?: number;
  /** The memory of concurrent lists. Default 128 MiB, and less on a machine with under 4 GiB. */
  readonly listBytesMax?: number;
};

/** Its `shed` also ends the watches. Sessions such as `exec` and `logs` stay. */
export type ApiServer = Listener;

/**
 * Default number of flow control seats. Upstream's 600 assume many cores, but here one thread does
 * all the work. All seated requests that wait for the disk or for other members may resume in the
 * same turn of the event loop, and that turn must stay short.
 */
const SEATS = 128;

const notServed = () => Promise.reject(unknownPath());

/** Builds the server; call listen() to start it. */
export function createApiServer(
  components: ApiServerComponents,
  options: ApiServerOptions,
): ApiServer {
  const flowControl = new FlowControl(components, { seats: options.seats ?? SEATS });
  const resources = new ResourceEndpoints(components, options.listBytesMax);
  const handler = createHandler(components, options, { flowControl, resources });
  const listener = createListener(components, handler, options);
  return {
    ...listener,
    get address() {
      return listener.address;
    },
    shed() {
      listener.shed();
      resources.endWatches();
    },
    async close(graceMs) {
      await listener.close(graceMs);
      flowControl.close();
    },
  };
}

function createHandler(
  components: ApiServerComponents,
  options: ApiServerOptions,
  { flowControl, resources }: { flowControl: FlowControl; resources: ResourceEndpoints },
): RequestHandler {
  const { kinds, verbs, store, clock, logger, metrics, authenticator, authorizer } = components;
  const catalog = new KindCatalog('generation' in kinds ? kinds : fixedKinds(kinds));
  const { health = [] } = components;
  const flows = new FlowGate(flowControl, new WorkEstimator(store));
  const router = new Router({
    aggregator: components.aggregator,
    openSite: components.openSite,
    leaseReaders: components.leaseReaders,
    catalog,
    authenticator,
    authorizer,
    resources,
    streams: new StreamEndpoints({
      verbs,
      catalog,
      clock,
      logger,
      streamsFor: components.streamsFor,
    }),
    proxy: new ProxyEndpoints({
      isUnreachable: components.isUnreachable,
      verbs,
      catalog,
      streamsFor: components.streamsFor,
      random: components.random ?? entropyRandom(),
      clock,
      ...(components.usage === undefined ? {} : { usage: components.usage }),
      ...(components.internals === undefined ? {} : { internals: components.internals }),
    }),
    openApi: new OpenApiDocuments(catalog, options.skeinVersion, clock),
    issuer: components.issuer,
    metrics: new MetricsPages({ ...components, catalog }, options.skeinVersion),
    builtInMetrics: components.builtInMetrics ?? new BuiltInMetrics(components),
    listsRemovedVersions: components.listsRemovedVersions ?? (() => true),
    bodies: new RequestBodyBudget(),
    diagnostics: components.diagnostics ?? { serveWhy: notServed, servePath: notServed },
    clock,
    health,
    flows,
  });
  return new RequestHandler(
    {
      router,
      flows,
      authenticator,
      authorizer,
      logger,
      clock,
      metrics: new RequestMetrics(metrics, catalog, clock),
      health,
      audit: components.audit,
      console: components.console,
    },
    {
      skeinVersion: options.skeinVersion,
      requestsMax: options.requestsMax ?? 800,
      longRequestsMax: options.longRequestsMax ?? 20_000,
      requestTimeoutMs: options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS,
    },
  );
}
