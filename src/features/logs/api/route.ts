/** `GET /skein/v1/logs`, for whoever may get `pods/log`. */

import {
  type Authorizer,
  decide,
  isAllowed,
  podLogAttributes,
  refusal,
} from '../../../api/auth/authorizer.ts';
import { ceilingOf } from '../../../api/auth/ceiling.ts';
import { drained } from '../../../api/http/drain.ts';
import { type Exchange, observerOf } from '../../../api/http/exchange.ts';
import type { ServePath } from '../../../api/server/diagnostic-routes.ts';
import { badRequest, failure, wrongMethod } from '../../../api/status.ts';
import { hasCode } from '../../../lib/errors.ts';
import { grep } from '../lines/grep.ts';
import { SEARCH_MS_MAX, type Search } from '../protocol/node-search.ts';
import type { SearchRecord } from '../protocol/search.ts';
import { type SearchSlot, SearchSlots } from '../search/search-slots.ts';
import { readQuery } from './read-query.ts';
import { type SearchedCluster, searchCluster } from './search-cluster.ts';

const HEADERS = ['Content-Type', 'application/x-ndjson', 'Cache-Control', 'no-store'];

/** The route rejects with ApiError until its answer has begun. */
export function searchRoute(cluster: SearchedCluster): ServePath {
  const { clock } = cluster;
  const slots = new SearchSlots(clock);
  return async ({ authorizer }, exchange) => {
    const { request, response } = exchange;
    if (request.method !== 'GET') throw wrongMethod();
    const asked = readQuery(new URL(request.url ?? '', 'https://api').searchParams, clock.nowMs());
    const search = { ...asked, pods: await readablePods(authorizer, exchange, asked) };
    // Like a request for a pod's log, a search holds no flow-control seat, and the API's request
    // deadline does not apply. Its slot has a deadline instead.
    exchange.withoutDeadline();
    exchange.begun?.();
    let slot: SearchSlot | undefined;
    try {
      slot = slots.take(search.namespace, exchange.signal);
      if (search.pattern) await grep([], search.pattern, slot.signal);
      await sendRecords(cluster, exchange, searchCluster(cluster, search, { signal: slot.signal }));
    } catch (error) {
      // The client recognizes an incomplete answer by the missing end.
      if (response.headersSent) response.destroy();
      else if (hasCode(error, 'overloaded')) throw failure(429, 'TooManyRequests', error.message);
      else throw hasCode(error, 'config-invalid') ? badRequest(error.message) : error;
    } finally {
      slot?.release();
    }
  };
}

/**
 * Returns the names of the pods to which the user's roles limit the search (`resourceNames`), or
 * undefined if there is no such limit. Rejects with 403 if the user may read none.
 */
async function readablePods(
  authorizer: Authorizer,
  { user, annotate }: Exchange,
  { namespace, workload }: Search,
): Promise<readonly string[] | undefined> {
  const reading = (name: string) => ({ user, ...podLogAttributes(namespace, name) });
  const asked = reading(workload?.kind === 'Pod' ? workload.name : '');
  const decision = await decide(authorizer, asked);
  const pods: string[] = [];
  if (!decision.allowed && workload?.kind !== 'Pod') {
    const named = [user, ceilingOf(user) ?? user]
      .flatMap((one) => authorizer.rulesOf(one, namespace).resourceRules)
      .flatMap(({ resourceNames = [] }) => resourceNames);
    for (const name of new Set(named))
      if (await isAllowed(authorizer, reading(name))) pods.push(name);
  }
  const isRefused = !decision.allowed && pods.length === 0;
  annotate?.('authorization.k8s.io/decision', isRefused ? 'forbid' : 'allow');
  annotate?.('authorization.k8s.io/reason', decision.reason);
  if (isRefused) throw refusal(asked, decision);
  return decision.allowed ? undefined : pods;
}

async function sendRecords(
  { clock }: SearchedCluster,
  { response, signal, annotate }: Exchange,
  batches: AsyncIterable<readonly SearchRecord[]>,
): Promise<void> {
  const pods = new Set<string>();
  try {
    for await (const batch of batches) {
      if (!response.headersSent) {
        response.writeHead(200, HEADERS).flushHeaders();
        observerOf(response)?.onBegun(200);
      }
      for (const record of batch) if (record.type === 'source') pods.add(record.pod);
      const text = batch.map((record) => `${JSON.stringify(record)}\n`).join('');
      if (!response.write(text))
        await drained(response, clock, { deadlineMs: SEARCH_MS_MAX, signal });
    }
    response.end();
  } finally {
    annotate?.('logs.skein.io/pods', [...pods].join(','));
  }
}
