/** The interface through which a node adds the subresource `why` and the paths below /skein/v1. */

import type { Clock } from '../../lib/clock.ts';
import type { Authorizer } from '../auth/authorizer.ts';
import type { KindCatalog, Serving } from '../discovery/catalog.ts';
import type { Exchange } from '../http/exchange.ts';
import type { HealthCheck } from '../http/health.ts';
import type { ResourcePath } from '../http/path.ts';

/** The parts of the server that the routes may use. */
export type ServerParts = {
  readonly authorizer: Authorizer;
  readonly catalog: KindCatalog;
  readonly clock: Clock;
  readonly health: readonly HealthCheck[];
};

/** Serves a path below /skein/v1. The server has not authorized the request. */
export type ServePath = (server: ServerParts, exchange: Exchange) => Promise<void>;

export type WhyTarget = { readonly path: ResourcePath; readonly serving: Serving };

/** Requests arrive authenticated and admitted by flow control. Both reject with ApiError. */
export type DiagnosticRoutes = {
  /** Serves `<object>/why`. The server has authorized the request as one for the object. */
  serveWhy(server: ServerParts, exchange: Exchange, target: WhyTarget): Promise<void>;
  readonly servePath: ServePath;
};
