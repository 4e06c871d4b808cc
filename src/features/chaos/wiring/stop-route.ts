/** `POST /skein/v1/chaos/stop`, for whoever may pause every experiment of the cluster. */

import { decide, refusal } from '../../../api/auth/authorizer.ts';
import type { Exchange } from '../../../api/http/exchange.ts';
import { send } from '../../../api/http/respond.ts';
import type { ServerParts } from '../../../api/server/diagnostic-routes.ts';
import { wrongMethod } from '../../../api/status.ts';
import { CHAOS_KINDS, PAUSED_KINDS } from '../kinds/kinds.ts';
import { type ChaosStopReport, withEndedAsPaused } from '../protocol/chaos-stop.ts';

/** Rejects with ApiError. */
export async function serveStopRoute(
  { authorizer }: Pick<ServerParts, 'authorizer'>,
  exchange: Exchange,
  stop: () => Promise<ChaosStopReport>,
): Promise<void> {
  const { user, request, response } = exchange;
  for (const kind of PAUSED_KINDS) {
    const [resource = '', ...group] = CHAOS_KINDS[kind].split('.');
    const everywhere = { subresource: '', namespace: '', name: '' };
    const asked = { user, verb: 'patch', group: group.join('.'), resource, ...everywhere };
    const decision = await decide(authorizer, asked);
    exchange.annotate?.('authorization.k8s.io/decision', decision.allowed ? 'allow' : 'forbid');
    if (!decision.allowed) throw refusal(asked, decision);
  }
  if (request.method !== 'POST') throw wrongMethod();
  const report = withEndedAsPaused(await stop());
  await send(response, 200, 'application/json', [Buffer.from(`${JSON.stringify(report)}\n`)]);
}
