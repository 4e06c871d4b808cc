/**
 * Adds what the served Kubernetes release has but the client package does not have yet: single
 * fields, and kinds that became GA, each described by its differences from the beta version. Fields
 * that are alpha in the served release are left out, so Skein treats them as unknown fields.
 */
import type { FieldSchema, SchemaTable } from '../../src/resources/common/schema.ts';
import type { DerivedVersion, Descriptions } from './derive-version.ts';
import { deriveVersion, typesOf } from './derive-version.ts';

const PROMOTED: readonly DerivedVersion[] = [
  {
    group: 'certificates.k8s.io',
    version: 'v1',
    from: 'io.k8s.api.certificates.v1beta1.',
    kinds: ['ClusterTrustBundle', 'PodCertificateRequest'],
    changes: { PodCertificateRequestSpec: { pkixPublicKey: null, proofOfPossession: null } },
  },
  {
    group: 'resource.k8s.io',
    version: 'v1',
    from: 'io.k8s.api.resource.v1beta2.',
    kinds: ['DeviceTaintRule'],
  },
  {
    group: 'storagemigration.k8s.io',
    version: 'v1',
    from: 'io.k8s.api.storagemigration.v1beta1.',
    kinds: ['StorageVersionMigration'],
  },
];

type AddedField = readonly [type: string, name: string, shape: FieldSchema, description: string];

const ADDED: readonly AddedField[] = [
  [
    'io.k8s.api.autoscaling.v2.HorizontalPodAutoscalerCondition',
    'observedGeneration',
    { type: 'integer', format: 'int64' },
    'The generation of the autoscaler for which the condition was computed.',
  ],
];

/**
 * Returns the type whose model to read from the client package: the beta type for a promoted kind,
 * and otherwise `type` itself.
 */
export function modelOf(type: string): string {
  const name = type.slice(type.lastIndexOf('.') + 1);
  const promoted = PROMOTED.find(({ kinds }) => kinds.includes(name));
  return promoted === undefined ? type : promoted.from + name;
}

/** Replaces the beta types of promoted kinds by those of their GA version, and adds the newer fields. */
export function addNewerTypes(schema: SchemaTable, descriptions: Descriptions): void {
  for (const promoted of PROMOTED) {
    const beta = typesOf(schema, promoted);
    deriveVersion(schema, descriptions, promoted);
    for (const name of beta) {
      delete schema[promoted.from + name];
      delete descriptions[promoted.from + name];
    }
  }
  for (const [type, name, shape, description] of ADDED) {
    const { fields } = schema[type] ?? {};
    if (fields === undefined) throw new Error(`no type ${type} to add ${name} to`);
    if (name in fields) throw new Error(`the client package has ${type}.${name}: remove it here`);
    fields[name] = shape;
    descriptions[type] = { ...descriptions[type], [name]: description };
  }
}
