/** Validation of volume sources: the required fields of each. */

import {
  forbidden,
  invalid,
  notSupported,
  required,
  tooLong,
} from '../../../common/field-errors.ts';
import { validateAnnotations, validateLabels } from '../../../common/metadata-validation.ts';
import { dnsLabelProblems, dnsSubdomainProblems } from '../../../common/names-validation.ts';
import { parseQuantity } from '../../../common/quantity.ts';
import {
  validateLocalPath,
  validateNoBacksteps,
  validateOptionalChoice,
  validateOptionalName,
} from '../../../common/values-validation.ts';
import type {
  AzureDiskVolumeSource,
  FCVolumeSource,
  FlexVolumeSource,
  FlockerVolumeSource,
  HostPathVolumeSource,
  ISCSIVolumeSource,
  NFSVolumeSource,
  PersistentVolumeClaimTemplate,
  QuobyteVolumeSource,
  StorageOSVolumeSource,
  Volume,
} from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { validateClaimSpec } from './persistent-volume-claims.ts';
import { validateDownwardFiles, validateKeyFiles, validateProjected } from './volume-files.ts';

/** Validators of the sources that an object may have, by field. */
export type SourceChecks<T> = {
  readonly [Name in keyof T]?: (source: NonNullable<T[Name]>, field: string) => FieldError[];
};

const BYTE_MAX = 255;
const TENANT_LENGTH_MAX = 64;
const HOST_PATH_TYPES: readonly string[] = [
  '',
  'BlockDevice',
  'CharDevice',
  'Directory',
  'DirectoryOrCreate',
  'File',
  'FileOrCreate',
  'Socket',
];
const CACHING_MODES = ['None', 'ReadOnly', 'ReadWrite'];
const AZURE_DISK_KINDS = ['Dedicated', 'Managed', 'Shared'];
const MANAGED_DISK =
  '/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}';
const BLOB_DISK = 'https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd';
/** iSCSI names (RFC 3720, section 3.2.6.3) as far as upstream checks them. */
const ISCSI_NAMES: Readonly<Record<string, RegExp>> = {
  iqn: /^iqn\.\d{4}-\d{2}\.[A-Za-z0-9.-]+:[^,;*&$|\s]+$/,
  eui: /^eui\.[A-Za-z0-9]{16}$/,
  naa: /^naa\.[A-Za-z0-9]{32}$/,
};

/**
 * The sources of pod volumes, in the order in which they are checked: the first one set is the
 * volume's source.
 */
export const VOLUME_SOURCES: SourceChecks<Omit<Volume, 'name'>> = {
  emptyDir: ({ sizeLimit }, at) => {
    if (sizeLimit === undefined || (parseQuantity(sizeLimit)?.nanos ?? 0n) >= 0n) return [];
    return [forbidden(`${at}.sizeLimit`, 'SizeLimit field must be a valid resource quantity')];
  },
  hostPath: hostPathErrors,
  gitRepo: (repository, at) => [
    ...missingParts(repository, ['repository'], at),
    ...validateLocalPath(repository.directory ?? '', `${at}.directory`),
  ],
  // Upstream's errors call this field `persistentDisk`.
  gcePersistentDisk: (disk, at) =>
    diskErrors(disk, 'pdName', at.replace(/gcePersistentDisk$/, 'persistentDisk')),
  awsElasticBlockStore: (disk, at) => diskErrors(disk, 'volumeID', at),
  secret: (secret, at) => [
    ...missingParts(secret, ['secretName'], at),
    ...validateKeyFiles(secret, at),
  ],
  nfs: nfsErrors,
  iscsi: iscsiErrors,
  glusterfs: (volume, at) => missingParts(volume, ['endpoints', 'path'], at),
  flocker: flockerErrors,
  persistentVolumeClaim: (claim, at) => missingParts(claim, ['claimName'], at),
  rbd: (image, at) => missingParts(image, ['monitors', 'image'], at),
  cinder: ({ secretRef, ...volume }, at) => [
    ...missingParts(volume, ['volumeID'], at),
    ...secretErrors(secretRef, at),
  ],
  cephfs: (volume, at) => missingParts(volume, ['monitors'], at),
  quobyte: quobyteErrors,
  downwardAPI: validateDownwardFiles,
  fc: fibreChannelErrors,
  flexVolume: flexErrors,
  configMap: (map, at) => [...missingParts(map, ['name'], at), ...validateKeyFiles(map, at)],
  azureFile: (share, at) => missingParts(share, ['secretName', 'shareName'], at),
  vsphereVolume: (disk, at) => missingParts(disk, ['volumePath'], at),
  photonPersistentDisk: (disk, at) => missingParts(disk, ['pdID'], at),
  portworxVolume: (volume, at) => missingParts(volume, ['volumeID'], at),
  azureDisk: azureDiskErrors,
  storageos: storageOsErrors,
  projected: validateProjected,
  scaleIO: (volume, at) => missingParts(volume, ['gateway', 'system', 'volumeName'], at),
  csi: ({ driver, nodePublishSecretRef: secret }, at) => [
    ...validateDriverName(driver, `${at}.driver`),
    ...(secret === undefined ? [] : missingParts(secret, ['name'], `${at}.nodePublishSecretRef`)),
    ...validateOptionalName(secret?.name, dnsSubdomainProblems, `${at}.name`),
  ],
  ephemeral: ({ volumeClaimTemplate: template }, at) =>
    template === undefined
      ? [required(`${at}.volumeClaimTemplate`)]
      : claimTemplateErrors(template, `${at}.volumeClaimTemplate`),
  image: (image, at) => [
    ...missingParts(image, ['reference'], at),
    ...validateOptionalChoice(
      image.pullPolicy,
      ['Always', 'IfNotPresent', 'Never'],
      `${at}.pullPolicy`,
    ),
  ],
};

