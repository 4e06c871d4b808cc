/** Settings for images: registries, and garbage collection of images and containers. */

import { duration, oneOf, onOrOff, path, whole } from './setting-readers.ts';

export type ImageConfig = {
  readonly imagePullFallback: 'local' | 'never';
  readonly peerImages: 'on' | 'off';
  /** 1: serialized. */
  readonly imagePullsMax: number;
  /** The node's own credentials for registries. */
  readonly registryConfig: string;
  /** The path of `registries.yaml`, which may be absent. */
  readonly privateRegistry: string;
  /**
   * Usage of the images' disk, in percent, at which garbage collection starts, and at which it
   * stops.
   */
  readonly imageGcHighThresholdPercent: number;
  readonly imageGcLowThresholdPercent: number;
  /** How long an unused image is kept; 0s: without limit, if there is room. */
  readonly imageMaximumGcAge: string;
  /** How long an exited container is kept for its logs; 0s: as long as its pod. */
  readonly deadContainerMaximumAge: string;
};

const PULLS_MAX = 64;

/** By their YAML keys, as in SETTINGS. */
export const IMAGE_SETTINGS = {
  imagePullFallback: {
    describe: 'local: an image that is present is used when its registry cannot be reached; never',
    shownDefault: 'local',
    fallback: () => 'local',
    read: oneOf('local', 'never'),
  },
  imageGcHighThresholdPercent: {
    describe:
      "share of the images' disk in use, in percent, above which images that nothing needs are removed, the longest unused first; 100: never",
    shownDefault: '85',
    fallback: () => 85,
    read: whole(1, 100),
  },
  imageGcLowThresholdPercent: {
    describe: 'share of the disk in use down to which they are removed',
    shownDefault: '80',
    fallback: () => 80,
    read: whole(0, 99),
  },
  imageMaximumGcAge: {
    describe:
      'images that nothing has used for longer are removed, however much room there is; 0s: never for that',
    shownDefault: '0s',
    fallback: () => '0s',
    read: duration,
  },
  deadContainerMaximumAge: {
    describe:
      'ended containers of which only the logs are of use are removed after this long; 0s: with their pod, by the next restart but one, or when the disk fills up',
    shownDefault: '0s',
    fallback: () => '0s',
    read: duration,
  },
  peerImages: {
    describe:
      'on: an image that no registry gives is brought from a node that has it; off: this node asks registries only',
    shownDefault: 'on',
    fallback: () => 'on',
    read: onOrOff,
  },
  imagePullsMax: {
    describe: 'most images pulled at once; 1: one after another',
    shownDefault: '3',
    fallback: () => 3,
    read: whole(1, PULLS_MAX),
  },
  registryConfig: {
    describe:
      "this node's own credentials for registries, as docker login writes them, credential helpers included",
    shownDefault: '/root/.docker/config.json',
    fallback: () => '/root/.docker/config.json',
    read: path,
  },
  privateRegistry: {
    describe:
      "mirrors, credentials and TLS settings of registries, in the format of k3s's registries.yaml; read at every pull",
    shownDefault: '/etc/skein/registries.yaml',
    fallback: () => '/etc/skein/registries.yaml',
    read: path,
  },
} as const;
