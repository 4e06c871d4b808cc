/** Fits the routes to the API server's port. */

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