const DRIVER_NAME_MAX = 63;

/** Refuses an object with no source, with several, or with an incomplete one. */
export function validateSource<T extends object>(
  given: T,
  checks: SourceChecks<T>,
  field: string,
): FieldError[] {
  const [first, ...more] = (Object.keys(checks) as (keyof T & string)[]).filter(
    (name) => (given[name] ?? undefined) !== undefined,
  );
  if (first === undefined) return [required(field, 'must specify a volume type')];
  const source = given[first] as NonNullable<T[typeof first]>;
  return [
    ...(checks[first]?.(source, `${field}.${first}`) ?? []),
    ...more.map((name) => {
      // Upstream's errors spell the field `cephfs` as `cephFS`.
      const at = `${field}.${name === 'cephfs' ? 'cephFS' : name}`;
      return forbidden(at, 'may not specify more than 1 volume type');
    }),
  ];
}

/** Errors for required fields of a source that are absent or empty. */
export function missingParts<T extends object>(
  source: T,
  parts: readonly (keyof T & string)[],
  at: string,
): FieldError[] {
  return parts
    .filter((part) => ((source[part] ?? '') as string | readonly unknown[]).length === 0)
    .map((part) => required(`${at}.${part}`));
}

function secretErrors(secret: { readonly name?: string | undefined } | undefined, at: string) {
  return secret === undefined ? [] : missingParts(secret, ['name'], `${at}.secretRef`);
}

function hostPathErrors({ path, type = '' }: HostPathVolumeSource, at: string): FieldError[] {
  if ((path ?? '') === '') return [required(`${at}.path`)];
  const errors = validateNoBacksteps(path, `${at}.path`);
  if (HOST_PATH_TYPES.includes(type)) return errors;
  return [...errors, notSupported(`${at}.type`, type, HOST_PATH_TYPES)];
}

function nfsErrors(share: NFSVolumeSource, at: string): FieldError[] {
  const errors = missingParts(share, ['server', 'path'], at);
  const { path = '' } = share;
  if (path.startsWith('/')) return errors;
  return [...errors, invalid(`${at}.path`, path, 'must be an absolute path')];
}

function diskErrors<T extends { readonly partition?: number | undefined }>(
  disk: T,
  id: keyof T & string,
  at: string,
): FieldError[] {
  const errors = missingParts(disk, [id], at);
  const { partition = 0 } = disk;
  if (partition >= 0 && partition <= BYTE_MAX) return errors;
  const why = `must be between 1 and ${BYTE_MAX}, inclusive`;
  return [...errors, invalid(`${at}.partition`, partition, why)];
}

function lunErrors(lun: number | undefined, at: string): FieldError[] {
  if (lun === undefined || (lun >= 0 && lun <= BYTE_MAX)) return [];
  return [invalid(`${at}.lun`, lun, `must be between 0 and ${BYTE_MAX}, inclusive`)];
}

function iscsiErrors(disk: ISCSIVolumeSource, at: string): FieldError[] {
  const { iqn = '', initiatorName } = disk;
  const errors = missingParts(disk, ['targetPortal', 'iqn'], at);
  if (iqn !== '') errors.push(...iscsiNameErrors(iqn, `${at}.iqn`));
  errors.push(...lunErrors(disk.lun, at));
  if ((disk.chapAuthDiscovery || disk.chapAuthSession) && disk.secretRef === undefined) {
    errors.push(required(`${at}.secretRef`));
  }
  if (initiatorName === undefined) return errors;
  return [...errors, ...iscsiNameErrors(initiatorName, `${at}.initiatorname`)];
}

function iscsiNameErrors(name: string, at: string): FieldError[] {
  const pattern = ISCSI_NAMES[name.slice(0, 3)];
  if (pattern === undefined) {
    return [invalid(at, name, 'must be valid format starting with iqn, eui, or naa')];
  }
  return pattern.test(name) ? [] : [invalid(at, name, 'must be valid format')];
}

