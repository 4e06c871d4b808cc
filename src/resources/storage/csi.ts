/**
 * CSIDrivers, CSINodes and CSIStorageCapacities: properties of storage drivers, their presence on
 * nodes, and the free capacity.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN, PLAIN_TABLE } from '../common/columns.ts';
import { countGeneration, declareKind, PLAIN } from '../common/declare-kind.ts';
import { repeats, sameMeaning } from '../common/equality.ts';
import { duplicate, immutable, invalid, notSupported, required } from '../common/field-errors.ts';
import { dnsSubdomainProblems, labelKeyProblems } from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateQuantity } from '../common/resources-validation.ts';
import { validateLabelSelector } from '../common/selectors-validation.ts';
import {
  validateGrammar,
  validateNonNegative,
  validateOptionalChoice,
  validateUnchanged,
} from '../common/values-validation.ts';
import { validateDriverName } from '../core/volumes/validation/volume-sources.ts';
import type {
  CSIDriver,
  CSINode,
  CSINodeDriver,
  CSIStorageCapacity,
  StorageTokenRequest,
} from '../generated/kinds.ts';
import type { FieldError, KubeObject } from '../types.ts';
import { LIMIT_PERIOD_SECONDS_MIN } from './csi-volumes.ts';

const GROUP = 'storage.k8s.io';

const NODE_ID_MAX = 256;
const TOKEN_SECONDS_MIN = 600;
const TOKEN_SECONDS_MAX = 2 ** 32;
const GROUP_POLICIES = ['File', 'None', 'ReadWriteOnceWithFSType'];
const LIFECYCLE_MODES = ['Persistent', 'Ephemeral'];

/** The declaration of CSIDriver. */
export const csiDriverKind = declareKind<CSIDriver>({
  ...PLAIN,
  updatesNeedVersion: true,
  group: GROUP,
  version: 'v1',
  kind: 'CSIDriver',
  plural: 'csidrivers',
  namespaced: false,
  schema: 'io.k8s.api.storage.v1.CSIDriver',
  served: [beta<CSIDriver>('CSIDriver', ['v1.19', 'v1.22'])],
  defaults: (driver) => {
    driver.spec ??= {};
    const { spec } = driver;
    spec.attachRequired ??= true;
    spec.podInfoOnMount ??= false;
    spec.storageCapacity ??= false;
    spec.fsGroupPolicy ??= 'ReadWriteOnceWithFSType';
    if ((spec.volumeLifecycleModes ?? []).length === 0) spec.volumeLifecycleModes = ['Persistent'];
    spec.requiresRepublish ??= false;
    spec.seLinuxMount ??= false;
  },
  // A CSIDriver has no generation until its first change.
  prepareUpdate: countGeneration,
  validate: validateCsiDriver,
  validateUpdate: validateCsiDriverUpdate,
  warnings: csiDriverWarnings,
  columns: [
    NAME_COLUMN,
    column('AttachRequired', 'Whether volumes are attached to a node first.', 'boolean'),
    column('PodInfoOnMount', 'Whether it is told about the pod.', 'boolean'),
    column('StorageCapacity', 'Whether the scheduler looks at the room that is left.', 'boolean'),
    column('TokenRequests', 'Audiences of the tokens that it gets.'),
    column('RequiresRepublish', 'Whether it is asked again and again.', 'boolean'),
    column('Modes', 'Kinds of volumes that it has.'),
    AGE_COLUMN,
  ],
  cells: (driver, nowMs) => {
    const { spec } = driver;
    const audiences = (spec?.tokenRequests ?? []).map(({ audience }) => audience);
    return [
      driver.metadata.name,
      spec?.attachRequired ?? true,
      spec?.podInfoOnMount ?? false,
      spec?.storageCapacity ?? false,
      audiences.length === 0 ? '<unset>' : audiences.join(','),
      spec?.requiresRepublish ?? false,
      (spec?.volumeLifecycleModes ?? []).join(',') || '<none>',
      ageCell(driver, nowMs),
    ];
  },
});

/** The declaration of CSINode. */
export const csiNodeKind = declareKind<CSINode>({
  ...PLAIN,
  updatesNeedVersion: true,
  group: GROUP,
  version: 'v1',
  kind: 'CSINode',
  plural: 'csinodes',
  namespaced: false,
  schema: 'io.k8s.api.storage.v1.CSINode',
  served: [beta<CSINode>('CSINode', ['v1.19', 'v1.22'])],
  defaults: (node) => {
    node.spec ??= { drivers: [] };
  },
  validate: validateCsiNode,
  validateUpdate: validateCsiNodeUpdate,
  columns: [
    NAME_COLUMN,
    column('Drivers', 'Number of drivers on the node.', 'integer'),
    AGE_COLUMN,
  ],
  cells: (node, nowMs) => [
    node.metadata.name,
    (node.spec?.drivers ?? []).length,
    ageCell(node, nowMs),
  ],
});

/** The declaration of CSIStorageCapacity. */
export const csiStorageCapacityKind = declareKind<CSIStorageCapacity>({
  ...PLAIN,
  updatesNeedVersion: true,
  group: GROUP,
  version: 'v1',
  kind: 'CSIStorageCapacity',
  plural: 'csistoragecapacities',
  namespaced: true,
  schema: 'io.k8s.api.storage.v1.CSIStorageCapacity',
  served: [beta<CSIStorageCapacity>('CSIStorageCapacity', ['v1.24', 'v1.27'])],
  validate: validateStorageCapacity,
  validateUpdate: validateStorageCapacityUpdate,
  ...PLAIN_TABLE,
});

function beta<T extends KubeObject>(kind: string, lifetime: readonly [string, string]) {
  return olderVersion<T>(kind, GROUP, 'v1beta1', { storage: `${GROUP}/v1`, lifetime });
}

