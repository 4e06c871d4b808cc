/** Chaos Mesh's pod selectors, as predicates. Pure. */

import { matchesLabels } from '../../../../../agents/cluster/common/selector-index.ts';
import type { Node, Pod } from '../../../../../agents/common/kinds.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import { podKind } from '../../../../resources/core/pod/pod.ts';
import type { PodSelectorSpec } from '../../kinds/selector.ts';

export type NodeLookup = (name: string) => Pick<Node, 'metadata' | 'status'> | undefined;

/** True if the selector lists pods by name. As in Chaos Mesh, its other fields are then ignored. */
export const namesPods = ({ pods = {} }: PodSelectorSpec): boolean => Object.keys(pods).length > 0;

/**
 * True if the selector lists the pod by name, or else matches its labels and annotations. The pod
 * must be in one of the selector's namespaces.
 */
export function matchesMetadata(selector: PodSelectorSpec, { metadata }: Pod): boolean {
  const { namespace = '', name, labels, annotations } = metadata;
  if (namesPods(selector)) return selector.pods?.[namespace]?.includes(name) ?? false;
  const {
    labelSelectors = {},
    expressionSelectors: matchExpressions,
    annotationSelectors = {},
  } = selector;
  return (
    matchesLabels(labelSelectors, labels) &&
    (!matchExpressions || matchesLabelSelector({ matchExpressions }, labels)) &&
    matchesLabels(annotationSelectors, annotations)
  );
}

/** True if the pod matches the selector's nodes, fields and phases. */
export function matchesState(selector: PodSelectorSpec, pod: Pod, nodeOf: NodeLookup): boolean {
  if (namesPods(selector)) return true;
  return (
    matchesNode(selector, pod.spec.nodeName ?? '', nodeOf) &&
    matchesPhase(selector.podPhaseSelectors ?? [], pod.status?.phase ?? 'Pending') &&
    (selector.fieldSelectors === undefined || matchesLabels(selector.fieldSelectors, fieldsOf(pod)))
  );
}

/** A node matches if it is in `nodes` or if it matches `nodeSelectors`. */
function matchesNode(selector: PodSelectorSpec, name: string, nodeOf: NodeLookup): boolean {
  const { nodes = [], nodeSelectors = {} } = selector;
  if (nodes.includes(name)) return true;
  if (Object.keys(nodeSelectors).length === 0) return nodes.length === 0;
  return matchesLabels(nodeSelectors, nodeOf(name)?.metadata.labels);
}

/** `!Pending` excludes a phase. */
function matchesPhase(phases: readonly string[], phase: string): boolean {
  if (phases.includes(`!${phase}`)) return false;
  return phases.includes(phase) || phases.every((one) => one.startsWith('!'));
}

function fieldsOf(pod: Pod): Record<string, string> {
  const { name, namespace = '' } = pod.metadata;
  return {
    ...podKind.selectableFields?.(pod),
    'metadata.name': name,
    'metadata.namespace': namespace,
  };
}
