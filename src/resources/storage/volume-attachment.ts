/** VolumeAttachments: request and status of attaching a volume to a node. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { assignOptional, declareKind, PLAIN } from '../common/declare-kind.ts';
import { forbidden, invalid, required, tooLong } from '../common/field-errors.ts';
import { dnsSubdomainProblems } from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import { INT32_MAX, validateGrammar, validateUnchanged } from '../common/values-validation.ts';
import { validateVolumeSource } from '../core/volumes/validation/persistent-volumes.ts';
import { validateAccessModes } from '../core/volumes/validation/volume-modes.ts';
import { validateDriverName } from '../core/volumes/validation/volume-sources.ts';
import type {
  PersistentVolumeSpec,
  VolumeAttachment,
  VolumeAttachmentSource,
} from '../generated/kinds.ts';
import { METADATA_PARTS } from '../object-meta.ts';
import type { FieldError } from '../types.ts';

const METADATA_BYTES_MAX = 256 * 1024;
const MESSAGE_BYTES_MAX = 1024;

const HERE = 'in the context of inline volumes';

/** The declaration of VolumeAttachment. */
export const volumeAttachmentKind = declareKind<VolumeAttachment>({
  ...PLAIN,
  updatesNeedVersion: true,
  group: 'storage.k8s.io',
  version: 'v1',
  kind: 'VolumeAttachment',
  plural: 'volumeattachments',
  namespaced: false,
  schema: 'io.k8s.api.storage.v1.VolumeAttachment',
  served: [
    olderVersion('VolumeAttachment', 'storage.k8s.io', 'v1beta1', {
      storage: 'storage.k8s.io/v1',
      lifetime: ['v1.19', 'v1.22'],
    }),
  ],
  hasStatus: true,
  statusKeeps: METADATA_PARTS,
  prepareCreate: (attachment) => {
    attachment.status = { attached: false };
  },
  prepareUpdate: (attachment, old) => assignOptional(attachment, 'status', old.status),
  validate: validateVolumeAttachment,
  validateUpdate: validateVolumeAttachmentUpdate,
  validateStatusUpdate: validateAttachmentStatus,
  columns: [
    NAME_COLUMN,
    { ...column('Attacher', 'Who attaches it.'), format: 'name' },
    column('PV', 'The volume.'),
    column('Node', 'The node.'),
    column('Attached', 'Whether it is attached.', 'boolean'),
    AGE_COLUMN,
  ],
  cells: (attachment, nowMs) => {
    const { spec, status } = attachment;
    return [
      attachment.metadata.name,
      spec?.attacher ?? '',
      spec?.source?.persistentVolumeName ?? '',
      spec?.nodeName ?? '',
      status?.attached ?? false,
      ageCell(attachment, nowMs),
    ];
  },
});

/** Validates a VolumeAttachment. */
function validateVolumeAttachment(attachment: VolumeAttachment): FieldError[] {
  const { attacher = '', nodeName = '', source } = attachment.spec ?? {};
  const volume = source?.persistentVolumeName;
  return [
    ...(attacher === '' ? [required('spec.attacher')] : []),
    ...sourceErrors(source ?? {}, 'spec.source'),
    ...validateGrammar(nodeName, dnsSubdomainProblems, 'spec.nodeName'),
    ...validateAttachmentStatus(attachment),
    ...validateDriverName(attacher, 'spec.attacher'),
    ...validateGrammar(volume, dnsSubdomainProblems, 'spec.source.persistentVolumeName'),
  ];
}

/** Validates an update: the spec is immutable. */
function validateVolumeAttachmentUpdate(
  attachment: VolumeAttachment,
  old: VolumeAttachment,
): FieldError[] {
  return validateUnchanged(attachment.spec, old.spec, 'spec');
}

/** Validates a VolumeAttachment's status. */
function validateAttachmentStatus({ status }: VolumeAttachment): FieldError[] {
  const errors: FieldError[] = [];
  const pairs = Object.entries(status?.attachmentMetadata ?? {});
  const bytes = pairs.reduce((sum, pair) => sum + Buffer.byteLength(pair.join('')), 0);
  if (bytes > METADATA_BYTES_MAX) {
    errors.push(tooLong('status.attachmentMetadata', METADATA_BYTES_MAX));
  }
  for (const name of ['attachError', 'detachError'] as const) {
    const { message = '', errorCode = 0 } = status?.[name] ?? {};
    if (Buffer.byteLength(message) > MESSAGE_BYTES_MAX) {
      errors.push(tooLong(`status.${name}.message`, MESSAGE_BYTES_MAX));
    }
    if (errorCode < 0) {
      const why = `must be between 0 and ${INT32_MAX}, inclusive`;
      errors.push(invalid(`status.${name}.errorCode`, errorCode, why));
    }
  }
  return errors;
}

function sourceErrors(source: VolumeAttachmentSource, at: string): FieldError[] {
  const { inlineVolumeSpec: inline, persistentVolumeName: name } = source;
  const one = 'must specify exactly one of inlineVolumeSpec and persistentVolumeName';
  if (inline === undefined && name === undefined) return [required(at, one)];
  if (inline !== undefined && name !== undefined) return [forbidden(at, one)];
  if (inline !== undefined) return validateInlineVolume(inline, `${at}.inlineVolumeSpec`);
  const why = 'must specify non empty persistentVolumeName';
  return name === '' ? [required(`${at}.persistentVolumeName`, why)] : [];
}

/**
 * Validates the `inlineVolumeSpec` of a VolumeAttachment, at the path `at`. It stands in for a
 * PersistentVolume, but only drivers use it, and no claim binds to it.
 */
function validateInlineVolume(spec: PersistentVolumeSpec, at: string): FieldError[] {
  const never = (...names: readonly (keyof PersistentVolumeSpec)[]) =>
    names
      .filter((name) => spec[name] !== undefined)
      .map((name) => forbidden(`${at}.${name}`, `may not be specified ${HERE}`));
  const only = (
    name: 'persistentVolumeReclaimPolicy' | 'volumeMode',
    value: string,
    why: string,
  ) =>
    [value, undefined].includes(spec[name]) ? [] : [forbidden(`${at}.${name}`, `${why} ${HERE}`)];
  return [
    ...never('claimRef', 'capacity'),
    ...(spec.csi === undefined ? [required(`${at}.csi`, `has to be specified ${HERE}`)] : []),
    ...validateAccessModes(spec.accessModes, `${at}.accessModes`, ''),
    ...only('persistentVolumeReclaimPolicy', 'Retain', 'may only be Retain'),
    ...never('nodeAffinity'),
    ...validateVolumeSource(spec, at),
    ...never('storageClassName'),
    ...only('volumeMode', 'Filesystem', 'may not specify volumeMode other than Filesystem'),
  ];
}
