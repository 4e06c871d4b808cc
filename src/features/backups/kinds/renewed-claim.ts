/** Builds the new claim that replaces a claim from a backup. Pure. */

import { withoutVolume } from '../../../extension/portable.ts';
import { storageClassOf } from '../../../resources/core/volumes/storage.ts';
import type { PersistentVolumeClaim } from '../../../resources/generated/kinds.ts';
import { AWAITING_NODES, RESTORING } from '../../../resources/storage/restored-claims.ts';
import type { Restore } from './restore.ts';

/**
 * Returns `claim` unbound, so that it gets a new, empty volume. An annotation keeps pods from
 * mounting that volume until `restore` has filled it.
 */
export function renewedClaim(
  claim: PersistentVolumeClaim,
  restore: Restore,
): PersistentVolumeClaim {
  const { metadata, spec } = withoutVolume(claim);
  const { storageClasses = {}, site } = restore.spec;
  const former = storageClassOf(claim) ?? '';
  const annotations = {
    ...metadata.annotations,
    [RESTORING]: restore.metadata.name,
    ...((site?.nodes ?? 1) > 1 && { [AWAITING_NODES]: 'true' }),
  };
  const storageClassName = new Map(Object.entries(storageClasses)).get(former) ?? former;
  return {
    ...claim,
    metadata: { ...metadata, annotations },
    spec: { ...spec, storageClassName },
    status: { phase: 'Pending' },
  };
}
