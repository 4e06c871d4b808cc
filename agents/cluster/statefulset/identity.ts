/**
 * The identity of a StatefulSet's pods, which survives replacement: name, ordinal, storage. Pure.
 */

import type {
  PersistentVolumeClaim,
  Pod,
  PodTemplateSpec,
  StatefulSet,
} from '../../common/kinds.ts';
import { controllerReference, type PodOwner } from '../../common/owners.ts';
import { podFromTemplate, REVISION_LABEL } from '../common/pods.ts';

const POD_NAME = 'statefulset.kubernetes.io/pod-name';
const POD_INDEX = 'apps.kubernetes.io/pod-index';

/** How the StatefulSet's pods name their owner. */
export function ownerOf({ metadata }: StatefulSet): PodOwner {
  return { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata };
}

/** The ordinal in a pod's name; undefined if the name does not belong to the set. */
export function ordinalOf(set: StatefulSet, name: string): number | undefined {
  const prefix = `${set.metadata.name}-`;
  const rest = name.startsWith(prefix) ? name.slice(prefix.length) : '';
  return /^(0|[1-9]\d*)$/.test(rest) ? Number(rest) : undefined;
}

/** True for an ordinal outside the range that the set wants. */
export function isSurplus({ spec }: StatefulSet, ordinal: number | undefined): boolean {
  const start = spec.ordinals?.start ?? 0;
  return ordinal !== undefined && (ordinal < start || ordinal >= start + (spec.replicas ?? 1));
}

/** The labels by which a Service selects the single pod with this ordinal. */
export function identityLabels(set: StatefulSet, ordinal: number): Record<string, string> {
  return { [POD_NAME]: `${set.metadata.name}-${ordinal}`, [POD_INDEX]: String(ordinal) };
}

/** True for a pod without its name as a label, such as an adopted one. */
export function lacksIdentity({ metadata }: Pod): boolean {
  return metadata.labels?.[POD_NAME] !== metadata.name;
}

/** The pod with this ordinal, from one of the set's templates; `revision` is its name. */
export function statefulPod(
  set: StatefulSet,
  ordinal: number,
  { template, revision }: { readonly template: PodTemplateSpec; readonly revision: string },
): Pod {
  const owner = ownerOf(set);
  const reference = controllerReference(owner, owner.apiVersion, owner.kind);
  const { metadata, spec, ...pod } = podFromTemplate(set, template, reference);
  const { generateName: _generated, ...rest } = metadata;
  const name = `${set.metadata.name}-${ordinal}`;
  const labels = { ...rest.labels, ...identityLabels(set, ordinal), [REVISION_LABEL]: revision };
  const claims = claimsOf(set, ordinal).map(({ volume, claim }) => ({
    name: volume,
    persistentVolumeClaim: { claimName: claim.metadata.name },
  }));
  const own = new Set(claims.map((volume) => volume.name));
  const others = (spec.volumes ?? []).filter((volume) => !own.has(volume.name));
  const { serviceName = '' } = set.spec;
  return {
    ...pod,
    metadata: { ...rest, name, labels },
    spec: {
      ...spec,
      hostname: name,
      ...(serviceName === '' ? {} : { subdomain: serviceName }),
      ...(claims.length + others.length === 0 ? {} : { volumes: [...claims, ...others] }),
    },
  };
}

/** The claims of the pod with this ordinal, each with its volume's name. */
export function claimsOf(
  set: StatefulSet,
  ordinal: number,
): readonly { readonly volume: string; readonly claim: PersistentVolumeClaim }[] {
  const { volumeClaimTemplates = [], selector, persistentVolumeClaimRetentionPolicy } = set.spec;
  const { namespace, name } = set.metadata;
  const owner = ownerOf(set);
  const owned = persistentVolumeClaimRetentionPolicy?.whenDeleted === 'Delete';
  const reference = controllerReference(owner, owner.apiVersion, owner.kind);
  return volumeClaimTemplates.map(({ metadata, spec }) => ({
    volume: metadata.name,
    claim: {
      metadata: {
        name: `${metadata.name}-${name}-${ordinal}`,
        namespace,
        labels: { ...metadata.labels, ...selector.matchLabels },
        ...(metadata.annotations === undefined ? {} : { annotations: metadata.annotations }),
        // Claims are only deleted with their set by persistentVolumeClaimRetentionPolicy.
        ...(owned ? { ownerReferences: [reference] } : {}),
      },
      spec: structuredClone(spec),
    },
  }));
}
