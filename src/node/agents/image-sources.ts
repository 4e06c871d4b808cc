/** The replicas as the sources of images, for another replica or for a worker. */

import type { ImagePeers, Offer } from '../../../agents/node/pods/images/peer-images.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { readMembers } from '../../membership/members.ts';
import { remoteBlobs } from '../../mesh/blob-stream.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { StoreReader } from '../../store/types.ts';

type Components = { readonly mesh: Mesh; readonly store: StoreReader; readonly clock: Clock };

/**
 * The request that asks a replica for an image, by the role of the asker. A worker's deadline is
 * longer because it has to connect first.
 */
export const FIND = {
  replica: { method: 'images.find', deadlineMs: 2_000 },
  worker: { method: 'worker.images.find', deadlineMs: 2_500 },
} as const;

/**
 * Returns the replicas as image sources. A replica asks only the replicas that are connected. A
 * worker asks all replicas, so each of its questions opens connections to all of them for a while.
 */
export function imagesOfReplicas(
  { mesh, store, clock }: Components,
  asker: keyof typeof FIND,
): ImagePeers {
  const { method, deadlineMs } = FIND[asker];
  const asked = () => {
    if (asker === 'worker') return readMembers(store);
    const reached = new Set(mesh.peers().flatMap((one) => (one.connected ? one.peer : [])));
    return readMembers(store).filter(({ peer }) => reached.has(peer));
  };
  return {
    async ask(name, signal) {
      const answers = await Promise.allSettled(
        asked().map(async ({ node, peer }) => {
          const offer = await mesh.request(peer, method, { name }, { deadlineMs, signal });
          return offer === null ? [] : [{ ...(offer as Omit<Offer, 'node'>), node }];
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
