/** The history of a workload and the patches that restore it, as in `kubectl rollout undo`. */

import type { KubeObject } from '../../api/types.ts';
import { type Fields, LAST_APPLIED, valueAt, without } from '../common/values.ts';

type Revision = {
  readonly number: number;
  readonly source: KubeObject;
  readonly cause: string | undefined;
  readonly template: Fields;
  readonly patch: { readonly body: unknown; readonly contentType: string };
};

const REVISION = 'deployment.kubernetes.io/revision';
/**
 * Annotations that describe the Deployment or ReplicaSet itself, so a rollback does not copy them.
 */
const OWN_ANNOTATIONS = [
  REVISION,
  'deployment.kubernetes.io/revision-history',
  'deployment.kubernetes.io/desired-replicas',
  'deployment.kubernetes.io/max-replicas',
  'deprecated.deployment.rollback.to',
  LAST_APPLIED,
];

/** The revisions among ReplicaSets or ControllerRevisions that `workload` controls, newest first. */
export function revisionsOf(workload: KubeObject, candidates: readonly KubeObject[]): Revision[] {
  return candidates
    .filter(({ metadata }) =>
      metadata.ownerReferences?.some((one) => one.controller && one.uid === workload.metadata.uid),
    )
    .map((source) => ({
      source,
      cause: source.metadata.annotations?.['kubernetes.io/change-cause'],
      ...(source.kind === 'ReplicaSet' ? ofReplicaSet(source, workload) : ofRevision(source)),
    }))
    .sort((a, b) => b.number - a.number);
}

function ofReplicaSet(set: KubeObject, deployment: KubeObject) {
  const stored = valueAt<{ metadata: KubeObject['metadata'] }>(set, 'spec.template');
  const labels = without(stored?.metadata.labels, 'pod-template-hash');
  const template = { ...stored, metadata: { ...stored?.metadata, labels } };
  const kept = Object.entries(deployment.metadata.annotations ?? {}).filter(([name]) =>
    OWN_ANNOTATIONS.includes(name),
  );
  const restored = without(set.metadata.annotations, ...OWN_ANNOTATIONS);
  const body = [
    { op: 'test', path: '/metadata/uid', value: deployment.metadata.uid },
    { op: 'replace', path: '/spec/template', value: template },
    {
      op: 'add',
      path: '/metadata/annotations',
      value: { ...Object.fromEntries(kept), ...restored },
    },
  ];
  const number = Number(set.metadata.annotations?.[REVISION] ?? 0);
  return { number, template, patch: { body, contentType: 'application/json-patch+json' } };
}

function ofRevision(revision: KubeObject) {
  return {
    number: Number(valueAt(revision, 'revision')),
    template: without(valueAt<Fields>(revision, 'data.spec.template'), '$patch'),
    patch: {
      body: valueAt(revision, 'data'),
      contentType: 'application/strategic-merge-patch+json',
    },
  };
}
