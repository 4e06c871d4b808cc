/** The claim that takes the place of one in a backup. Pure. */

import {
  BIND_COMPLETED,
  BOUND_BY_CONTROLLER,
  CLASS_ANNOTATION,
  SELECTED_NODE,
  STORAGE_PROVISIONER,
  STORAGE_PROVISIONER_BETA,
  storageClassOf,
} from '../../../resources/core/volumes/storage.ts';
import type { PersistentVolumeClaim } from '../../../resources/generated/kinds.ts';
import { AWAITING_NODES, RESTORING } from '../../../resources/storage/restored-claims.ts';
import type { Restore } from './restore.ts';

const OF_THE_OLD_VOLUME = [
  AWAITING_NODES,
  BIND_COMPLETED,
  BOUND_BY_CONTROLLER,
  CLASS_ANNOTATION,
  SELECTED_NODE,
  STORAGE_PROVISIONER,
  STORAGE_PROVISIONER_BETA,
];

/** `claim` without its volume: it gets an empty one, which no pod mounts before `restore` fills it. */
export function renewedClaim(
  claim: PersistentVolumeClaim,
  restore: Restore,
): PersistentVolumeClaim {
  const { volumeName: _, selector: _s, dataSource: _d, dataSourceRef: _r, ...spec } = claim.spec;
  const { storageClasses = {}, site } = restore.spec;
  const former = storageClassOf(claim) ?? '';
  const kept = Object.entries(claim.metadata.annotations ?? {}).filter(
    ([key]) => !OF_THE_OLD_VOLUME.includes(key),
  );
  const annotations = {
    ...Object.fromEntries(kept),
    [RESTORING]: restore.metadata.name,
    ...((site?.nodes ?? 1) > 1 && { [AWAITING_NODES]: 'true' }),
  };
  const storageClassName = new Map(Object.entries(storageClasses)).get(former) ?? former;
  return {
    ...claim,
    metadata: { ...claim.metadata, annotations },
    spec: { ...spec, storageClassName },
    status: { phase: 'Pending' },
  };
}
