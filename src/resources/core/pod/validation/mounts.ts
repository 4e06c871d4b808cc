/** Validation of `volumes`, `volumeMounts` and `volumeDevices`. */

import {
  duplicate,
  forbidden,
  invalid,
  notFound,
  notSupported,
  required,
} from '../../../common/field-errors.ts';
import { validateDnsLabel, validateLocalPath } from '../../../common/values-validation.ts';
import type { Container, Volume, VolumeMount } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { VOLUME_SOURCES, validateSource } from '../../volumes/validation/volume-sources.ts';

const PROPAGATIONS: readonly string[] = ['Bidirectional', 'HostToContainer', 'None'];
const RECURSIVE_READ_ONLY: readonly string[] = ['Disabled', 'Enabled', 'IfPossible'];

type Mounting = Pick<Container, 'volumeMounts' | 'volumeDevices' | 'securityContext'>;

/** Validates a container's mounts and devices against the pod's volumes by name. */
export function validateMounts(
  container: Mounting,
  volumes: ReadonlyMap<string, Volume>,
  field: string,
): FieldError[] {
  return [
    ...mountErrors(container, volumes, `${field}.volumeMounts`),
    ...deviceErrors(container, volumes, `${field}.volumeDevices`),
  ];
}

function mountErrors(
  container: Mounting,
  volumes: ReadonlyMap<string, Volume>,
  field: string,
): FieldError[] {
  const { volumeMounts: mounts = [], volumeDevices: devices = [] } = container;
  const errors: FieldError[] = [];
  const paths = new Set<string>();
  const deviceNames = new Set(devices.map((device) => device.name));
  const devicePaths = new Set(devices.map(({ devicePath }) => devicePath));
  mounts.forEach((mount, index) => {
    const at = `${field}[${index}]`;
    const { name = '', mountPath: path = '' } = mount;
    if (name === '') errors.push(required(`${at}.name`));
    if (!volumes.has(name)) errors.push(notFound(`${at}.name`, name));
    if (path === '') errors.push(required(`${at}.mountPath`));
    if (paths.has(path)) errors.push(invalid(`${at}.mountPath`, path, 'must be unique'));
    paths.add(path);
    if (deviceNames.has(name)) {
      errors.push(invalid(`${at}.name`, name, 'must not already exist in volumeDevices'));
    }
    if (devicePaths.has(path)) {
      const why = 'must not already exist as a path in volumeDevices';
      errors.push(invalid(`${at}.mountPath`, path, why));
    }
    errors.push(...subPathErrors(mount, field, at));
    errors.push(...propagationErrors(mount, container, `${field}.mountPropagation`));
    errors.push(...recursiveErrors(mount, `${field}.recursiveReadOnly`));
  });
  return errors;
}

/**
 * `field` is the path of the list, and `at` is the path of this mount. Upstream uses one or the
 * other depending on the error, and so does this function.
 */
function subPathErrors(mount: VolumeMount, field: string, at: string): FieldError[] {
  const { subPath = '', subPathExpr = '' } = mount;
  const errors = subPath === '' ? [] : validateLocalPath(subPath, `${field}.subPath`);
  if (subPathExpr === '') return errors;
  if (subPath !== '') {
    const why = 'subPathExpr and subPath are mutually exclusive';
    errors.push(invalid(`${at}.subPathExpr`, subPathExpr, why));
  }
  return [...errors, ...validateLocalPath(subPathExpr, `${field}.subPathExpr`)];
}

function propagationErrors(
  { mountPropagation: mode }: VolumeMount,
  { securityContext }: Mounting,
  field: string,
): FieldError[] {
  if (mode === undefined) return [];
  if (!PROPAGATIONS.includes(mode)) return [notSupported(field, mode, PROPAGATIONS)];
  if (mode !== 'Bidirectional' || securityContext?.privileged === true) return [];
  const why = 'Bidirectional mount propagation is available only to privileged containers';
  return [forbidden(field, why)];
}

/** `recursiveReadOnly` requires `readOnly`, and no mount propagation. */
function recursiveErrors(mount: VolumeMount, field: string): FieldError[] {
  const { recursiveReadOnly: mode, readOnly, mountPropagation = 'None' } = mount;
  if (mode === undefined || mode === 'Disabled') return [];
  if (!RECURSIVE_READ_ONLY.includes(mode)) return [notSupported(field, mode, RECURSIVE_READ_ONLY)];
  const errors: FieldError[] = [];
  if (readOnly !== true) {
    errors.push(forbidden(field, 'may only be specified when readOnly is true'));
  }
  if (mountPropagation !== 'None') {
    const why = 'may only be specified when mountPropagation is None or not specified';
    errors.push(forbidden(field, why));
  }
  return errors;
}

function deviceErrors(
  { volumeMounts: mounts = [], volumeDevices: devices = [] }: Mounting,
  volumes: ReadonlyMap<string, Volume>,
  field: string,
): FieldError[] {
  const errors: FieldError[] = [];
  const names = new Set<string>();
  const paths = new Set<string>();
  const mountNames = new Set(mounts.map((mount) => mount.name));
  const mountPaths = new Set(mounts.map(({ mountPath }) => mountPath));
  devices.forEach(({ name = '', devicePath: path = '' }, index) => {
    const at = `${field}[${index}]`;
    const volume = volumes.get(name);
    if (name === '') errors.push(required(`${at}.name`));
    if (names.has(name)) errors.push(invalid(`${at}.name`, name, 'must be unique'));
    if (name !== '') names.add(name);
    if (volume === undefined) {
      errors.push(notFound(`${at}.name`, name));
    } else if (volume.persistentVolumeClaim === undefined && volume.ephemeral === undefined) {
      const why =
        'can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode';
      errors.push(invalid(`${at}.name`, name, why));
    }
    if (path === '') errors.push(required(`${at}.devicePath`));
    if (paths.has(path)) errors.push(invalid(`${at}.devicePath`, path, 'must be unique'));
    if (path.split('/').includes('..')) {
      errors.push(invalid(`${at}.devicePath`, path, "can not contain backsteps ('..')"));
    } else {
      paths.add(path);
    }
    if (mountNames.has(name)) {
      errors.push(invalid(`${at}.name`, name, 'must not already exist in volumeMounts'));
    }
    if (mountPaths.has(path)) {
      const why = 'must not already exist as a path in volumeMounts';
      errors.push(invalid(`${at}.devicePath`, path, why));
    }
  });
  return errors;
}

/** Validates a pod's volumes. */
export function validateVolumes(volumes: readonly Volume[], field: string): FieldError[] {
  const errors: FieldError[] = [];
  const names = new Set<string>();
  volumes.forEach((volume, index) => {
    const at = `${field}[${index}]`;
    errors.push(...validateSource(volume, VOLUME_SOURCES, at));
    errors.push(...validateDnsLabel(volume.name, `${at}.name`));
    if (names.has(volume.name)) errors.push(duplicate(`${at}.name`, volume.name));
    names.add(volume.name);
  });
  return errors;
}
