/** The conditions of a terminating namespace about its remaining objects. Pure. */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { NamespaceCondition } from '../../common/kinds.ts';

/** The finalizer in spec.finalizers that this controller removes when the namespace is empty. */
export const FINALIZER = 'kubernetes';

/** Namespaces that always exist. */
export const SYSTEM_NAMESPACES = ['default', 'kube-system', 'kube-public', 'kube-node-lease'];

/** The remaining objects of one kind. */
export type Remaining = { readonly plural: string; readonly objects: readonly KubeObject[] };

export type EmptyingReport = {
  readonly remaining: readonly Remaining[];
  /** Errors of failed deletions. */
  readonly failures: readonly string[];
  /** Aggregated APIs whose objects could not be listed, with the reasons. Default none. */
  readonly unknown?: readonly string[];
};

/** The conditions that explain why the namespace still exists. */
export function decideConditions(
  present: readonly NamespaceCondition[],
  report: EmptyingReport,
  nowMs: number,
): NamespaceCondition[] {
  const left = report.remaining.filter(({ objects }) => objects.length > 0);
  const finalizers = countFinalizers(left);
  const { unknown = [] } = report;
  const news = [
    unknown.length > 0
      ? buildCondition('NamespaceDeletionDiscoveryFailure', true, {
          reason: 'DiscoveryFailed',
          message: `Discovery failed for some groups, ${unknown.length} failing: ${unknown.join(', ')}`,
        })
      : buildCondition('NamespaceDeletionDiscoveryFailure', false, {
          reason: 'ResourcesDiscovered',
          message: 'All resources successfully discovered',
        }),
    buildCondition('NamespaceDeletionGroupVersionParsingFailure', false, {
      reason: 'ParsedGroupVersions',
      message: 'All legacy kube types successfully parsed',
    }),
    report.failures.length === 0
      ? buildCondition('NamespaceDeletionContentFailure', false, {
          reason: 'ContentDeleted',
          message: 'All content successfully deleted, may be waiting on finalization',
        })
      : buildCondition('NamespaceDeletionContentFailure', true, {
          reason: 'ContentDeletionFailed',
          message: `Failed to delete all resource types, ${report.failures.length} remaining: ${report.failures.join(', ')}`,
        }),
    left.length === 0
      ? buildCondition('NamespaceContentRemaining', false, {
          reason: 'ContentRemoved',
          message: 'All content successfully removed',
        })
      : buildCondition('NamespaceContentRemaining', true, {
          reason: 'SomeResourcesRemain',
          message: `Some resources are remaining: ${describe(left)}`,
        }),
    finalizers.size === 0
      ? buildCondition('NamespaceFinalizersRemaining', false, {
          reason: 'ContentHasNoFinalizers',
          message: 'All content-preserving finalizers finished',
        })
      : buildCondition('NamespaceFinalizersRemaining', true, {
          reason: 'SomeFinalizersRemain',
          message: `Some content in the namespace has finalizers remaining: ${[...finalizers]
            .map(([name, count]) => `${name} in ${count} resource instances`)
            .join(', ')}`,
        }),
  ];
  return news.map((condition) => withTime(present, condition, nowMs));
}

/** True when nothing is left. */
export function isEmpty({ remaining, unknown = [] }: EmptyingReport): boolean {
  return unknown.length === 0 && remaining.every(({ objects }) => objects.length === 0);
}

function buildCondition(
  type: string,
  holds: boolean,
  said: { readonly reason: string; readonly message: string },
): NamespaceCondition {
  return { type, status: holds ? 'True' : 'False', ...said };
}

function withTime(
  present: readonly NamespaceCondition[],
  condition: NamespaceCondition,
  nowMs: number,
): NamespaceCondition {
  const known = present.find(({ type }) => type === condition.type);
  const same = known?.status === condition.status && known.reason === condition.reason;
  const lastTransitionTime = same ? known.lastTransitionTime : undefined;
  return { ...condition, lastTransitionTime: lastTransitionTime ?? isoSeconds(nowMs) };
}

function describe(left: readonly Remaining[]): string {
  return left
    .map(({ plural, objects }) => `${plural} has ${objects.length} resource instances`)
    .sort()
    .join(', ');
}

function countFinalizers(left: readonly Remaining[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { objects } of left) {
    for (const finalizer of objects.flatMap(({ metadata }) => metadata.finalizers ?? [])) {
      counts.set(finalizer, (counts.get(finalizer) ?? 0) + 1);
    }
  }
  return counts;
}
