/** Asks all nodes, and merges their answers. The caller must have authorized the search. */

import { notFound } from '../../../api/status.ts';
import type { Client } from '../../../client/types.ts';
import { type OpenBytes, readBytes } from '../../../extension/byte-stream.ts';
import type { Clock } from '../../../lib/clock.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { readAllNodes } from '../../../membership/members.ts';
import type { Mesh } from '../../../mesh/types.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import type { StoreReader } from '../../../store/types.ts';
import { namespaceIn } from '../keep/namespace-uid.ts';
import { LatestLines, mergeByTime } from '../lines/merge.ts';
import { type NodeSearch, type Search, timeOf } from '../protocol/node-search.ts';
import type { SearchRecord } from '../protocol/search.ts';
import { SEARCH_PROTOCOL } from '../protocol/stream.ts';
import { NodeAnswer } from './ask-node.ts';

export type SearchedCluster = {
  readonly mesh: Pick<Mesh, 'self' | 'openStream' | 'peers'>;
  readonly client: Pick<Client, 'informer'>;
  readonly store: StoreReader;
  readonly clock: Clock;
  /** Searches this node. */
  readonly answer: OpenBytes;
};

export type ClusterSearchOptions = {
  readonly signal: AbortSignal;
  /** Ask only this node. Default: all. */
  readonly node?: string | undefined;
  /**
   * A node that has not listed its sources within this time is reported as unasked. Default 15 s.
   */
  readonly listMsMax?: number;
};

const LIST_MS_MAX = 15_000;
const SOURCES_PER_BATCH = 500;
const NO_MESH: Pick<Mesh, 'openStream'> = {
  openStream: () => Promise.reject(new SkeinError('peer-unreachable', 'the node is lost')),
};

/**
 * Yields the records of the answer in batches, the first when all nodes have listed their sources.
 * Throws 404 before that if there is no such namespace. After an abort the nodes count as unasked.
 */
export async function* searchCluster(
  cluster: SearchedCluster,
  search: Search,
  options: ClusterSearchOptions,
): AsyncGenerator<readonly SearchRecord[], void> {
  const ending = new AbortController();
  const timeBudget = new TimeBudget(cluster.clock);
  const signal = AbortSignal.any([options.signal, ending.signal]);
  const answers = await askNodes(cluster, search, { ...options, signal });
  try {
    const sources: SearchRecord[] = [];
    const inputs = answers.map((answer) => {
      const lines = answer.lines(sources.length);
      for (const one of answer.sources)
        sources.push({ type: 'source', id: sources.length, ...one });
      return { from: '', lines };
    });
    do yield sources.splice(0, SOURCES_PER_BATCH);
    while (sources.length > 0);
    const latest = search.tailLines === undefined ? undefined : new LatestLines(search.tailLines);
    for await (const batch of mergeByTime(inputs, inputs.length)) {
      if (latest) latest.add(batch);
      else yield batch;
      if (timeBudget.isSpent) await timeBudget.yieldNow();
    }
    yield* latest?.batches() ?? [];
    const unasked = answers.flatMap((answer) => answer.unasked ?? []);
    const gaps = answers
      .flatMap((answer) => answer.gap ?? [])
      .filter(({ keptSince }) => keptSince === undefined || !latest?.isFullAfter(keptSince));
    const selected = answers.reduce((sum, answer) => sum + answer.selected, 0);
    const isRestricted = search.pods !== undefined;
    const isComplete = unasked.length === 0 && !isRestricted;
    yield [{ type: 'end', isComplete, selected, unasked, gaps, isRestricted }];
  } finally {
    ending.abort();
    for (const answer of answers) answer.close();
  }
}

async function askNodes(
  { mesh, store, client, clock, answer }: SearchedCluster,
  search: Search,
  { signal, node: only, listMsMax = LIST_MS_MAX }: ClusterSearchOptions,
): Promise<NodeAnswer[]> {
  const { uid, creationTimestamp } = namespaceIn(store, search.namespace)?.metadata ?? {};
  if (uid === undefined) throw notFound({ group: '', plural: 'namespaces' }, search.namespace);
  const namespaceAt = timeOf(Date.parse(`${creationTimestamp}`));
  // As JSON, which leaves out what is undefined.
  const request = JSON.stringify({
    ...search,
    namespaceUid: uid,
    namespaceAt,
  } satisfies NodeSearch);
  const late = new AbortController();
  const timer = clock.after(listMsMax, () =>
    late.abort(new SkeinError('deadline-exceeded', 'the node is late')),
  );
  // Do not dial a node that is both disconnected and Unknown, since that would only time out. A
  // missing connection alone does not show that a worker is down.
  const connected = new Set(mesh.peers().flatMap((one) => (one.connected ? one.peer : [])));
  const isLost = (name: string, peer: string) =>
    !connected.has(peer) &&
    findCondition(client.informer('Node').get({ name }), 'Ready')?.status === 'Unknown';
  const answers = readAllNodes(store)
    .filter(({ node }) => only === undefined || node === only)
    .sort((a, b) => (a.node < b.node ? -1 : 1))
    .map(({ node, peer }) => {
      const bytes =
        peer === mesh.self
          ? answer(request, peer, signal)
          : readBytes(isLost(node, peer) ? NO_MESH : mesh, peer, {
              protocol: SEARCH_PROTOCOL,
              request,
              clock,
              signal,
            });
      return new NodeAnswer(node, bytes);
    });
  await Promise.all(answers.map((one) => one.list(late.signal)));
  timer.cancel();
  return answers;
}
