/**
 * The heartbeats that release 0.3.0 expects, sent below feature level 4 (see liveness/README.md):
 * every node gossips one twice a second, so that each knows which others are alive, and reports to
 * the leader's node-lifecycle actor.
 */

import { loadavg } from 'node:os';
import {
  HEARTBEAT_MS,
  type NodeHeartbeat,
  PEER_WINDOW_MS,
  type ReportedReadiness,
} from '../../agents/cluster/index.ts';
import { addressesInPodNetwork, isUndialable } from '../../agents/common/undialable.ts';
import { singletonPath } from '../actors/singleton.ts';
import type { ActorSystem } from '../actors/types.ts';
import type { Consensus } from '../consensus/types.ts';
import type { Clock } from '../lib/clock.ts';
import { kernelAnswers } from '../lib/kernel-answers.ts';
import type { Mesh } from '../mesh/types.ts';
import type { Node } from '../resources/generated/kinds.ts';
import { splitHostPort } from '../settings/setting-readers.ts';
import { objectKey } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';
import { memberOfNode, readMembers } from './members.ts';
import type { VotersFreeSpace } from './voters-free-space.ts';

const TOPIC = 'skein/beat/1';

export type HeartbeatComponents = {
  readonly store: StoreReader;
  readonly consensus: Pick<Consensus, 'status' | 'levels' | 'onLeadership'>;
  /** Adds the state of the disks to the heartbeats. */
  readonly votersFreeSpace: Pick<VotersFreeSpace, 'beat' | 'recordBeat'>;
  readonly mesh: Pick<Mesh, 'publish' | 'subscribe'>;
  readonly clock: Clock;
  readonly actors: Pick<ActorSystem, 'resolve'>;
  /** Returns the node's own readiness problems. */
  readonly readiness: () => ReportedReadiness | 'starting' | undefined;
};

/** Starts sending heartbeats; returns the function that stops them. */
export function startHeartbeats(components: HeartbeatComponents, nodeName: string): () => void {
  const { mesh, store, consensus, votersFreeSpace, clock, actors, readiness } = components;
  const heardAtMs = new Map<string, number>();
  const unsubscribe = mesh.subscribe(TOPIC, (told, from) => {
    heardAtMs.set(from, clock.monotonicMs());
    votersFreeSpace.recordBeat(told, from);
  });

  const peersHeard = (): string[] => {
    const since = clock.monotonicMs() - PEER_WINDOW_MS;
    return readMembers(store)
      .filter(({ peer }) => (heardAtMs.get(peer) ?? Number.NEGATIVE_INFINITY) >= since)
      .map(({ node }) => node);
  };

  let timer = clock.after(0, beat);
  function beat(): void {
    timer = clock.after(HEARTBEAT_MS, beat);
    mesh.publish(TOPIC, votersFreeSpace.beat());
    const { leader } = consensus.status();
    if (leader === undefined) return;
    const ready = readiness();
    // Send no heartbeat while starting. It would set Ready=False, which, however briefly, would
    // take the node's running pods out of their Services.
    if (ready === 'starting') return;
    const heartbeat: NodeHeartbeat = {
      kind: 'heartbeat',
      node: nodeName,
      sentAtMonotonic: clock.monotonicMs(),
      peersHeard: peersHeard(),
      load: loadavg()[0] ?? 0,
      ...(ready ? { ready } : {}),
    };
    actors.resolve<NodeHeartbeat>(singletonPath(leader, 'node-lifecycle')).tell(heartbeat);
  }
  return () => {
    timer.cancel();
    unsubscribe();
  };
}

/** Resolves with true if the kernel of a member's host accepts or refuses a TCP connection. */
export function probeHost(store: StoreReader, nodeName: string): Promise<boolean> {
  const api = memberOfNode(store, nodeName)?.api ?? '';
  const { host, port } = splitHostPort(api);
  if (port === undefined) return Promise.resolve(false);
  const node = store.get(objectKey({ group: '', plural: 'nodes', name: nodeName }))?.object as
    | Node
    | undefined;
  // A node behind NAT is probed at its address in the pod network. On this node's network its
  // private address may belong to another machine, or to this one.
  const [address] = node && isUndialable(node) ? addressesInPodNetwork(node) : [host];
  return address === undefined ? Promise.resolve(false) : kernelAnswers(address, port);
}
