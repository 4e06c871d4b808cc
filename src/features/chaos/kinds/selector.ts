/** How an experiment chooses its pods: a selector, and a mode that takes some of the matches. */

import { invalid, notSupported, required } from '../../../resources/common/field-errors.ts';
import { validateLabels } from '../../../resources/common/metadata-validation.ts';
import { validateLabelSelector } from '../../../resources/common/selectors-validation.ts';
import { validateDnsLabel } from '../../../resources/common/values-validation.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import type { FieldError } from '../../../resources/types.ts';
import type { PodFaultKind } from './kinds.ts';
import type { PodSelector } from './schemas/pod-faults.ts';

export type PodSelectorSpec = PodSelector['selector'];

/** `value` is the number or percentage that the mode takes. */
export type Mode = Pick<PodSelector, 'mode' | 'value'>;

const PHASES = ['Pending', 'Running', 'Succeeded', 'Failed', 'Unknown'];
const POD_FIELDS = [
  ...['metadata.name', 'metadata.namespace', 'spec.hostNetwork', 'spec.nodeName'],
  ...['spec.restartPolicy', 'spec.schedulerName', 'spec.serviceAccountName'],
  ...['status.nominatedNodeName', 'status.phase', 'status.podIP'],
];

/**
 * For each kind, the pod field that shares a Linux namespace with the node. If a pod sets that
 * field, the kind's fault would hit the node itself.
 */
const SHARED_WITH_NODE: Readonly<Record<PodFaultKind, 'hostNetwork' | 'hostPID' | undefined>> = {
  PodChaos: undefined,
  NetworkChaos: 'hostNetwork',
  DNSChaos: 'hostNetwork',
  HTTPChaos: 'hostNetwork',
  StressChaos: 'hostPID',
  IOChaos: 'hostPID',
  TimeChaos: 'hostPID',
};

/** The namespaces whose pods the selector can match. */
export function namespacesOf({ pods = {}, namespaces = [] }: PodSelectorSpec): readonly string[] {
  const named = Object.keys(pods);
  return named.length > 0 ? named : namespaces;
}

/**
 * Why a fault of this kind must not hit the pod, regardless of the author's rights. Undefined if
 * the fault is allowed.
 */
export function hostRefusal(kind: PodFaultKind, { spec }: Pick<Pod, 'spec'>): string | undefined {
  const field = SHARED_WITH_NODE[kind];
  if (field === undefined || spec[field] !== true) return undefined;
  return `the pod has ${field}, so a ${kind} would hit its node: use a NodeChaos for that`;
}

/** Validates `selector`, `mode` and `value` below `field`. */
export function validatePodSelector(spec: PodSelector, field: string): FieldError[] {
  return [
    ...validateSelectorSpec(spec.selector, `${field}.selector`),
    ...validateMode(spec, field),
  ];
}

/** Validates the `value` that the mode needs. `field` is the path of the object that holds both. */
export function validateMode({ mode, value }: Mode, field: string): FieldError[] {
  if (mode === 'one' || mode === 'all') return [];
  const max = mode === 'fixed' ? Number.MAX_SAFE_INTEGER : 100;
  const what = mode === 'fixed' ? 'a number from 1, such as "2"' : 'a percentage from "1" to "100"';
  const detail = `mode ${mode} needs ${what}`;
  if (value === undefined) return [required(`${field}.value`, detail)];
  const isFit = /^\d+$/.test(value) && Number(value) >= 1 && Number(value) <= max;
  return isFit ? [] : [invalid(`${field}.value`, value, detail)];
}

function validateSelectorSpec(selector: PodSelectorSpec, field: string): FieldError[] {
  const { namespaces = [], pods = {}, podPhaseSelectors = [], expressionSelectors = [] } = selector;
  const expressions = validateLabelSelector({ matchExpressions: expressionSelectors }, field);
  return [
    ...namespaces.flatMap((name, at) => validateDnsLabel(name, `${field}.namespaces[${at}]`)),
    ...Object.keys(pods).flatMap((name) => validateDnsLabel(name, `${field}.pods`)),
    ...Object.keys(selector.fieldSelectors ?? {})
      .filter((name) => !POD_FIELDS.includes(name))
      .map((name) => notSupported(`${field}.fieldSelectors`, name, POD_FIELDS)),
    ...validateLabels(selector.labelSelectors, `${field}.labelSelectors`),
    ...validateLabels(selector.nodeSelectors, `${field}.nodeSelectors`),
    ...expressions.map((error) => ({
      ...error,
      field: error.field.replace('.matchExpressions', '.expressionSelectors'),
    })),
    // Chaos Mesh negates a phase with `!`.
    ...podPhaseSelectors.flatMap((phase, at) =>
      PHASES.includes(phase.replace(/^!/, ''))
        ? []
        : [notSupported(`${field}.podPhaseSelectors[${at}]`, phase, PHASES)],
    ),
  ];
}
