/** The types of PodSecurityPolicy, of which the client package has no model in any version. */
import type { FieldSchema, SchemaTable } from '../../src/resources/common/schema.ts';
import type { Descriptions } from './derive-version.ts';

const PREFIX = 'io.k8s.api.policy.v1beta1.';
const KIND = 'PodSecurityPolicy';

const TEXT: FieldSchema = { type: 'string' };
const FLAG: FieldSchema = { type: 'boolean' };
const TEXTS: FieldSchema = { type: 'array', items: TEXT };
const one = (name: string): FieldSchema => ({ type: 'object', ref: PREFIX + name });
const many = (name: string): FieldSchema => ({ type: 'array', items: one(name) });
const range = (format: string): Record<string, FieldSchema> => ({
  min: { type: 'integer', format, required: true },
  max: { type: 'integer', format, required: true },
});
const ID_STRATEGY = { rule: TEXT, ranges: many('IDRange') };

const TYPES: Readonly<Record<string, Record<string, FieldSchema>>> = {
  AllowedCSIDriver: { name: TEXT },
  AllowedFlexVolume: { driver: TEXT },
  AllowedHostPath: { pathPrefix: TEXT, readOnly: FLAG },
  FSGroupStrategyOptions: ID_STRATEGY,
  HostPortRange: range('int32'),
  IDRange: range('int64'),
  PodSecurityPolicySpec: {
    allowPrivilegeEscalation: FLAG,
    allowedCSIDrivers: many('AllowedCSIDriver'),
    allowedCapabilities: TEXTS,
    allowedFlexVolumes: many('AllowedFlexVolume'),
    allowedHostPaths: many('AllowedHostPath'),
    allowedProcMountTypes: TEXTS,
    allowedUnsafeSysctls: TEXTS,
    defaultAddCapabilities: TEXTS,
    defaultAllowPrivilegeEscalation: FLAG,
    forbiddenSysctls: TEXTS,
    fsGroup: one('FSGroupStrategyOptions'),
    hostIPC: FLAG,
    hostNetwork: FLAG,
    hostPID: FLAG,
    hostPorts: many('HostPortRange'),
    privileged: FLAG,
    readOnlyRootFilesystem: FLAG,
    requiredDropCapabilities: TEXTS,
    runAsGroup: one('RunAsGroupStrategyOptions'),
    runAsUser: one('RunAsUserStrategyOptions'),
    runtimeClass: one('RuntimeClassStrategyOptions'),
    seLinux: one('SELinuxStrategyOptions'),
    supplementalGroups: one('SupplementalGroupsStrategyOptions'),
    volumes: TEXTS,
  },
  RunAsGroupStrategyOptions: ID_STRATEGY,
  RunAsUserStrategyOptions: ID_STRATEGY,
  RuntimeClassStrategyOptions: { allowedRuntimeClassNames: TEXTS, defaultRuntimeClassName: TEXT },
  SELinuxStrategyOptions: {
    rule: TEXT,
    seLinuxOptions: { type: 'object', ref: 'io.k8s.api.core.v1.SELinuxOptions' },
  },
  SupplementalGroupsStrategyOptions: ID_STRATEGY,
};

/** Adds the types to the schema, and a description of the kind. */
export function addPodSecurityPolicy(schema: SchemaTable, descriptions: Descriptions): void {
  for (const [name, fields] of Object.entries(TYPES)) schema[PREFIX + name] = { fields };
  schema[PREFIX + KIND] = {
    fields: {
      apiVersion: TEXT,
      kind: TEXT,
      metadata: { type: 'object', ref: 'io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta' },
      spec: one('PodSecurityPolicySpec'),
    },
    gvk: [{ group: 'policy', version: 'v1beta1', kind: KIND }],
  };
  descriptions[PREFIX + KIND] = {
    '': 'Stored so that old charts install. It has no effect on pods: use Pod Security admission.',
  };
}