/** Validates a CSIDriver. */
function validateCsiDriver({ spec }: CSIDriver): FieldError[] {
  const { fsGroupPolicy, tokenRequests = [], volumeLifecycleModes = [] } = spec ?? {};
  const errors = validateOptionalChoice(fsGroupPolicy, GROUP_POLICIES, 'spec.fsGroupPolicy');
  errors.push(...tokenErrors(tokenRequests));
  for (const mode of volumeLifecycleModes) {
    if (LIFECYCLE_MODES.includes(mode)) continue;
    errors.push(notSupported('spec.volumeLifecycleModes', mode, LIFECYCLE_MODES));
  }
  return errors;
}

/**
 * Warns about two settings that upstream refuses. They stay valid here because release 0.4.0
 * accepted them.
 */
function csiDriverWarnings({ spec }: CSIDriver): string[] {
  const { nodeAllocatableUpdatePeriodSeconds: period, tokenRequests = [] } = spec;
  const warnings: string[] = [];
  if (period !== undefined && period < LIMIT_PERIOD_SECONDS_MIN) {
    const least = LIMIT_PERIOD_SECONDS_MIN;
    warnings.push(`spec.nodeAllocatableUpdatePeriodSeconds: less than ${least} counts as ${least}`);
  }
  if (spec.serviceAccountTokenInSecrets && tokenRequests.length === 0) {
    warnings.push('spec.serviceAccountTokenInSecrets: has no effect without spec.tokenRequests');
  }
  return warnings;
}

/**
 * Validates an update of a CSIDriver. `attachRequired` and `volumeLifecycleModes` are immutable,
 * because volumes that are in use depend on them.
 */
function validateCsiDriverUpdate({ spec }: CSIDriver, old: CSIDriver): FieldError[] {
  const fixed = [
    // Upstream's message misspells `attachRequired`, and people search for it.
    ['attachedRequired', spec.attachRequired, old.spec.attachRequired],
    ['volumeLifecycleModes', spec.volumeLifecycleModes, old.spec.volumeLifecycleModes],
  ] as const;
  return fixed.flatMap(([name, now, before]) => validateUnchanged(now, before, `spec.${name}`));
}

/** Validates a CSINode. */
function validateCsiNode({ spec }: CSINode): FieldError[] {
  const names = new Set<string>();
  return (spec?.drivers ?? []).flatMap((driver, index) => {
    const at = `spec.drivers[${index}]`;
    const errors = nodeDriverErrors(driver, at);
    if (names.has(driver.name)) errors.push(duplicate(`${at}.name`, driver.name));
    names.add(driver.name);
    return errors;
  });
}

/** Validates an update of a CSINode: drivers can be added and removed, and only their limit changed. */
function validateCsiNodeUpdate(node: CSINode, old: CSINode): FieldError[] {
  const drivers = new Map((old.spec?.drivers ?? []).map((driver) => [driver.name, driver]));
  return (node.spec?.drivers ?? [])
    .filter((driver) => {
      const before = drivers.get(driver.name);
      return (
        before !== undefined && !sameMeaning(driver, { ...before, allocatable: driver.allocatable })
      );
    })
    .map((driver) => immutable('spec.drivers', driver));
}

/** Validates a CSIStorageCapacity. */
function validateStorageCapacity(given: CSIStorageCapacity): FieldError[] {
  const name = given.storageClassName ?? '';
  return [
    ...validateLabelSelector(given.nodeTopology, 'nodeTopology'),
    ...validateGrammar(name, dnsSubdomainProblems, 'storageClassName'),
    ...(given.capacity === undefined
      ? []
      : validateQuantity(given.capacity, 'storage', 'capacity')),
  ];
}

/**
 * Validates an update of a CSIStorageCapacity: `nodeTopology` and `storageClassName` are immutable.
 */
function validateStorageCapacityUpdate(
  given: CSIStorageCapacity,
  old: CSIStorageCapacity,
): FieldError[] {
  return (['nodeTopology', 'storageClassName'] as const).flatMap((name) =>
    validateUnchanged(given[name], old[name], name),
  );
}

function nodeDriverErrors(driver: CSINodeDriver, at: string): FieldError[] {
  const { nodeID = '', topologyKeys = [], allocatable } = driver;
  const errors = validateDriverName(driver.name, `${at}.name`);
  if (nodeID === '') errors.push(required(`${at}.nodeID`));
  else if (nodeID.length > NODE_ID_MAX) {
    errors.push(invalid(`${at}.nodeID`, nodeID, `must be ${NODE_ID_MAX} characters or less`));
  }
  errors.push(...validateNonNegative(allocatable?.count, `${at}.allocatable.count`));
  const isRepeated = repeats(topologyKeys);
  topologyKeys.forEach((key, index) => {
    if (key === '') errors.push(required(at));
    if (isRepeated[index]) errors.push(duplicate(at, key));
    errors.push(...validateGrammar(key, labelKeyProblems, at));
  });
  return errors;
}

function tokenErrors(requests: readonly StorageTokenRequest[]): FieldError[] {
  const audiences = new Set<string>();
  return requests.flatMap(({ audience = '', expirationSeconds: seconds }, index) => {
    const at = `spec.tokenRequests[${index}]`;
    if (audiences.has(audience)) return [duplicate(`${at}.audience`, audience)];
    audiences.add(audience);
    const wrong = (why: string) => [invalid(`${at}.expirationSeconds`, seconds, why)];
    if (seconds === undefined) return [];
    if (seconds < TOKEN_SECONDS_MIN) {
      return wrong('may not specify a duration less than 10 minutes');
    }
    return seconds > TOKEN_SECONDS_MAX
      ? wrong('may not specify a duration larger than 2^32 seconds')
      : [];
  });
}
