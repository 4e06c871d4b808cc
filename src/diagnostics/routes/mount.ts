/** Adapts the routes to the interface that the API server expects. */

import type { DiagnosticRoutes } from '../../api/server/diagnostic-routes.ts';
import type { RouteSources } from '../types.ts';

const load = () => import('./api-routes.ts');

/** Returns routes whose code is loaded at the first request. */
export function mountApiRoutes(sources: RouteSources): DiagnosticRoutes {
  return {
    serveWhy: async (server, exchange, target) =>
      (await load()).serveWhy({ ...server, ...sources }, exchange, target),
    servePath: async (server, exchange) =>
      (await load()).servePath({ ...server, ...sources }, exchange),
  };
}
