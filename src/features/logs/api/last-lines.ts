/**
 * Fetches the last lines of ended containers for `skein why` and game days. One search lists the
 * containers, and one more search for each chosen container reads its lines.
 */

import type {
  EndedContainer,
  LastLinesAnswer,
  LastLinesQuery,
  Quote,
} from '../../../contracts/last-lines.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { namespaceIn } from '../keep/namespace-uid.ts';
import { type Search, timeOf } from '../protocol/node-search.ts';
import { SEARCH_KINDS, type SearchRecord } from '../protocol/search.ts';
import {
  type ClusterSearchOptions,
  type SearchedCluster,
  searchCluster,
} from './search-cluster.ts';

const LINES_MAX = 10;
const LINE_CHARACTERS_MAX = 1_000;
/** A node that takes longer to list its containers may be dead, and is left out of the answer. */
const LIST_MS_MAX = 2_000;
/** The limit for the whole answer. It must be below the 6 s that `skein chaos` gives a request. */
const ANSWER_MS_MAX = 5_000;
const NOTHING = { quotes: [], unasked: [] };

/** Implements `LastLines`. */
export async function lastLines(
  cluster: SearchedCluster,
  query: LastLinesQuery,
): Promise<LastLinesAnswer> {
  const { namespace, of } = query;
  const kind = SEARCH_KINDS.find((one) => one === of?.kind);
  if ((of && !kind) || namespaceIn(cluster.store, namespace) === undefined) return NOTHING;
  const late = new AbortController();
  const timer = cluster.clock.after(ANSWER_MS_MAX, () =>
    late.abort(new SkeinError('deadline-exceeded', 'the node is late')),
  );
  const unasked = new Set<string>();
  const ask = async (search: Partial<Search>, options: Omit<ClusterSearchOptions, 'signal'>) => {
    const whole = { ...search, namespace, isOwn: true };
    const batches = searchCluster(cluster, whole, { ...options, signal: late.signal });
    const records = (await Array.fromAsync(batches)).flat();
    const end = records.at(-1);
    const silent = end?.type === 'end' ? end.unasked : [];
    for (const { node } of silent) unasked.add(node);
    return { records, isWhole: silent.length === 0 };
  };
  try {
    const workload = of && kind && { kind, name: of.name };
    const since = query.sinceTime && timeOf(Date.parse(query.sinceTime));
    const listed = await ask({ workload, since, tailLines: 0 }, { listMsMax: LIST_MS_MAX });
    const chosen = query.choose(endedIn(listed.records, since));
    const quotes = new Map<EndedContainer, Quote>();
    // Read one container at a time on each node, since a node limits the searches per namespace.
    const reading = [...Map.groupBy(chosen, ({ node }) => node)].map(async ([node, runs]) => {
      for (const run of runs) {
        const { podUid, container, restartCount } = run;
        const search = { podUid, container, restartCount, tailLines: LINES_MAX };
        const { records, isWhole } = await ask(search, { node });
        const lines = records.flatMap((one) =>
          one.type === 'line' ? one.text.slice(0, LINE_CHARACTERS_MAX) : [],
        );
        // If the node failed before sending any line, add no quote. An empty quote would claim that
        // the container wrote nothing.
        if (isWhole || lines.length > 0) quotes.set(run, { ...run, lines });
      }
    });
    await Promise.all(reading);
    return { quotes: chosen.flatMap((run) => quotes.get(run) ?? []), unasked: [...unasked].sort() };
  } finally {
    timer.cancel();
  }
}

/** The containers that have ended since `since`, the most recent first. */
function endedIn(records: readonly SearchRecord[], since = ''): EndedContainer[] {
  const runs = records.flatMap((record) => {
    if (record.type !== 'source' || record.ended === undefined || record.ended.at < since)
      return [];
    const { node, pod, podUid, container, restartCount, ended } = record;
    return {
      node,
      pod,
      podUid,
      container,
      restartCount,
      endedAt: ended.at,
      exitCode: ended.exitCode,
    };
  });
  return runs.sort((a, b) => Date.parse(b.endedAt) - Date.parse(a.endedAt));
}
