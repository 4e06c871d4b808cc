/** Where the kubelet keeps each kind of volume in a pod's directory. Pure. */

import { relative } from 'node:path';
import { REPLICATED_DRIVER } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import type { PersistentVolume, Pod, Volume } from '../../../../common/kinds.ts';
import type { ClaimSource } from '../../ports.ts';
import { claimedVolume, claimNameOf, usedVolumes } from '../claims.ts';

export type Place = {
  /** Relative to `<kubelet dir>/pods/<uid>`. */
  readonly place: string;
  /** A block device appears as a symlink, and a directory as a bind mount. */
  readonly isDevice: boolean;
};

/** A volume of a pod, with its path on the node. */
export type ViewEntry = Place & { readonly volume: string; readonly source: string };

const PLUGINS = [
  ['emptyDir', 'empty-dir'],
  ['configMap', 'configmap'],
  ['secret', 'secret'],
  ['downwardAPI', 'downward-api'],
  ['projected', 'projected'],
  ['gitRepo', 'git-repo'],
  ['nfs', 'nfs'],
] as const;

/**
 * Undefined for hostPath and image volumes, which the kubelet's directory lacks too, and for the
 * file systems of CSI drivers, which the driver mounts there.
 */
export function placeOf(pod: Pod, volume: Volume, objects: ClaimSource): Place | undefined {
  if (claimNameOf(pod, volume) !== undefined) {
    const claimed = claimedVolume(pod, volume, objects);
    return claimed.kind === 'bound' ? persistentPlace(claimed.volume) : undefined;
  }
  const plugin = PLUGINS.find(([field]) => volume[field])?.[1];
  return plugin && directory(plugin, volume.name);
}

/** True if the pod mounts the kubelet directory, its `pods`, or something in `pods`. */
export function readsPodDirectories(pod: Pod, kubeletDir: string): boolean {
  return usedVolumes(pod).some(
    ({ hostPath }) => hostPath && /^(pods(\/|$)|$)/.test(relative(kubeletDir, hostPath.path)),
  );
}

function persistentPlace({ metadata: { name }, spec }: PersistentVolume): Place | undefined {
  if (spec.volumeMode === 'Block') {
    const plugin = spec.local ? 'local-volume' : 'csi';
    return { place: `volumeDevices/kubernetes.io~${plugin}/${name}`, isDevice: true };
  }
  if (spec.local) return directory('local-volume', name);
  if (spec.nfs) return directory('nfs', name);
  return spec.csi?.driver === REPLICATED_DRIVER ? directory('csi', `${name}/mount`) : undefined;
}

function directory(plugin: string, name: string): Place {
  return { place: `volumes/kubernetes.io~${plugin}/${name}`, isDevice: false };
}
