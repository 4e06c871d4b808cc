/** Answers the searches of replicas, which are the only peers that may open the stream. */

import type { OpenBytes } from '../../../extension/byte-stream.ts';
import { namespaceUidOf } from '../keep/namespace-uid.ts';
import { recordOf } from '../keep/run-record.ts';
import type { NodeSearch } from '../protocol/node-search.ts';
import { NodeSearcher, type SearchedNode } from '../search/node-searcher.ts';
import { SearchSlots } from '../search/search-slots.ts';
import type { LoggingHost, NodeFiles } from './logging-host.ts';

const HOUR_MS = 3_600_000;

/** Returns the handler for searches. Its request is a `NodeSearch` as JSON. */
export function searchingOf(host: LoggingHost, files: NodeFiles): OpenBytes {
  const { config, core, pods, shared } = host;
  const node: SearchedNode = {
    ...files,
    containers: pods.logs,
    recordOf: (run) => recordOf(run, namespaceUidOf(core.store, run)),
    clock: shared.clock,
    ageMsMax: files.isKeeping ? config.keptLogsHours * HOUR_MS : 0,
    filesMax: config.containerLogMaxFiles,
  };
  const users = new SearchSlots(shared.clock);
  const own = new SearchSlots(shared.clock);
  return async function* (request, _from, signal) {
    const search = JSON.parse(request as string) as NodeSearch;
    const slot = (search.isOwn ? own : users).take(search.namespace, signal);
    try {
      yield* new NodeSearcher(node, search, slot.signal).answer();
    } finally {
      slot.release();
    }
  };
}
