/** ResourceSlices: the devices that a driver publishes, as a part of a pool. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { countGeneration, declareKind, PLAIN, startGeneration } from '../common/declare-kind.ts';
import { fieldErrorText, invalid, required } from '../common/field-errors.ts';
import { dropFields } from '../common/ineffective-fields.ts';
import { validateNodeSelector } from '../common/selectors-validation.ts';
import { validateDnsSubdomain, validateUnchanged } from '../common/values-validation.ts';
import { validateDriverName } from '../core/volumes/validation/volume-sources.ts';
import type {
  Device,
  DeviceAttribute,
  ResourceSlice,
  ResourceSliceSpec,
} from '../generated/kinds.ts';
import type { FieldError, StrategyContext } from '../types.ts';
import {
  uniqueName,
  validateBytes,
  validateLabelName,
  validateList,
  validatePoolName,
  validateQualifiedName,
  validateTaint,
} from './devices-validation.ts';

const DEVICES_MAX = 128;
/** The maximum number of taints of one device. */
const TAINTS_MAX = 16;
/** The maximum number of attributes and capacities of one device, counted together. */
const ENTRIES_MAX = 32;
const VALUE_BYTES_MAX = 64;
const VALUE_FIELDS = ['int', 'bool', 'string', 'version'] as const;
const ONE_SCOPE =
  'exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required';
const NUMBER = '(0|[1-9]\\d*)';
const LABEL = `(${NUMBER}|\\d*[a-z-][\\da-z-]*)`;
const SEMVER = new RegExp(
  `^${NUMBER}(\\.${NUMBER}){2}(-${LABEL}(\\.${LABEL})*)?(\\+[\\da-z-]+(\\.[\\da-z-]+)*)?$`,
  'i',
);

/** The declaration of ResourceSlice. */
export const resourceSliceKind = declareKind<ResourceSlice>({
  ...PLAIN,
  group: 'resource.k8s.io',
  version: 'v1',
  kind: 'ResourceSlice',
  plural: 'resourceslices',
  namespaced: false,
  schema: 'io.k8s.api.resource.v1.ResourceSlice',
  countsGeneration: true,
  defaults: (slice) => {
    const pool = { name: '', generation: 0, resourceSliceCount: 0 };
    slice.spec ??= { driver: '', pool };
    slice.spec.pool ??= pool;
    for (const { capacity = {} } of slice.spec.devices ?? []) {
      for (const entry of Object.values(capacity)) entry.value ??= '0';
    }
  },
  prepareCreate: (slice, context) => {
    startGeneration(slice);
    dropFields(slice.spec, 'resource.v1.ResourceSliceSpec');
    prepareTaints(slice.spec, undefined, context);
  },
  prepareUpdate: (slice, old, context) => {
    prepareTaints(slice.spec, old.spec, context);
    countGeneration(slice, old);
    dropFields(slice.spec, 'resource.v1.ResourceSliceSpec');
  },
  validate: validateSlice,
  validateUpdate: ({ spec }, { spec: old }) => [
    ...validateUnchanged(spec.driver, old.driver, 'spec.driver'),
    ...validateUnchanged(spec.nodeName, old.nodeName, 'spec.nodeName'),
    ...validateUnchanged(spec.pool.name, old.pool.name, 'spec.pool.name'),
  ],
  selectableFields: ({ spec }) => ({
    'spec.nodeName': spec?.nodeName ?? '',
    'spec.driver': spec?.driver ?? '',
  }),
  columns: [
    NAME_COLUMN,
    column('Node', 'The node that has the devices.'),
    column('Driver', 'The driver that publishes them.'),
    column('Pool', 'The pool that the slice is a part of.'),
    AGE_COLUMN,
  ],
  cells: (slice, nowMs) => {
    const { nodeName = '', driver = '', pool } = slice.spec ?? {};
    return [slice.metadata.name, nodeName, driver, pool?.name ?? '', ageCell(slice, nowMs)];
  },
});

/**
 * Sets each taint's `timeAdded`. If the device already had the taint, the stored time is kept, so
 * that a driver's update does not restart `tolerationSeconds`. Invalid taints only get warnings,
 * because release 0.4.0 accepted any taints. Mutates.
 */
