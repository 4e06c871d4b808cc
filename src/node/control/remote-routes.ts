/**
 * Serves some routes of the control socket through the API, so that their commands work with a
 * kubeconfig. Loaded at the first such request. Routes that hand out the cluster's keys, change its
 * members or use a machine's files stay on the control socket.
 */

import { decide, refusal } from '../../api/auth/authorizer.ts';
import { readBody } from '../../api/http/body.ts';
import type { Exchange } from '../../api/http/exchange.ts';
import { send } from '../../api/http/respond.ts';
import type { ServerParts } from '../../api/server/diagnostic-routes.ts';
import { badRequest, failure } from '../../api/status.ts';
import {
  ADMINISTRATOR,
  mayList,
  REMOTE_ROUTES_PATH,
  type RemoteAccess,
} from '../../control/remote-access.ts';
import { type ControlRoutes, decodePath, findRoute, parseBody } from '../../control/server.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { invariant } from '../../lib/invariant.ts';
import type { Store } from '../../store/types.ts';

export type RemoteComponents = {
  readonly store: Pick<Store, 'readBarrier'>;
  /** Resolves at the end of the node's start, which is after the API has begun to listen. */
  readonly routes: Promise<ControlRoutes>;
  readonly featureAccess: RemoteAccess;
};

const NOT_SERVED =
  'this server does not offer that command through its API; a sandbox, for one, has no replicated volumes, scheduled backups, upgrades or fleet';

const CORE_ACCESS: RemoteAccess = {
  // Needs `nodes/proxy`, because the tree of actors names all pods of the node.
  'GET /actors': [{ verb: 'get', group: '', resource: 'nodes', subresource: 'proxy' }],
  'GET /images': mayList('nodes'),
  'GET /manifests': mayList('manifests.skein.io'),
  'GET /volumes/deleted': mayList('nodes', 'replicatedvolumes.skein.io'),
  'POST /volumes/undelete': ADMINISTRATOR,
  'POST /network/pod-ranges': ADMINISTRATOR,
};

/** Serves a path below `REMOTE_ROUTES_PATH`. Rejects with ApiError, or with the route's own error. */
export async function serveRemoteRoute(
  { store, routes, featureAccess }: RemoteComponents,
  { authorizer }: Pick<ServerParts, 'authorizer'>,
  exchange: Exchange,
): Promise<void> {
  const { user, request, response } = exchange;
  const path = exchange.path.slice(REMOTE_ROUTES_PATH.length);
  const permissions = findRoute({ ...CORE_ACCESS, ...featureAccess }, request.method, path);
  if (permissions === undefined) throw failure(404, 'NotFound', NOT_SERVED);
  for (const permission of permissions) {
    const asked = { user, subresource: '', namespace: '', name: '', ...permission };
    const decision = await decide(authorizer, asked);
    exchange.annotate?.('authorization.k8s.io/decision', decision.allowed ? 'allow' : 'forbid');
    if (decision.allowed) continue;
    if (permissions !== ADMINISTRATOR) throw refusal(asked, decision);
    const call = { user, verb: request.method?.toLowerCase() ?? '', path: exchange.path };
    throw refusal(call, { ...decision, reason: 'this command needs the role cluster-admin' });
  }
  const handler = findRoute(await routes, request.method, path);
  invariant(typeof handler === 'function', 'each remote route has a handler of JSON', { path });
  try {
    const fields = await readFields(exchange);
    // Like every read of the API, the answer is current or fails.
    await store.readBarrier();
    // A route has its own deadlines, and some wait for minutes.
    exchange.withoutDeadline();
    const answer = JSON.stringify(await handler(fields, decodePath(path)));
    await send(response, 200, 'application/json', [Buffer.from(`${answer}\n`)]);
  } catch (error) {
    const isRefusal = hasCode(error, 'config-invalid') || hasCode(error, 'remote-failed');
    throw isRefusal ? badRequest(messageOf(error)) : error;
  }
}

/** Returns the body of a POST, or the URL's query parameters for any other method. */
async function readFields({ request }: Exchange): Promise<Record<string, unknown>> {
  if (request.method === 'POST') return parseBody(await readBody(request));
  return Object.fromEntries(new URLSearchParams(request.url?.split('?')[1]));
}
