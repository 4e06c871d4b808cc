/** Validation of PersistentVolumes: exactly one source, which is immutable. */
import { sameMeaning } from '../../../common/equality.ts';
import {
  forbidden,
  immutable,
  invalid,
  notSupported,
  required,
} from '../../../common/field-errors.ts';
import { RENAMED_LABELS } from '../../../common/labels.ts';
import { dnsSubdomainProblems } from '../../../common/names-validation.ts';
import { validateNodeSelector } from '../../../common/selectors-validation.ts';
import { validateOptionalName } from '../../../common/values-validation.ts';
import type {
  NodeSelectorRequirement,
  PersistentVolume,
  PersistentVolumeSpec,
  VolumeNodeAffinity,
} from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { VOLUME_SETTINGS } from '../storage.ts';
import { PERSISTENT_SOURCES } from './persistent-sources.ts';
import {
  positiveErrors,
  validateAccessModes,
  validateAmount,
  validateVolumeMode,
} from './volume-modes.ts';
import { validateSource } from './volume-sources.ts';

const RECLAIM_POLICIES: readonly string[] = ['Delete', 'Recycle', 'Retain'];

/** Validates a PersistentVolume. */
export function validatePersistentVolume({ spec }: PersistentVolume): FieldError[] {
  const given = spec ?? {};
  const { persistentVolumeReclaimPolicy: policy = '' } = given;
  const errors = validateAccessModes(given.accessModes, 'spec.accessModes', '');
  errors.push(...capacityErrors(given.capacity, 'spec.capacity'));
  if (policy !== '' && !RECLAIM_POLICIES.includes(policy)) {
    errors.push(notSupported('spec.persistentVolumeReclaimPolicy', policy, RECLAIM_POLICIES));
  }
  errors.push(...affinityErrors(given), ...validateVolumeSource(given, 'spec'));
  if (given.hostPath?.path === '/' && policy === 'Recycle') {
    const why = "may not be 'recycle' for a hostPath mount of '/'";
    errors.push(forbidden('spec.persistentVolumeReclaimPolicy', why));
  }
  return [
    ...errors,
    ...validateOptionalName(given.storageClassName, dnsSubdomainProblems, 'spec.storageClassName'),
    ...validateVolumeMode(given.volumeMode, 'spec.volumeMode'),
    ...attributesErrors(given),
  ];
}

/** Validates an update: the source is immutable. */
export function validatePersistentVolumeUpdate(
  volume: PersistentVolume,
  old: PersistentVolume,
): FieldError[] {
  const errors: FieldError[] = [];
  if (!sameMeaning(sourcesOf(volume.spec), sourcesOf(withSecretOf(volume.spec, old.spec)))) {
    const why = 'spec.persistentvolumesource is immutable after creation';
    errors.push(forbidden('spec.persistentvolumesource', why));
  }
  const { volumeMode, nodeAffinity } = volume.spec;
  if (volumeMode !== old.spec.volumeMode) {
    errors.push(immutable('volumeMode', volumeMode));
  }
  if (old.spec.nodeAffinity === undefined || sameNodes(nodeAffinity, old.spec.nodeAffinity)) {
    return errors;
  }
  const why = 'field is immutable, except for updating from beta label to GA';
  return [...errors, invalid('nodeAffinity', nodeAffinity, why)];
}

/** Refuses a spec with no source, with several, or with an incomplete one. */
export function validateVolumeSource(spec: PersistentVolumeSpec, at: string): FieldError[] {
  const errors = validateSource(spec, PERSISTENT_SOURCES, at);
  if (spec.local === undefined || spec.nodeAffinity !== undefined) return errors;
  return [...errors, required(`${at}.nodeAffinity`, 'Local volume requires node affinity')];
}

/**
 * The old spec with the new `controllerExpandSecretRef`, which may be set once on an existing
 * volume.
 */
function withSecretOf(spec: PersistentVolumeSpec, old: PersistentVolumeSpec): PersistentVolumeSpec {
  const { csi } = old;
  const controllerExpandSecretRef =
    csi?.controllerExpandSecretRef ?? spec.csi?.controllerExpandSecretRef;
  return csi === undefined ? old : { ...old, csi: { ...csi, controllerExpandSecretRef } };
}

function sourcesOf(spec: PersistentVolumeSpec | undefined): Record<string, unknown> {
  const given = Object.entries(spec ?? {});
  return Object.fromEntries(
    given.filter(([name, value]) => !VOLUME_SETTINGS.has(name) && value !== undefined),
  );
}

function capacityErrors(capacity: PersistentVolumeSpec['capacity'], at: string): FieldError[] {
  const amounts = Object.entries(capacity ?? {});
  const errors = amounts.length === 0 ? [required(at)] : [];
  if (capacity?.['storage'] === undefined || amounts.length > 1) {
    errors.push(notSupported(at, capacity, ['storage']));
  }
  return [
    ...errors,
    ...amounts.flatMap(([name, amount]) => [
      ...validateAmount(amount, `${at}[${name}]`),
      ...positiveErrors(amount, `${at}[${name}]`),
    ]),
  ];
}

/**
 * True if the node affinity is unchanged, except for deprecated labels replaced by their
 * successors.
 */
function sameNodes(now: VolumeNodeAffinity | undefined, old: VolumeNodeAffinity): boolean {
  const used = new Set(expressionsOf(now).map(({ key }) => key));
  const renamed = structuredClone(old);
  for (const expression of expressionsOf(renamed)) {
    const name = RENAMED_LABELS[expression.key]?.[1] ?? '';
    if (used.has(name) && !used.has(expression.key)) expression.key = name;
  }
  return sameMeaning(now, renamed);
}

function expressionsOf(affinity: VolumeNodeAffinity | undefined): NodeSelectorRequirement[] {
  const terms = affinity?.required?.nodeSelectorTerms ?? [];
  return terms.flatMap(({ matchExpressions = [] }) => matchExpressions);
}

function affinityErrors({ nodeAffinity }: PersistentVolumeSpec): FieldError[] {
  if (nodeAffinity === undefined) return [];
  const at = 'spec.nodeAffinity.required';
  return nodeAffinity.required === undefined
    ? [required(at, 'must specify required node constraints')]
    : validateNodeSelector(nodeAffinity.required, at);
}

function attributesErrors({ volumeAttributesClassName: name, csi }: PersistentVolumeSpec) {
  if (name === undefined) return [];
  const at = 'spec.volumeAttributesClassName';
  const errors =
    name === ''
      ? [required(at, 'an empty string is disallowed')]
      : validateOptionalName(name, dnsSubdomainProblems, at);
  if (csi !== undefined) return errors;
  const why = 'has to be specified when using volumeAttributesClassName';
  return [...errors, required('spec.csi', why)];
}
