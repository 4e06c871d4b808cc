/** Settings for images: registries, and garbage collection of images and containers. */

import { byDefault, duration, oneOf, onOrOff, path, whole } from './setting-readers.ts';

const PULLS_MAX = 64;

/** By their YAML keys, as in SETTINGS. */
export const IMAGE_SETTINGS = {
  imagesDir: {
    describe:
      'folder of image archives that are loaded and pinned, at each start and when they appear',
    ...byDefault('/etc/skein/images'),
    read: path,
  },
  imagePullFallback: {
    describe:
      'local: use an image that the node has when its registry is unreachable; never: fail the pull',
    ...byDefault('local'),
    read: oneOf('local', 'never'),
  },
  imageGcHighThresholdPercent: {
    describe:
      'usage of the image disk, in percent, above which unused images are removed, the least recently used first; 100: never',
    ...byDefault(85),
    read: whole(1, 100),
  },
  imageGcLowThresholdPercent: {
    describe: 'usage of the image disk, in percent, at which the removal of unused images stops',
    ...byDefault(80),
    read: whole(0, 99),
  },
  imageMaximumGcAge: {
    describe:
      'remove images that were unused for this long, even if the disk has room; 0s: no age limit',
    ...byDefault('0s'),
    read: duration,
  },
  deadContainerMaximumAge: {
    describe:
      'remove exited containers, which are kept for their logs, after this long; 0s: keep them until their pod is deleted, the container has restarted twice more, or the disk fills up',
    ...byDefault('0s'),
    read: duration,
  },
  peerImages: {
    describe:
      'on: fetch an image from another node when no registry provides it; off: use registries only',
    ...byDefault('on'),
    read: onOrOff,
  },
  imagePullsMax: {
    describe: 'maximum number of parallel image pulls',
    ...byDefault(3),
    read: whole(1, PULLS_MAX),
  },
  registryConfig: {
    describe:
      "file with this node's registry credentials, as written by docker login; credential helpers are supported",
    ...byDefault('/root/.docker/config.json'),
    read: path,
  },
  /** The file may be absent. */
  privateRegistry: {
    describe:
      "mirrors, credentials and TLS settings of registries, in the format of k3s's registries.yaml; read at every pull",
    ...byDefault('/etc/skein/registries.yaml'),
    read: path,
  },
} as const;
