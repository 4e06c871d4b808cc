/** Chaos Mesh's pod selectors, as predicates. Pure. */

import { matchesLabels } from '../../../../../agents/cluster/common/selector-index.ts';
import type { Node, Pod } from '../../../../../agents/common/kinds.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import { podKind } from '../../../../resources/core/pod/pod.ts';
import type { PodSelectorSpec } from '../../kinds/selector.ts';

export type NodeLookup = (name: string) => Pick<Node, 'metadata' | 'status'> | undefined;

/** True if `pods` is in use: then it alone selects, as in Chaos Mesh. */
export const namesPods = ({ pods = {} }: PodSelectorSpec): boolean => Object.keys(pods).length > 0;

/** True if the pod, which is in one of the selector's namespaces, has its name or its metadata. */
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

/** True if the pod also has the selector's node, fields and phase. */
export function matchesState(selector: PodSelectorSpec, pod: Pod, nodeOf: NodeLookup): boolean {
  if (namesPods(selector)) return true;
  return (
    matchesNode(selector, pod.spec.nodeName ?? '', nodeOf) &&
    matchesPhase(selector.podPhaseSelectors ?? [], pod.status?.phase ?? 'Pending') &&
    (selector.fieldSelectors === undefined || matchesLabels(selector.fieldSelectors, fieldsOf(pod)))
  );
}

/** `nodes` and `nodeSelectors` add up. */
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
