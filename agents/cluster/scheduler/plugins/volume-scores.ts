/** Scores on a pod's claims: free space for new volumes, and primaries and links for replicated ones. */

import { volumeSpaceOf } from '../../../common/volume-space.ts';
import { freeBytesAmong } from '../../common/volume-room.ts';
import type { ScorePlugin } from '../plugin.ts';
import { needOfClaim, replicatedVolumeOfClaim } from '../storage.ts';

/** Prefers nodes with more free space, if a volume is to be created on the node's own disk. */
export const volumeSpace: ScorePlugin = {
  name: 'VolumeSpace',
  weight: 1,
  scale: 'highest',
  begin({ claims }, { storage }, candidates) {
    if (!claims.some((key) => needOfClaim(key, storage))) return undefined;
    const freeBytesOf = freeBytesAmong(candidates.map(({ node }) => node));
    return ({ node, name }) => Math.max(0, freeBytesOf(node) - storage.promisedBytes(name));
  },
};

/** Prefers the node that has a replicated volume open, since a move takes an unmount and a mount. */
export const volumePrimary: ScorePlugin = {
  name: 'VolumePrimary',
  weight: 1,
  scale: 'highest',
  begin({ claims }, { storage }) {
    const primaries = claims.flatMap((key) => {
      const name = replicatedVolumeOfClaim(key, storage);
      return name === undefined ? [] : (storage.replicatedVolume(name)?.status?.primary ?? []);
    });
    if (primaries.length === 0) return undefined;
    return ({ name }) => primaries.filter(({ node }) => node === name).length;
  },
};

/** Keeps a pod with a replicated volume off metered nodes, as a PreferNoSchedule taint would. */
export const volumeLink: ScorePlugin = {
  name: 'VolumeLink',
  weight: 3,
  scale: 'highest',
  begin({ claims }, { storage }) {
    const isReplicated = (key: string) =>
      needOfClaim(key, storage)?.isReplicated ??
      replicatedVolumeOfClaim(key, storage) !== undefined;
    if (!claims.some(isReplicated)) return undefined;
    return ({ node }) => (volumeSpaceOf(node)?.metered ? 0 : 1);
  },
};
