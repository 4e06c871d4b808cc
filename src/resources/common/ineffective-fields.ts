/**
 * Fields that Kubernetes obeys and Skein does not. A write that sets one gets a warning with the
 * field's path. scripts/resource-generator/fields.tsv has the verdict on every field.
 */

import { isRecord } from '../../lib/is-record.ts';
import { type FieldSchema, typeSchema } from './schema.ts';

export type Ineffective = {
  /** What happens instead, and the remedy. */
  readonly why: string;
  /** A value besides the zero value that gets no warning, because it asks for what Skein does. */
  readonly harmless?: string;
  /** The kind removes the field, with `dropFields`. Default false. */
  readonly isDropped?: boolean;
};

const IN_TREE_SOURCES = [
  'awsElasticBlockStore',
  'azureDisk',
  'azureFile',
  'cinder',
  'fc',
  'flexVolume',
  'gcePersistentDisk',
  'iscsi',
  'portworxVolume',
  'vsphereVolume',
];
const IN_TREE = { why: 'nodes cannot mount this kind of volume; use a CSI driver' };
const WINDOWS = { why: 'has no effect, since all nodes run Linux' };
const ELECTION = {
  why: 'dropped, since Skein has no coordinated leader election',
  isDropped: true,
};

/**
 * Fields of dynamic resource allocation (DRA), grouped by the feature that Skein lacks. They are
 * dropped rather than refused: drivers detect a cluster's features by comparing the response with
 * their request, so a refusal would break them.
 */
const DRA_FEATURES = {
  'partitionable devices': [
    'Device.allNodes',
    'Device.consumesCounters',
    'Device.nodeName',
    'Device.nodeSelector',
    'ResourceSliceSpec.perDeviceNodeSelection',
    'ResourceSliceSpec.sharedCounters',
  ],
  'consumable capacity': [
    'AllocatedDeviceStatus.shareID',
    'Device.allowMultipleAllocations',
    'DeviceCapacity.requestPolicy',
    'DeviceRequestAllocationResult.consumedCapacity',
    'DeviceRequestAllocationResult.shareID',
    'DeviceSubRequest.capacity',
    'ExactDeviceRequest.capacity',
  ],
  'binding conditions': [
    'AllocationResult.allocationTimestamp',
    'Device.bindingConditions',
    'Device.bindingFailureConditions',
    'Device.bindsToNode',
    'DeviceRequestAllocationResult.bindingConditions',
    'DeviceRequestAllocationResult.bindingFailureConditions',
  ],
  'extended resources from DRA': ['DeviceClassSpec.extendedResourceName'],
  "devices that use a node's allocatable resources": ['Device.nodeAllocatableResourceMappings'],
  'attributes that are lists': [
    'DeviceAttribute.bools',
    'DeviceAttribute.ints',
    'DeviceAttribute.strings',
    'DeviceAttribute.versions',
  ],
};

/** All ineffective fields, keyed by `TypeName.fieldName`. */
export const INEFFECTIVE_FIELDS: ReadonlyMap<string, Ineffective> = new Map([
  ...IN_TREE_SOURCES.flatMap((name): [string, Ineffective][] => [
    [`Volume.${name}`, IN_TREE],
    [`PersistentVolumeSpec.${name}`, IN_TREE],
  ]),
  ...Object.entries(DRA_FEATURES).flatMap(([feature, names]) =>
    names.map((name): [string, Ineffective] => [
      name,
      { why: `dropped, since Skein does not support ${feature}`, isDropped: true },
    ]),
  ),
  ...Object.entries<Ineffective>({
    'CSIDriverSpec.preventPodSchedulingIfMissing': {
      why: 'has no effect: a pod may be placed on a node without the driver; give it a nodeSelector',
    },
    'CSIDriverSpec.seLinuxMount': {
      why: 'has no effect: volumes are never mounted with an SELinux context',
    },
    'DeleteOptions.ignoreStoreReadErrorWithClusterBreakingPotential': {
      why: 'has no effect: an object that cannot be read is not deleted',
    },
    // This field is not dropped, because stored claims may have it and their specs are immutable.
    'DeviceConstraint.distinctAttribute': {
      why: 'ignored, since Skein does not support consumable capacity',
    },
    'LeaseSpec.preferredHolder': ELECTION,
    'LeaseSpec.strategy': ELECTION,
    'NodeSpec.configSource': { why: "dropped; use the node's configuration file", isDropped: true },
    'PodSecurityContext.seLinuxChangePolicy': {
      why: 'nodes relabel every file of a volume, as with Recursive',
      harmless: 'Recursive',
    },
    'PodSecurityContext.windowsOptions': WINDOWS,
    'PodSpec.schedulingGroup': { why: 'has no effect: pods are scheduled one by one' },
    'SecurityContext.windowsOptions': WINDOWS,
  }),
]);

/** Deletes the dropped fields, at any depth, of a value of a type such as `core.v1.NodeSpec`. */
export function dropFields(value: unknown, type: string): void {
  dropWithin(value, { type: 'object', ref: `io.k8s.api.${type}` });
}

function dropWithin(value: unknown, { ref, items, values }: FieldSchema): void {
  const member = items ?? values;
  if (member !== undefined) for (const one of Object.values(value ?? {})) dropWithin(one, member);
  if (ref === undefined || !isRecord(value)) return;
  const { fields } = typeSchema(ref);
  const name = ref.slice(ref.lastIndexOf('.') + 1);
  for (const key in value) {
    const field = fields[key];
    if (INEFFECTIVE_FIELDS.get(`${name}.${key}`)?.isDropped) delete value[key];
    else if (field !== undefined) dropWithin(value[key], field);
  }
}
