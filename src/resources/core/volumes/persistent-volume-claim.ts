/** PersistentVolumeClaims: requests for storage. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN, wideColumn } from '../../common/columns.ts';
import { assignOptional, declareKind, PLAIN } from '../../common/declare-kind.ts';
import { fractionWarnings } from '../../common/resources-validation.ts';
import type { PersistentVolumeClaim, PersistentVolumeClaimSpec } from '../../generated/kinds.ts';
import { misplacedKeepWarnings } from './retention.ts';
import { accessModesCell, phaseCell, storageClassCell } from './storage.ts';
import {
  validateClaimStatus,
  validatePersistentVolumeClaimUpdate,
} from './validation/persistent-volume-claim-changes.ts';
import { validatePersistentVolumeClaim } from './validation/persistent-volume-claims.ts';
import { classWarnings } from './warnings.ts';

const UNSET = '<unset>';
const OLDER_SOURCES = ['/PersistentVolumeClaim', 'snapshot.storage.k8s.io/VolumeSnapshot'];

/** The declaration of PersistentVolumeClaim. */
export const persistentVolumeClaimKind = declareKind<PersistentVolumeClaim>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'PersistentVolumeClaim',
  plural: 'persistentvolumeclaims',
  shortNames: ['pvc'],
  namespaced: true,
  schema: 'io.k8s.api.core.v1.PersistentVolumeClaim',
  hasStatus: true,
  defaults: (claim) => {
    claim.spec ??= {};
    claim.spec.volumeMode ??= 'Filesystem';
    claim.status ??= {};
    claim.status.phase ||= 'Pending';
  },
  prepareCreate: (claim) => {
    claim.status = { phase: 'Pending' };
    alignSources(claim.spec, undefined);
  },
  prepareUpdate: (claim, old) => {
    assignOptional(claim, 'status', old.status);
    alignSources(claim.spec, old.spec);
  },
  validate: validatePersistentVolumeClaim,
  warnings: (claim) => [
    ...classWarnings(claim.metadata),
    ...misplacedKeepWarnings(claim.metadata.annotations),
    ...fractionWarnings(claim.spec?.resources, 'spec.resources'),
  ],
  validateUpdate: validatePersistentVolumeClaimUpdate,
  validateStatusUpdate: validateClaimStatus,
  columns: [
    NAME_COLUMN,
    column('Status', 'Whether it has a volume.'),
    column('Volume', 'The volume that it has.'),
    column('Capacity', 'How much the volume holds.'),
    column('Access Modes', 'How the volume can be mounted.'),
    column('StorageClass', 'The class that it asks for.'),
    column('VolumeAttributesClass', 'The class of the attributes that it asks for.'),
    AGE_COLUMN,
    wideColumn('VolumeMode', 'Filesystem or Block.'),
  ],
  cells: (claim, nowMs) => {
    const { spec, status } = claim;
    const volume = spec?.volumeName ?? '';
    return [
      claim.metadata.name,
      phaseCell(claim),
      volume,
      volume === '' ? '' : (status?.capacity?.['storage'] ?? '0'),
      volume === '' ? '' : accessModesCell(status?.accessModes),
      storageClassCell(claim),
      spec?.volumeAttributesClassName ?? UNSET,
      ageCell(claim, nowMs),
      spec?.volumeMode ?? UNSET,
    ];
  },
});

/**
 * Keeps `dataSource` and `dataSourceRef` equal by copying one to the other. A `dataSourceRef` with
 * a namespace is not copied, since `dataSource` cannot name one. A `dataSource` of an unsupported
 * kind is dropped, unless the stored claim already has a `dataSource`.
 */
function alignSources(
  spec: PersistentVolumeClaimSpec,
  old: PersistentVolumeClaimSpec | undefined,
): void {
  const { apiGroup = '', kind } = spec.dataSource ?? {};
  if (old?.dataSource === undefined && !OLDER_SOURCES.includes(`${apiGroup}/${kind}`)) {
    delete spec.dataSource;
  }
  const { dataSource, dataSourceRef } = spec;
  if (dataSourceRef === undefined) {
    if (dataSource !== undefined) spec.dataSourceRef = { ...dataSource };
  } else if (dataSource === undefined && (dataSourceRef.namespace ?? '') === '') {
    const { namespace: _none, ...local } = dataSourceRef;
    spec.dataSource = local;
  }
}
