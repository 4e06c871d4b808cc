/**
 * Validation of PersistentVolume sources: like those of pods, but cluster-scoped, so that a secret
 * reference needs a namespace.
 */
import { invalid, required } from '../../../common/field-errors.ts';
import { dnsLabelProblems, dnsSubdomainProblems } from '../../../common/names-validation.ts';
import { validateNoBacksteps, validateOptionalName } from '../../../common/values-validation.ts';
import type { PersistentVolumeSpec, SecretReference } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import {
  missingParts,
  type SourceChecks,
  VOLUME_SOURCES,
  validateDriverName,
} from './volume-sources.ts';

/** The sources of PersistentVolumes, in the order in which they are checked. */
export const PERSISTENT_SOURCES: SourceChecks<PersistentVolumeSpec> = {
  ...VOLUME_SOURCES,
  glusterfs: ({ endpointsNamespace: namespace, ...volume }, at) => [
    ...missingParts(volume, ['endpoints', 'path'], at),
    ...endpointsErrors(namespace, `${at}.endpointsNamespace`),
  ],
  iscsi: (disk, at) => [
    ...(VOLUME_SOURCES.iscsi?.(disk, at) ?? []),
    ...secretErrors(disk.secretRef, ['name'], `${at}.secretRef`),
  ],
  cinder: (volume, at) => [
    ...missingParts(volume, ['volumeID'], at),
    ...secretErrors(volume.secretRef, ['name', 'namespace'], `${at}.secretRef`),
  ],
  azureFile: (share, at) => [
    ...missingParts(share, ['secretName', 'shareName'], at),
    ...(share.secretNamespace === '' ? [required(`${at}.secretNamespace`)] : []),
  ],
  storageos: ({ secretRef, ...volume }, at) => [
    ...(VOLUME_SOURCES.storageos?.(volume, at) ?? []),
    ...secretErrors(secretRef, ['name', 'namespace'], `${at}.secretRef`),
  ],
  local: (disk, at) => [
    ...missingParts(disk, ['path'], at),
    ...validateNoBacksteps(disk.path ?? '', `${at}.path`),
  ],
  csi: (volume, at) => [
    ...validateDriverName(volume.driver, `${at}.driver`),
    ...missingParts(volume, ['volumeHandle'], at),
    ...CSI_SECRETS.flatMap((name) =>
      secretErrors(volume[name], ['name', 'namespace'], `${at}.${name}`),
    ),
  ],
};

const CSI_SECRETS = [
  'controllerPublishSecretRef',
  'controllerExpandSecretRef',
  'nodePublishSecretRef',
  'nodeExpandSecretRef',
] as const;

function endpointsErrors(namespace: string | undefined, at: string): FieldError[] {
  if (namespace !== '') return validateOptionalName(namespace, dnsLabelProblems, at);
  const why = 'if the endpointnamespace is set, it must be a valid namespace name';
  return [invalid(at, namespace, why)];
}

function secretErrors(
  secret: SecretReference | undefined,
  needed: readonly (keyof SecretReference)[],
  at: string,
): FieldError[] {
  if (secret === undefined) return [];
  return [
    ...missingParts(secret, needed, at),
    ...validateOptionalName(secret.name, dnsSubdomainProblems, `${at}.name`),
    ...validateOptionalName(secret.namespace, dnsLabelProblems, `${at}.namespace`),
  ];
}
