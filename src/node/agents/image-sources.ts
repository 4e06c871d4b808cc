/** The replicas as the sources of images, for another replica or for a worker. */

import type { ImagePeers } from '../../../agents/node/pods/images/peer-images.ts';
import { askPeer } from '../../actors/messages/message.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { readMembers } from '../../membership/members.ts';
import { remoteBlobs } from '../../mesh/blob-stream.ts';
import type { Mesh } from '../../mesh/types.ts';
import { findCondition } from '../../resources/common/conditions.ts';
import type { Node } from '../../resources/generated/kinds.ts';
import { objectKey } from '../../store/keys.ts';
import type { StoreReader } from '../../store/types.ts';
import { FIND_IMAGE, WORKER_FIND_IMAGE } from './image-messages.ts';

type Components = { readonly mesh: Mesh; readonly store: StoreReader; readonly clock: Clock };

/**
 * The wait for a replica whose Node is unreachable. A dead machine's connection can outlast the
 * verdict, and the pods that replace its own must not wait for it. It is still asked, because the
 * verdict cannot be revised without a quorum.
 */
const LOST_DEADLINE_MS = 250;

/**
 * Returns the replicas as image sources. A replica asks only the replicas that are connected. A
 * worker asks all replicas, so each of its questions opens connections to all of them for a while.
 */
export function imagesOfReplicas(
  { mesh, store, clock }: Components,
  asker: 'replica' | 'worker',
): ImagePeers {
  const find = asker === 'worker' ? WORKER_FIND_IMAGE : FIND_IMAGE;
  const asked = () => {
    if (asker === 'worker') return readMembers(store);
    const reached = new Set(mesh.peers().flatMap((one) => (one.connected ? one.peer : [])));
    return readMembers(store).filter(({ peer }) => reached.has(peer));
  };
  return {
    async ask(name, signal) {
      const answers = await Promise.allSettled(
        asked().map(async ({ node, peer }) => {
          const deadlineMs = isLost(store, node) ? LOST_DEADLINE_MS : find.deadlineMs;
          const offer = await askPeer(mesh, find, { peer, body: { name }, signal, deadlineMs });
          return offer === null ? [] : [{ ...offer, node }];
        }),
      );
      return answers.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    },
    blobsOf: (name) => ({
      async open(request, signal) {
        const peer = readMembers(store).find(({ node }) => node === name)?.peer;
        if (peer !== undefined) return remoteBlobs(mesh, peer, clock, asker).open(request, signal);
        throw new SkeinError('peer-unreachable', `${name} is no replica any more`);
      },
    }),
  };
}

function isLost(store: StoreReader, name: string): boolean {
  const node = store.get(objectKey({ group: '', plural: 'nodes', name }))?.object;
  return findCondition(node as Node | undefined, 'Ready')?.status === 'Unknown';
}
