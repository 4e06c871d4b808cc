/** Chooses the replicas to which a worker's API port passes its connections. */

import { API_RESET_DELAY_MS, apiReplicas } from '../../../agents/common/api-replicas.ts';
import type { Node } from '../../../agents/common/kinds.ts';
import type { MemberRecord } from '../../data-directory/data-dir.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { splitHostPort } from '../../settings/setting-readers.ts';
import type { StoreReader } from '../../store/types.ts';
import { keyOf } from '../../workers/followed.ts';
import type { Endpoint } from '../../workers/worker/passthrough.ts';

type Replica = Pick<MemberRecord, 'peer' | 'node' | 'api'>;

export type ApiReplicasComponents = {
  readonly store: Pick<StoreReader, 'get' | 'watch'>;
  readonly clock: Clock;
  readonly replicas: () => readonly Replica[];
  /** The peer that is known to work, and can be dialled. */
  readonly first: () => string | undefined;
};

/** The replicas' API endpoints in the order to try. Those that are not ready come last. */
export function apiEndpoints(components: ApiReplicasComponents): Endpoint[] {
  const [serving, first] = [servingOf(components), components.first()];
  const rank = (one: Replica) => (serving.includes(one.node) ? 0 : 2) + Number(one.peer !== first);
  return components
    .replicas()
    .toSorted((a, b) => rank(a) - rank(b))
    .flatMap(endpointOf);
}

/**
 * Calls `ended` with the endpoint of each replica that has left the Service `kubernetes`, and has
 * not returned within API_RESET_DELAY_MS. Returns the function that stops it.
 */
export function followEndedReplicas(
  components: ApiReplicasComponents,
  ended: (endpoint: Endpoint) => void,
): () => void {
  const { store, clock, replicas } = components;
  const leaving = new Map<string, Timer>();
  let before = servingOf(components);
  // The slice changes after the Nodes of its replicas, and far less often than all Nodes do.
  const started = store.watch(keyOf('EndpointSlice', 'kubernetes', 'default'), undefined, () => {
    const now = servingOf(components);
    if (now.length === 0) return;
    for (const node of now) leaving.get(node)?.cancel();
    for (const replica of replicas()) {
      if (!before.includes(replica.node) || now.includes(replica.node)) continue;
      const end = () => endpointOf(replica).forEach(ended);
      leaving.set(replica.node, clock.after(API_RESET_DELAY_MS, end));
    }
    before = now;
  });
  return () => {
    if (started.kind === 'watching') started.watch.close();
    for (const timer of leaving.values()) timer.cancel();
  };
}

/** The names of the replicas that get clients. */
function servingOf({ store, replicas }: ApiReplicasComponents): string[] {
  const nodes = replicas().flatMap(({ node }) => store.get(keyOf('Node', node))?.object ?? []);
  return apiReplicas(nodes as Node[]).map(({ metadata }) => metadata.name);
}

function endpointOf({ api }: Replica): Endpoint[] {
  const { host, port } = splitHostPort(api);
  return port === undefined ? [] : [{ host, port }];
}
