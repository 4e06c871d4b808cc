/**
 * Serves images to workers. Workers copy images from replicas, and no node copies an image from a
 * worker. An untrusted worker gets only the images of its pods, and the images that `skein image
 * load` sends it.
 */

import {
  CARRIED_TAG,
  digestTag,
  imagesOf,
  platformTag,
  platformTags,
} from '../../../agents/node/pods/images/names.ts';
import type { Inbox } from '../../actors/messages/inbox.ts';
import type { BlobSource } from '../../contracts/blobs.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { serveWorkerBlobs } from '../../mesh/blob-stream.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import { canonicalName } from '../../resources/core/pod/image-name.ts';
import { MIRROR_ANNOTATION } from '../../resources/core/pod/validation/pod-annotations.ts';
import type { Gateway } from '../../workers/replica/gateway.ts';
import type { ClusterImages } from './cluster-images.ts';
import { WORKER_FIND_IMAGE } from './image-messages.ts';

export type WorkerImagesComponents = {
  readonly mesh: Mesh;
  readonly inbox: Inbox;
  readonly clock: Clock;
  readonly gateway: Pick<Gateway, 'workerOf' | 'podsOf'>;
  readonly images: Pick<ClusterImages, 'imageStore' | 'spreading'> & {
    readonly nodes: Pick<ClusterImages['nodes'], 'offerToPeer' | 'own'>;
  };
};

/** On a replica: offers its images to workers. */
export function serveWorkerImages(components: WorkerImagesComponents): void {
  const { mesh, inbox, clock, images } = components;
  inbox.serve(WORKER_FIND_IMAGE, async ({ name }, from, signal) => {
    const mayRead = permissionOf(components, from);
    // For an image that a Bundle carries, also try the amd64 platform tag. A worker of release
    // 0.4.0 does not ask for platform tags, and may still be running, since the feature level does
    // not wait for workers.
    const variant = CARRIED_TAG.test(name) ? platformTag(name, 'amd64') : undefined;
    for (const one of variant === undefined ? [name] : [name, variant]) {
      const offer = await images.nodes.offerToPeer(one, signal);
      if (offer && mayRead(offer.names)) return offer;
    }
    return null;
  });
  const sourceFor = (worker: PeerId): BlobSource => ({
    async open(request, signal) {
      const mayRead = permissionOf(components, worker);
      const image = await images.imageStore.find(request.image, signal);
      // Check that the blob belongs to the image. The source would serve any blob that it has,
      // whichever image the request names.
      const isPart = image && [image.configId, ...image.layers].includes(request.digest);
      if (isPart && mayRead([...image.tags, ...image.digests])) {
        return images.nodes.own.open(request, signal);
      }
      throw new SkeinError('not-admitted', `image ${request.image} is not here for this worker`);
    },
  });
  serveWorkerBlobs(mesh, sourceFor, clock);
}

/**
 * Returns a function that says whether the worker may read an image with the given names. Throws
 * not-admitted if `peer` is no worker.
 */
function permissionOf(
  { gateway, images }: WorkerImagesComponents,
  peer: PeerId,
): (names: readonly string[]) => boolean {
  const { node, trusted } = gateway.workerOf(peer);
  if (trusted) return () => true;
  const sent = [...images.spreading].flatMap((order) => (order.node === node ? order.name : []));
  // Mirror pods do not count: the worker creates them itself, and could name any image in them.
  const pods = gateway
    .podsOf(node)
    .filter((pod) => pod.metadata.annotations?.[MIRROR_ANNOTATION] === undefined);
  const used = [...pods.flatMap(imagesOf), ...sent];
  const allowed = new Set(
    used
      .flatMap((name) => [name, digestTag(name) ?? name, ...platformTags(name)])
      .map(canonicalName),
  );
  return (names) => names.some((name) => allowed.has(canonicalName(name)));
}