function fibreChannelErrors(disk: FCVolumeSource, at: string): FieldError[] {
  const { targetWWNs = [], wwids = [], lun } = disk;
  if (targetWWNs.length === 0) {
    const why = 'must specify either targetWWNs or wwids, but not both';
    return wwids.length === 0 ? [required(`${at}.targetWWNs`, why)] : [];
  }
  const errors: FieldError[] = [];
  if (wwids.length > 0) {
    const why = 'targetWWNs and wwids can not be specified simultaneously';
    errors.push(invalid(`${at}.targetWWNs`, targetWWNs, why));
  }
  if (lun !== undefined) return [...errors, ...lunErrors(lun, at)];
  return [...errors, required(`${at}.lun`, 'lun is required if targetWWNs is specified')];
}

function flockerErrors(dataset: FlockerVolumeSource, at: string): FieldError[] {
  const { datasetName = '', datasetUUID = '' } = dataset;
  if (datasetName === '' && datasetUUID === '') {
    return [required(at, 'one of datasetName and datasetUUID is required')];
  }
  const errors: FieldError[] = [];
  if (datasetName !== '' && datasetUUID !== '') {
    const why = 'datasetName and datasetUUID can not be specified simultaneously';
    errors.push(invalid(at, 'resource', why));
  }
  if (!datasetName.includes('/')) return errors;
  return [...errors, invalid(`${at}.datasetName`, datasetName, "must not contain '/'")];
}

function quobyteErrors(volume: QuobyteVolumeSource, at: string): FieldError[] {
  const { registry = '', tenant = '' } = volume;
  const errors: FieldError[] = [];
  const why = 'must be a host:port pair or multiple pairs separated by commas';
  if (registry === '') errors.push(required(`${at}.registry`, why));
  else if (registry.split(',').some((pair) => !/^(\[[^[\]]*\]|[^[\]:]*):[^[\]:]*$/.test(pair))) {
    errors.push(invalid(`${at}.registry`, registry, why));
  }
  if (tenant.length > TENANT_LENGTH_MAX) {
    const why = `must be a UUID and may not exceed a length of ${TENANT_LENGTH_MAX} characters`;
    errors.push(required(`${at}.tenant`, why));
  }
  return [...errors, ...missingParts(volume, ['volume'], at)];
}

function flexErrors(volume: FlexVolumeSource, at: string): FieldError[] {
  const reserved = Object.keys(volume.options ?? {}).filter((option) =>
    /(^|\.)(kubernetes|k8s)\.io$/i.test(option.split('/')[0] ?? ''),
  );
  return [
    ...missingParts(volume, ['driver'], at),
    ...reserved.map((option) => {
      const why = 'kubernetes.io and k8s.io namespaces are reserved';
      return invalid(`${at}.options[${option}]`, option, why);
    }),
  ];
}

function azureDiskErrors(disk: AzureDiskVolumeSource, at: string): FieldError[] {
  const { diskURI: uri = '', cachingMode, kind } = disk;
  const errors = missingParts(disk, ['diskName', 'diskURI'], at);
  errors.push(...validateOptionalChoice(cachingMode, CACHING_MODES, `${at}.cachingMode`));
  errors.push(...validateOptionalChoice(kind, AZURE_DISK_KINDS, `${at}.kind`));
  const form = kind === 'Managed' ? MANAGED_DISK : BLOB_DISK;
  const start = form.slice(0, form.indexOf('{'));
  return uri.startsWith(start) ? errors : [...errors, notSupported(`${at}.diskURI`, uri, [form])];
}

function storageOsErrors(volume: StorageOSVolumeSource, at: string): FieldError[] {
  return [
    ...missingParts(volume, ['volumeName'], at),
    ...validateOptionalName(volume.volumeName, dnsLabelProblems, `${at}.volumeName`),
    ...validateOptionalName(volume.volumeNamespace, dnsLabelProblems, `${at}.volumeNamespace`),
    ...secretErrors(volume.secretRef, at),
  ];
}

/**
 * An ephemeral volume's claim gets its name and owner from the pod: the template may only set
 * labels and annotations.
 */
function claimTemplateErrors(template: PersistentVolumeClaimTemplate, at: string): FieldError[] {
  const { labels, annotations, ...others } = template.metadata ?? {};
  return [
    ...validateAnnotations(annotations, `${at}.metadata.annotations`),
    ...validateLabels(labels, `${at}.metadata.labels`),
    ...Object.keys(others).map((name) => forbidden(`${at}.metadata.${name}`, 'cannot be set')),
    ...validateClaimSpec(template.spec ?? {}, `${at}.spec`),
  ];
}

/** Validates a CSI driver's name. */
export function validateDriverName(name = '', at: string): FieldError[] {
  return [
    ...(name === '' ? [required(at)] : []),
    ...(name.length > DRIVER_NAME_MAX ? [tooLong(at, DRIVER_NAME_MAX)] : []),
    ...dnsSubdomainProblems(name.toLowerCase()).map((problem) => invalid(at, name, problem)),
  ];
}
