/** Marks this node's Node while the mesh shows that other nodes cannot dial it. */

import type { ReconcileResult } from '../../../src/client/types.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { isWorker } from '../../common/node-role.ts';
import { isUndialable, UNDIALABLE_ANNOTATION } from '../../common/undialable.ts';
import type { Members, MeshLink } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';

export type Evidence = {
  readonly links: readonly MeshLink[];
  /** The nodes that have long reached us through a relay, and never directly. */
  readonly onlyRelayed: readonly string[];
  readonly nodeOf: (name: string) => Node | undefined;
};

const KEY = 'self';
/** Changes of links within this time are read together. */
const BATCH_MS = 200;
/**
 * A link counts as evidence only after it has been relayed for this long. A relay may connect two
 * nodes before the node that is able to dial the other has done so.
 */
const RELAYED_FOR_MS = 10_000;

/**
 * Decides the value of UNDIALABLE_ANNOTATION for `self`: the name of a node that cannot dial it, or
 * undefined. An existing value stays until a link proves it wrong, so neither a partition nor a
 * restart moves pod traffic. Only links with replicas count as evidence: witnesses run no pods, and
 * a worker must not be able to move the traffic of other nodes. Pure.
 */
export function decideUndialable(self: Node, evidence: Evidence): string | undefined {
  const { links, onlyRelayed, nodeOf } = evidence;
  const direct = links.flatMap(({ node, ...link }) =>
    node === undefined || link.isRelayed ? [] : { node, ...link },
  );
  const isReplica = (name: string): boolean => {
    const node = nodeOf(name);
    return node !== undefined && !isWorker(node);
  };
  const refusing = direct.find(
    ({ node, canDialUs }) => canDialUs === false && isReplica(node),
  )?.node;
  const open = direct
    .filter(({ canDialUs, behindNat, seenAs }) => canDialUs ?? (!behindNat && seenAs !== undefined))
    .map(({ node }) => node);
  const present = markOf(self);
  if (present !== undefined && nodeOf(present) && !open.includes(present)) return present;
  // A worker has a lasting link only with its home replica, and so little evidence of its own. If
  // there is no NAT between the two, they are behind the same router, and the worker copies the
  // replica's annotation.
  const inherited = (isWorker(self) ? direct : [])
    .filter(({ behindNat, peerBehindNat }) => !behindNat && !peerBehindNat)
    .map(({ node }) => markOf(nodeOf(node)))
    .find((mark) => mark !== undefined);
  // If a node at another site can dial this one, then the cause of a relayed link is at its other
  // end.
  const isDialledFromOutside = links.some((link) => link.peerBehindNat && link.canDialUs);
  return refusing ?? inherited ?? (isDialledFromOutside ? undefined : onlyRelayed.find(isReplica));
}

/** Keeps the annotation up to date until the agent ends. Without NAT it writes nothing. */
export function followDialability(
  agent: NodeAgentContext & { readonly members: Pick<Members, 'links' | 'followLinks'> },
): void {
  const { client, clock, log, members, nodeName } = agent;
  const nodes = client.informer('Node');
  const nodeOf = (name: string) => nodes.get({ name });
  /**
   * The nodes with which this one has ever had a direct link. A relayed link with such a node is no
   * evidence of NAT: the connection between the two may just be broken.
   */
  const onceDirect = new Set<string>();
  let relayedSinceMs = new Map<string, number>();

  async function reconcile(): Promise<ReconcileResult> {
    const [self, links, nowMs] = [nodeOf(nodeName), members.links(), clock.monotonicMs()];
    for (const { node, isRelayed } of links) if (node && !isRelayed) onceDirect.add(node);
    // Replicas dial each other, so a relayed link between two has failed in both directions. A
    // worker's link has been tried only by the end that opened it, and counts only if that was the
    // peer.
    const relayed = links
      .filter(({ dialledBy }) => dialledBy === 'peer' || (self && !isWorker(self)))
      .flatMap(({ node }) => (node && !onceDirect.has(node) ? node : []));
    relayedSinceMs = new Map(relayed.map((node) => [node, relayedSinceMs.get(node) ?? nowMs]));
    if (self === undefined || !nodes.synced) return { kind: 'done' };
    const onlyRelayed = [...relayedSinceMs]
      .filter(([node, sinceMs]) => nowMs - sinceMs >= RELAYED_FOR_MS && nodeOf(node))
      .map(([node]) => node);
    const from = decideUndialable(self, { links, onlyRelayed, nodeOf });
    if (from !== markOf(self)) {
      const body = { metadata: { annotations: { [UNDIALABLE_ANNOTATION]: from ?? null } } };
      await client.patch('Node', { name: nodeName }, { type: 'merge', body });
      const text = from ? 'cannot be dialled: its pods use WireGuard' : 'can be dialled again';
      log.info({ from }, `this node ${text}`);
    }
    const isWaiting = onlyRelayed.length < relayed.length;
    return isWaiting ? { kind: 'again', afterMs: RELAYED_FOR_MS / 4 } : { kind: 'done' };
  }

  const checks = agent.reconcile({ name: 'dialability', watches: [], reconcile });
  const check = (): void => checks.addAfter(KEY, BATCH_MS);
  agent.defer(members.followLinks(check));
  agent.defer(
    nodes.subscribe((event) => {
      if (event.type !== 'modified' || inputOf(event.object) !== inputOf(event.previous)) check();
    }),
  );
  agent.background(nodes.whenSynced(agent.signal).then(check));
}

const markOf = (node: Node | undefined): string | undefined =>
  node?.metadata.annotations?.[UNDIALABLE_ANNOTATION];

const inputOf = (node: Node): string => `${isUndialable(node)} ${isWorker(node)}`;
