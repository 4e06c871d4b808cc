/**
 * Admission plugins that affect scheduling: priority of pods, taints of new nodes, default
 * tolerations.
 */

import { assignOptional } from '../../resources/common/declare-kind.ts';
import { inheritLease } from '../../resources/core/pod/fencing-lease.ts';
import type {
  Node,
  Pod,
  PodSpec,
  PriorityClass,
  Toleration,
} from '../../resources/generated/kinds.ts';
import { SYSTEM_PRIORITIES } from '../../resources/scheduling/priority-class.ts';
import { objectKey, resourcePrefix } from '../../store/keys.ts';
import type { ApiContext } from '../objects/context.ts';
import { type AdmissionPlugin, refuse, writing } from './types.ts';

const PREEMPT = 'PreemptLowerPriority';

const NOT_READY = { key: 'node.kubernetes.io/not-ready', effect: 'NoSchedule' } as const;

const TAINTS = ['node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable'] as const;

const writesPod = writing('', 'Pod', 'create', 'update');
const writesClass = writing('scheduling.k8s.io', 'PriorityClass', 'create', 'update');

/** Priority: resolves a pod's priorityClassName, and allows only one default class. */
export const podPriority: AdmissionPlugin = {
  name: 'Priority',
  handles: (target, operation) => writesPod(target, operation) || writesClass(target, operation),
  validate(request) {
    const { verbs, target, object, old } = request;
    if (target.kind.kind === 'Pod' || (object as PriorityClass).globalDefault !== true) return;
    // Concurrent writes and earlier releases can leave several defaults; they remain updatable.
    if ((old as PriorityClass | undefined)?.globalDefault === true) return;
    const name = globalDefault(verbs)?.metadata.name;
    if (name === undefined) return;
    refuse(
      request,
      `PriorityClass ${name} is already marked as default. Only one default can exist`,
    );
  },
  mutate(request) {
    const { verbs, target, object, old } = request;
    if (target.kind.kind !== 'Pod') return;
    const { spec } = object as Pod;
    if (old !== undefined) return keepPriority(spec, (old as Pod).spec);
    const name = spec.priorityClassName ?? '';
    const found = name === '' ? globalDefault(verbs) : priorityClass(verbs, name);
    if (name !== '' && found === undefined) {
      refuse(request, `no PriorityClass with name ${name} was found`);
    }
    const value = found?.value ?? 0;
    const policy = found?.preemptionPolicy ?? PREEMPT;
    const differs = (what: string, given: number | string, computed: number | string) =>
      `the ${what} (${given}) must not be provided in pod spec; priority admission controller computed ${computed} from the given PriorityClass name`;
    if (spec.priority !== undefined && spec.priority !== value) {
      refuse(request, differs('integer value of priority', spec.priority, value));
    }
    if (spec.preemptionPolicy !== undefined && spec.preemptionPolicy !== policy) {
      refuse(request, differs('string value of PreemptionPolicy', spec.preemptionPolicy, policy));
    }
    if (name === '' && found !== undefined) spec.priorityClassName = found.metadata.name;
    spec.priority = value;
    spec.preemptionPolicy = policy;
    if (found !== undefined) inheritLease(object as Pod, found);
  },
};

/** The manifest that a pod was created from lacks the fields that this plugin set. Mutates. */
function keepPriority(spec: PodSpec, old: PodSpec): void {
  assignOptional(spec, 'priority', spec.priority ?? old.priority);
  assignOptional(spec, 'preemptionPolicy', spec.preemptionPolicy ?? old.preemptionPolicy);
}

const GROUP = { group: 'scheduling.k8s.io', plural: 'priorityclasses' };

function priorityClass(verbs: ApiContext, name: string): PriorityClass | undefined {
  const stored = verbs.store.get(objectKey({ ...GROUP, name }))?.object as
    | PriorityClass
    | undefined;
  const system = SYSTEM_PRIORITIES[name];
  return stored ?? (system === undefined ? undefined : { metadata: { name }, value: system });
}

/** Of several classes with globalDefault, the lowest value wins, as upstream. */
function globalDefault(verbs: ApiContext): PriorityClass | undefined {
  const prefix = resourcePrefix(GROUP.group, GROUP.plural);
  if (verbs.store.count(prefix) === 0) return undefined;
  const listed = verbs.store.list(prefix);
  if (listed.kind !== 'listed') return undefined;
  return listed.items
    .map((item) => item.object as PriorityClass)
    .filter((one) => one.globalDefault === true)
    .sort((a, b) => (a.value ?? 0) - (b.value ?? 0))[0];
}

/**
 * TaintNodesByCondition: a new node gets the not-ready taint; the node lifecycle controller removes
 * it.
 */
export const taintNodesByCondition: AdmissionPlugin = {
  name: 'TaintNodesByCondition',
  handles: writing('', 'Node', 'create'),
  mutate({ object }) {
    const node = object as Node;
    const taints = node.spec?.taints ?? [];
    const { key, effect } = NOT_READY;
    if (taints.some((taint) => taint.key === key && taint.effect === effect)) return;
    node.spec = { ...node.spec, taints: [...taints, { ...NOT_READY }] };
  },
};

/**
 * DefaultTolerationSeconds: tolerations that keep a pod on a node during a short failure, unless
 * the pod sets its own.
 */
export const defaultTolerationSeconds: AdmissionPlugin = {
  name: 'DefaultTolerationSeconds',
  handles: writesPod,
  mutate({ object, verbs }) {
    // The target's kind determines the object's type.
    const { spec } = object as Pod;
    const tolerations = spec.tolerations ?? [];
    const missing = TAINTS.filter((taint) => !tolerations.some((one) => covers(one, taint)));
    if (missing.length === 0) return;
    const tolerationSeconds = verbs.settings.evictionTolerationSeconds;
    const added = missing.map((key) => ({
      key,
      operator: 'Exists',
      effect: 'NoExecute',
      tolerationSeconds,
    }));
    spec.tolerations = [...tolerations, ...added];
  },
};

function covers(toleration: Toleration, taint: string): boolean {
  const { key = '', effect = '' } = toleration;
  return (key === taint || key === '') && (effect === 'NoExecute' || effect === '');
}