function prepareTaints(
  { devices = [] }: ResourceSliceSpec,
  old: ResourceSliceSpec | undefined,
  { nowIso, warn }: StrategyContext,
): void {
  const before = new Map(old?.devices?.map(({ name, taints }) => [name, taints]));
  for (const [index, { name, taints = [] }] of devices.slice(0, DEVICES_MAX).entries()) {
    const at = `spec.devices[${index}].taints`;
    if (taints.splice(TAINTS_MAX).length > 0) warn?.(`${at}: all after ${TAINTS_MAX} are dropped`);
    for (const [position, taint] of taints.entries()) {
      const { key, effect } = taint;
      const same = before.get(name)?.find((one) => one.key === key && one.effect === effect);
      taint.timeAdded ??= same?.timeAdded ?? nowIso;
      for (const error of validateTaint(taint, `${at}[${position}]`)) warn?.(fieldErrorText(error));
    }
  }
}

function validateSlice({ spec }: ResourceSlice): FieldError[] {
  const { name, resourceSliceCount: count, generation } = spec.pool;
  const errors = [
    ...validateDriverName(spec.driver, 'spec.driver'),
    ...validatePoolName(name, 'spec.pool.name'),
  ];
  if (count <= 0)
    errors.push(invalid('spec.pool.resourceSliceCount', count, 'must be greater than zero'));
  if (generation < 0) {
    errors.push(
      invalid('spec.pool.generation', generation, 'must be greater than or equal to zero'),
    );
  }
  const rules = { max: DEVICES_MAX, each: validateDevice, unique: uniqueName };
  return [...errors, ...validateScope(spec), ...validateList(spec.devices, 'spec.devices', rules)];
}

/** Validates the choice of nodes that can use the devices. */
function validateScope(spec: ResourceSliceSpec): FieldError[] {
  const { nodeName, nodeSelector, allNodes } = spec;
  const errors = nodeName ? validateDnsSubdomain(nodeName, 'spec.nodeName') : [];
  if (nodeName === '') {
    errors.push(invalid('spec.nodeName', '', 'must be either unset or set to a non-empty string'));
  }
  if (nodeSelector !== undefined) {
    errors.push(...validateNodeSelector(nodeSelector, 'spec.nodeSelector'));
    const terms = nodeSelector.nodeSelectorTerms ?? [];
    if (terms.length !== 1) {
      const why = 'must have exactly one node selector term';
      errors.push(invalid('spec.nodeSelector.nodeSelectorTerms', terms[0] && terms, why));
    }
  }
  if (allNodes === false) {
    errors.push(invalid('spec.allNodes', false, 'must be either unset or set to true'));
  }
  const set = (['nodeName', 'nodeSelector', 'allNodes'] as const).filter((field) => spec[field]);
  if (set.length === 0) errors.push(required('spec', ONE_SCOPE));
  if (set.length > 1) {
    const fields = set.map((field) => `\`${field}\``).join(', ');
    errors.push(invalid('spec', `{${fields}}`, `${ONE_SCOPE}, but multiple fields are set`));
  }
  return errors;
}

function validateDevice(
  { name, attributes = {}, capacity = {} }: Device,
  at: string,
): FieldError[] {
  const errors = validateLabelName(name, `${at}.name`);
  const count = Object.keys(attributes).length + Object.keys(capacity).length;
  if (count > ENTRIES_MAX) {
    const why = `the total number of attributes and capacities must not exceed ${ENTRIES_MAX}`;
    return [...errors, invalid(at, count, why)];
  }
  for (const [key, value] of Object.entries(attributes)) {
    const field = `${at}.attributes[${key}]`;
    errors.push(...validateQualifiedName(key, field), ...validateAttribute(value, field));
  }
  for (const key of Object.keys(capacity)) {
    errors.push(...validateQualifiedName(key, `${at}.capacity[${key}]`));
  }
  return errors;
}

function validateAttribute(attribute: DeviceAttribute, at: string): FieldError[] {
  const { string, version } = attribute;
  const errors = [
    ...validateBytes(string, VALUE_BYTES_MAX, `${at}.string`),
    ...validateBytes(version, VALUE_BYTES_MAX, `${at}.version`),
  ];
  if (version !== undefined && errors.length === 0 && !SEMVER.test(version)) {
    const why = 'must be a string compatible with semver.org spec 2.0.0';
    errors.push(invalid(`${at}.version`, version, why));
  }
  const count = VALUE_FIELDS.filter((field) => attribute[field] !== undefined).length;
  const one = 'exactly one value must be specified';
  if (count !== 1) errors.push(count === 0 ? required(at, one) : invalid(at, attribute, one));
  return errors;
}
