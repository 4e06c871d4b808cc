/** Reads the manifest of a static pod. Pure. */

import { createHash } from 'node:crypto';
import { messageOf } from '../../../../src/lib/errors.ts';
import { didYouMean } from '../../../../src/lib/near-miss.ts';
import { readYaml } from '../../../../src/lib/read-yaml.ts';
import { checkStructure } from '../../../../src/resources/common/decode.ts';
import {
  fieldErrorsMessage,
  fieldErrorText,
} from '../../../../src/resources/common/field-errors.ts';
import { typeSchema } from '../../../../src/resources/common/schema.ts';
import { takeAppArmorAnnotations } from '../../../../src/resources/core/pod/defaults.ts';
import { podKind } from '../../../../src/resources/core/pod/pod.ts';
import { podWarnings } from '../../../../src/resources/core/pod/warnings.ts';
import type { Pod } from '../../../common/kinds.ts';
import { referencesOf } from '../checkpoints/checkpoints.ts';
import { HASH_ANNOTATION, SEEN_ANNOTATION, SOURCE_ANNOTATION } from '../common/static-pods.ts';

export type ManifestSource = {
  readonly path: string;
  readonly nodeName: string;
  /** RFC 3339. */
  readonly seenAt: string;
};

export type Manifest =
  | {
      readonly kind: 'pod';
      readonly pod: Pod;
      /** Names the manifest's unknown fields. The pod runs without them. */
      readonly warning?: string;
      /** The warnings that the API would send the author of the pod. */
      readonly fieldWarnings: readonly string[];
    }
  | { readonly kind: 'invalid'; readonly message: string };

const SCHEMA = 'io.k8s.api.core.v1.Pod';

/**
 * Parses, defaults and validates a JSON or YAML manifest. The pod gets the node's name as suffix
 * and nodeName, and a uid hashed from node, path and contents.
 */
export function readManifest(text: string, source: ManifestSource): Manifest {
  try {
    const given = readYaml(text);
    const { apiVersion, kind } = (given ?? {}) as Partial<Pod>;
    if (apiVersion !== 'v1' || kind !== 'Pod') {
      return invalid(`expected one Pod of apiVersion v1, got ${describeType(apiVersion, kind)}`);
    }
    const ineffective: string[] = [];
    const problems = checkStructure(given, SCHEMA, { warn: (text) => ineffective.push(text) });
    const problem = problems.find((one) => one.kind === 'type');
    if (problem !== undefined) return invalid(problem.message);
    const manifest = onNode(given as Pod, source, ineffective);
    if (problems.length === 0) return manifest;
    const warning = problems.map(({ path, message }) => message + hintFor(path)).join(', ');
    // Show unknown fields with the error too: a missing field is often just misspelled.
    return manifest.kind === 'pod'
      ? { ...manifest, warning }
      : invalid(`${warning}; ${manifest.message}`);
  } catch (error) {
    return invalid(messageOf(error));
  }
}

function onNode(
  given: Pod,
  { path, nodeName, seenAt }: ManifestSource,
  ineffective: readonly string[],
): Manifest {
  const { name, namespace = 'default', labels, annotations } = given.metadata ?? {};
  const spec = given.spec ?? { containers: [] };
  if (!name) return invalid('metadata.name: Required value: name is needed for the pod');
  const contents = JSON.stringify([nodeName, path, name, namespace, labels, annotations, spec]);
  const uid = createHash('sha256').update(contents).digest('hex').slice(0, 32);
  const pod: Pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name: `${name}-${nodeName.toLowerCase()}`,
      namespace,
      ...(labels ? { labels } : {}),
      annotations: {
        ...annotations,
        [HASH_ANNOTATION]: uid,
        [SOURCE_ANNOTATION]: 'file',
        [SEEN_ANNOTATION]: seenAt,
      },
    },
    spec: {
      ...spec,
      nodeName,
      // Static pods are exempt from taint-based eviction.
      tolerations: [...(spec.tolerations ?? []), { operator: 'Exists', effect: 'NoExecute' }],
    },
  };
  podKind.defaults?.(pod);
  takeAppArmorAnnotations(pod);
  const found = podKind.validate(pod);
  // A static pod that an earlier release ran must still run after an upgrade.
  const errors = found.filter(({ isOfAddedRule }) => !isOfAddedRule);
  if (errors.length > 0) return invalid(`invalid pod: ${fieldErrorsMessage(errors)}`);
  const reference = referenceOf(pod);
  if (reference !== undefined) return invalid(`static pods may not reference ${reference}`);
  const fieldWarnings = [...ineffective, ...found.map(fieldErrorText), ...podWarnings(pod)];
  return { kind: 'pod', pod: { ...pod, metadata: { ...pod.metadata, uid } }, fieldWarnings };
}

/** The first API resource that the pod references. A static pod must run without the API. */
function referenceOf(pod: Pod): string | undefined {
  const { serviceAccountName, volumes = [], resourceClaims = [] } = pod.spec;
  const { configMaps, secrets } = referencesOf(pod);
  const sources = volumes.flatMap(({ projected }) => projected?.sources ?? []);
  const table: readonly (readonly [resource: string, needed: boolean])[] = [
    ['serviceaccounts', Boolean(serviceAccountName)],
    ['serviceaccounts', sources.some((source) => source.serviceAccountToken !== undefined)],
    ['secrets', secrets.size > 0],
    ['configmaps', configMaps.size > 0],
    ['clustertrustbundles', sources.some((source) => source.clusterTrustBundle !== undefined)],
    ['persistentvolumeclaims', volumes.some((one) => one.persistentVolumeClaim ?? one.ephemeral)],
    ['resourceclaims', resourceClaims.length > 0],
  ];
  return table.find(([, needed]) => needed)?.[0];
}

/** A "did you mean" hint for an unknown field, given its path: `spec.containers[0].imge`. */
function hintFor(path: string): string {
  const names = path.replace(/\[\d+\]/g, '').split('.');
  const unknown = names.pop() ?? '';
  let { fields } = typeSchema(SCHEMA);
  for (const name of names) {
    const type = fields[name]?.ref ?? fields[name]?.items?.ref;
    if (type === undefined) return '';
    ({ fields } = typeSchema(type));
  }
  return didYouMean(unknown, Object.keys(fields));
}

function describeType(apiVersion: unknown, kind: unknown): string {
  if (apiVersion === undefined && kind === undefined) return 'neither apiVersion nor kind';
  return `${String(kind)} of ${String(apiVersion)}`;
}

function invalid(message: string): Manifest {
  return { kind: 'invalid', message };
}
