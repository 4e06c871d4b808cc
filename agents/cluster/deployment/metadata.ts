/**
 * Metadata of Deployments and their ReplicaSets: annotations for revisions and sizes, and the
 * pod-template-hash. Pure.
 */

import { ROLLBACK_ANNOTATION } from '../../../src/resources/apps/legacy-workloads.ts';
import { REVISION, REVISION_HISTORY } from '../../../src/resources/apps/revision-annotations.ts';
import { compareInt64, parseInt64 } from '../../../src/resources/common/int64.ts';
import type { Deployment, PodTemplateSpec, ReplicaSet } from '../../common/kinds.ts';
import { canonicalJson, sameStatus } from '../../common/writes.ts';
import { nameHash } from '../common/revisions.ts';

const DESIRED = 'deployment.kubernetes.io/desired-replicas';
const MAX = 'deployment.kubernetes.io/max-replicas';

/** Annotations of a Deployment that its ReplicaSets do not inherit. */
const OWN: readonly string[] = [
  'kubectl.kubernetes.io/last-applied-configuration',
  REVISION,
  REVISION_HISTORY,
  DESIRED,
  MAX,
  ROLLBACK_ANNOTATION,
];

/** Maximum length of a ReplicaSet's revision history, in characters. */
const HISTORY_LENGTH_MAX = 2000;

type Annotations = Readonly<Record<string, string>>;

/** The label that distinguishes the pods of a Deployment's ReplicaSets. */
export const HASH_LABEL = 'pod-template-hash';

/** The revision of a Deployment or ReplicaSet; 0 when it has none. */
export function revisionOf(object: Deployment | ReplicaSet): bigint {
  return parseInt64(object.metadata.annotations?.[REVISION]) ?? 0n;
}

/** The revision after those of `replicaSets`. */
export function nextRevision(replicaSets: readonly ReplicaSet[]): bigint {
  const [newest = 0n] = [0n, ...replicaSets.map(revisionOf)].sort(compareInt64).reverse();
  return newest + 1n;
}

/** Annotation `desired-replicas`: the Deployment's size when it last scaled this ReplicaSet. */
export function desiredOf(replicaSet: ReplicaSet): number | undefined {
  return countOf(replicaSet, DESIRED);
}

/**
 * Annotation `max-replicas`: the Deployment's maximum with surge when it last scaled this
 * ReplicaSet.
 */
export function maxOf(replicaSet: ReplicaSet): number | undefined {
  return countOf(replicaSet, MAX);
}

/** `annotations` with the Deployment's sizes. */
export function withSizes(annotations: Annotations, desired: number, max: number): Annotations {
  return { ...annotations, [DESIRED]: String(desired), [MAX]: String(max) };
}

/**
 * Annotations of the current ReplicaSet: those of the Deployment, and the newest revision number.
 * If the revision increases (a rollback to this template), the former one is added to the history.
 */
export function currentAnnotations(
  deployment: Deployment,
  present: Annotations,
  revision: bigint,
): Annotations {
  const copied = Object.entries(deployment.metadata.annotations ?? {}).filter(
    ([key]) => !OWN.includes(key),
  );
  const annotations: Record<string, string> = { ...present, ...Object.fromEntries(copied) };
  const former = annotations[REVISION];
  if ((parseInt64(former) ?? 0n) >= revision) return annotations;
  annotations[REVISION] = String(revision);
  if (former === undefined) return annotations;
  const history = (annotations[REVISION_HISTORY] ?? '').split(',').filter((entry) => entry !== '');
  history.push(former);
  while (history.length > 1 && history.join(',').length > HISTORY_LENGTH_MAX) history.shift();
  annotations[REVISION_HISTORY] = history.join(',');
  return annotations;
}

/** The Deployment's annotations after a rollback: its own, and those that `target` inherited. */
export function restoredAnnotations(deployment: Deployment, target: ReplicaSet): Annotations {
  const entriesOf = ({ metadata }: Deployment | ReplicaSet) =>
    Object.entries(metadata.annotations ?? {});
  return Object.fromEntries([
    ...entriesOf(deployment).filter(([key]) => OWN.includes(key)),
    ...entriesOf(target).filter(([key]) => !OWN.includes(key)),
  ]);
}

function countOf(replicaSet: ReplicaSet, annotation: string): number | undefined {
  const text = replicaSet.metadata.annotations?.[annotation];
  const count = Number(text);
  return text === undefined || !Number.isInteger(count) ? undefined : count;
}

/**
 * The hash of `template`; `collisionCount` yields another one if the name was taken by a different
 * template.
 */
export function templateHash(
  template: PodTemplateSpec,
  collisionCount: number | undefined,
): string {
  return nameHash(canonicalJson(template), collisionCount);
}

/** True if two templates are equal except for the hash label. */
export function sameTemplate(a: PodTemplateSpec, b: PodTemplateSpec): boolean {
  return sameStatus(withoutHash(a), withoutHash(b));
}

function withoutHash(template: PodTemplateSpec): unknown {
  const { [HASH_LABEL]: _hash, ...labels } = template.metadata?.labels ?? {};
  const { creationTimestamp: _none, ...metadata } = template.metadata ?? {};
  return { ...template, metadata: { ...metadata, labels } };
}
