/** The ports of a cluster without images or packages, for tests of revisions that carry none. */

import type { ArtifactPorts } from '../../../../../src/features/fleet/cluster/artifacts/ports.ts';

function unexpected(): never {
  throw new Error('this cluster has no images and no packages');
}

export const noArtifacts: ArtifactPorts = {
  nodeName: 'node1',
  replicas: () => [],
  images: {
    list: async () => [],
    digestsOf: async () => undefined,
    blobsOf: unexpected,
    receive: unexpected,
    tag: unexpected,
    spread: unexpected,
    remove: unexpected,
  },
  packages: { installers: { send: unexpected }, blobsOf: unexpected, receive: unexpected },
  serveBlobs: () => {},
  blobsOfHub: unexpected,
};
