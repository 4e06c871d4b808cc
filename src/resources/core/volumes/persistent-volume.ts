/** PersistentVolumes: storage with a lifecycle independent of pods. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN, wideColumn } from '../../common/columns.ts';
import { assignOptional, declareKind, PLAIN } from '../../common/declare-kind.ts';
import type { PersistentVolume } from '../../generated/kinds.ts';
import { defaultStorage } from './defaults.ts';
import { keepWarnings } from './retention.ts';
import { accessModesCell, phaseCell, storageClassCell } from './storage.ts';
import {
  validatePersistentVolume,
  validatePersistentVolumeUpdate,
} from './validation/persistent-volumes.ts';
import { classWarnings, nodePathWarnings, sourceWarnings } from './warnings.ts';

const UNSET = '<unset>';

/** The declaration of PersistentVolume. */
export const persistentVolumeKind = declareKind<PersistentVolume>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'PersistentVolume',
  plural: 'persistentvolumes',
  shortNames: ['pv'],
  namespaced: false,
  schema: 'io.k8s.api.core.v1.PersistentVolume',
  hasStatus: true,
  defaults: (volume) => {
    volume.spec ??= {};
    const { spec } = volume;
    spec.persistentVolumeReclaimPolicy ||= 'Retain';
    spec.volumeMode ??= 'Filesystem';
    defaultStorage(spec);
    volume.status ??= {};
    volume.status.phase ||= 'Pending';
  },
  prepareCreate: (volume, { nowIso }) => {
    volume.status = { phase: 'Pending', lastPhaseTransitionTime: nowIso };
  },
  prepareUpdate: (volume, old) => assignOptional(volume, 'status', old.status),
  prepareStatusUpdate: ({ status }, old, { nowIso }) => {
    if (status === undefined) return;
    const before = old.status?.lastPhaseTransitionTime;
    // A new time from the client stays.
    if ((status.lastPhaseTransitionTime ?? before) !== before) return;
    const time = status.phase === old.status?.phase ? before : nowIso;
    assignOptional(status, 'lastPhaseTransitionTime', time);
  },
  validate: validatePersistentVolume,
  validateUpdate: validatePersistentVolumeUpdate,
  warnings: (volume) => [
    ...classWarnings(volume.metadata),
    ...keepWarnings(volume.metadata.annotations),
    ...sourceWarnings(volume.spec, 'spec'),
    ...nodePathWarnings(volume),
    ...(volume.spec.persistentVolumeReclaimPolicy === 'Recycle'
      ? [
          'spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.',
        ]
      : []),
  ],
  columns: [
    NAME_COLUMN,
    column('Capacity', 'How much it holds.'),
    column('Access Modes', 'How it can be mounted.'),
    column('Reclaim Policy', 'What becomes of it when its claim goes.'),
    column('Status', 'Whether a claim has it.'),
    column('Claim', 'The claim that has it.'),
    column('StorageClass', 'The class that it is of.'),
    column('VolumeAttributesClass', 'The class of its attributes.'),
    column('Reason', 'Why it is in this state, in one word.'),
    AGE_COLUMN,
    wideColumn('VolumeMode', 'Filesystem or Block.'),
  ],
  optionalColumn: {
    ...column('Copies', 'The node and state of each copy of a replicated volume.'),
    annotation: 'skein.io/copies',
    shownWith: { group: 'skein.io', plural: 'replicatedvolumes' },
  },
  cells: (volume, nowMs) => {
    const { spec, status } = volume;
    const claim = spec?.claimRef;
    return [
      volume.metadata.name,
      spec?.capacity?.['storage'] ?? '0',
      accessModesCell(spec?.accessModes),
      spec?.persistentVolumeReclaimPolicy ?? '',
      phaseCell(volume),
      claim === undefined ? '' : `${claim.namespace ?? ''}/${claim.name ?? ''}`,
      storageClassCell(volume),
      spec?.volumeAttributesClassName ?? UNSET,
      status?.reason ?? '',
      ageCell(volume, nowMs),
      spec?.volumeMode ?? UNSET,
    ];
  },
});
