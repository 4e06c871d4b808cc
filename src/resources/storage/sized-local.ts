/** Local volumes whose size is enforced: the StorageClass parameter `enforceSize`. Pure. */

import { KEEP_PARAMETER, KEEP_RULE, parseKeepMs } from '../core/volumes/retention.ts';
import { nodeOfLocalVolume } from '../core/volumes/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../generated/kinds.ts';
import { FILE_SYSTEMS } from './replicated/limits.ts';
import {
  defaultFsType,
  fsTypeOf,
  requestedBytes,
  SIZE_BYTES_MIN,
} from './replicated/parameters.ts';
import type { FileSystemType } from './replicated/replicated-volume.ts';

export type SizedSpec = { readonly sizeBytes: number; readonly fsType: FileSystemType };

const OWN_VOLUME = 'for another directory or disk, create a PersistentVolume with `local`';

/** True if the local volumes of this class are file systems of their own. */
export function enforcesSize({ parameters }: StorageClass): boolean {
  return parameters?.['enforceSize'] === 'true';
}

/**
 * True for a local volume whose size is enforced. Its node updates the volume's capacity after
 * growing it.
 */
export function isSizedLocal(volume: PersistentVolume): boolean {
  return nodeOfLocalVolume(volume) !== undefined && Boolean(volume.spec.local?.fsType);
}

/** The file system for a claim of a class that enforces sizes. */
export function sizedSpecFor(claim: PersistentVolumeClaim, storageClass: StorageClass): SizedSpec {
  const wantedBytes = requestedBytes(claim);
  const fsType = fsTypeOf(storageClass) ?? defaultFsType(wantedBytes);
  return { sizeBytes: Math.max(wantedBytes, SIZE_BYTES_MIN[fsType]), fsType };
}

/** The fields of a class of local volumes that have no effect, each with advice. */
export function ineffectiveFields(storageClass: StorageClass): [field: string, advice: string][] {
  const { parameters = {}, mountOptions = [] } = storageClass;
  const fields = Object.entries(parameters).flatMap(([name, value]): [string, string][] => {
    const advice = adviceOn(storageClass, name, value);
    return advice === undefined ? [] : [[`parameters.${name}`, advice]];
  });
  return mountOptions.length > 0 ? [...fields, ['mountOptions', OWN_VOLUME]] : fields;
}

function adviceOn(storageClass: StorageClass, name: string, value: string): string | undefined {
  switch (name) {
    case 'enforceSize':
      return value === 'true' || value === 'false' ? undefined : 'set it to "true" or "false"';
    case 'fsType':
    case 'csi.storage.k8s.io/fstype':
      if (!enforcesSize(storageClass)) return 'it needs the parameter enforceSize: "true"';
      if (value === fsTypeOf(storageClass)) return undefined;
      return `name one file system, ${FILE_SYSTEMS.join(' or ')}`;
    case KEEP_PARAMETER:
      return parseKeepMs(value) === undefined ? `set it to ${KEEP_RULE}` : undefined;
    default:
      return `the parameters are enforceSize, fsType and ${KEEP_PARAMETER}; ${OWN_VOLUME}`;
  }
}
