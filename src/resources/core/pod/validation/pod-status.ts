/** Validation of pod status updates. */
import { isIPv6 } from 'node:net';
import { validateIp } from '../../../common/addresses-validation.ts';
import { repeats } from '../../../common/equality.ts';
import {
  addedRule,
  duplicate,
  forbidden,
  immutable,
  invalid,
} from '../../../common/field-errors.ts';
import { validateObjectMetaUpdate } from '../../../common/metadata-validation.ts';
import { dnsSubdomainProblems, labelKeyProblems } from '../../../common/names-validation.ts';
import { validateGrammar, validateOptionalName } from '../../../common/values-validation.ts';
import type { Pod, PodCondition, PodIP, PodStatus } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { validateContainerStatuses } from './container-statuses.ts';
import { validateContainerTransitions } from './container-transitions.ts';
import { validateAnnotationChanges, validatePodAnnotations } from './pod-annotations.ts';

/** Validates a status update: immutable metadata, `nodeName` and `qosClass` cannot change. */
export function validatePodStatusUpdate(pod: Pod, old: Pod): FieldError[] {
  const { status = {} } = pod;
  const errors = [
    ...validateObjectMetaUpdate(pod.metadata, old.metadata),
    ...validateAnnotationChanges(pod, old),
    ...validatePodAnnotations(pod, 'metadata.annotations'),
    ...conditionErrors(status.conditions ?? []),
  ];
  if (pod.spec.nodeName !== old.spec.nodeName) {
    errors.push(invalid('status.nodeName', pod.spec.nodeName ?? '', 'may not be changed directly'));
  }
  errors.push(
    ...validateOptionalName(
      status.nominatedNodeName,
      dnsSubdomainProblems,
      'status.nominatedNodeName',
    ),
    ...generationErrors(status, 'status'),
  );
  const before = old.status?.qosClass;
  if (before !== undefined && status.qosClass !== before) {
    errors.push(immutable('status.qosClass', status.qosClass));
  }
  const added = [
    ...nominationErrors(pod, old),
    ...validateContainerTransitions(pod, old),
    ...claimErrors(pod),
    ...validateContainerStatuses(pod),
  ];
  return [...errors, ...addedRule(added), ...addressErrors(status)];
}

/** A client that does not know `observedGeneration` must not erase it. Mutates `status`. */
export function keepObservedGenerations(status: PodStatus, old: PodStatus): void {
  type Observing = Pick<PodStatus, 'observedGeneration'>;
  const keep = (now: Observing, { observedGeneration }: Observing = {}): void => {
    if (!now.observedGeneration && observedGeneration) now.observedGeneration = observedGeneration;
  };
  keep(status, old);
  const before = new Map(old.conditions?.map((condition) => [condition.type, condition]));
  for (const condition of status.conditions ?? []) keep(condition, before.get(condition.type));
}

function nominationErrors({ status }: Pod, old: Pod): FieldError[] {
  const name = status?.nominatedNodeName;
  if (!old.spec.nodeName || !name || name === old.status?.nominatedNodeName) return [];
  const why = 'may not be set on pods that are already bound to a node';
  return [forbidden('status.nominatedNodeName', why)];
}

function claimErrors({ spec, status }: Pod): FieldError[] {
  const statuses = status?.resourceClaimStatuses ?? [];
  const names = new Set(spec.resourceClaims?.map(({ name }) => name));
  const isRepeated = repeats(statuses.map(({ name }) => name));
  return statuses.flatMap(({ name, resourceClaimName }, index) => {
    const at = `status.resourceClaimStatuses[${index}]`;
    const why = 'must match the name of an entry in `spec.resourceClaims`';
    return [
      ...(names.has(name) ? [] : [invalid(`${at}.name`, name, why)]),
      ...(isRepeated[index] ? [duplicate(`${at}.name`, name)] : []),
      ...validateGrammar(resourceClaimName, dnsSubdomainProblems, `${at}.resourceClaimName`),
    ];
  });
}

/** `podIP` is the first of `podIPs`: a status with one of them gets both. Mutates. */
export function alignAddresses(status: PodStatus): void {
  const first = status.podIPs?.[0]?.ip;
  if (!status.podIP) {
    if (first) status.podIP = first;
  } else if (status.podIP !== first) {
    status.podIPs = [{ ip: status.podIP }];
  }
}

function conditionErrors(conditions: readonly PodCondition[]): FieldError[] {
  return conditions.flatMap((condition, index) => {
    const at = `status.conditions[${index}]`;
    const { type = '' } = condition;
    return [
      ...validateGrammar(type, labelKeyProblems, `${at}.Type`),
      ...generationErrors(condition, at),
    ];
  });
}

function generationErrors(
  { observedGeneration = 0 }: Pick<PodStatus, 'observedGeneration'>,
  at: string,
): FieldError[] {
  if (observedGeneration >= 0) return [];
  const why = 'must be a non-negative integer';
  return [invalid(`${at}.observedGeneration`, observedGeneration, why)];
}

function addressErrors({ podIPs = [], hostIP = '', hostIPs = [] }: PodStatus): FieldError[] {
  const errors = listErrors(podIPs, 'status.podIPs');
  const [first] = hostIPs;
  if (first !== undefined && first.ip !== hostIP) {
    errors.push(invalid('status.hostIPs[0].ip', first.ip, 'must be equal to `hostIP`'));
  }
  return [...errors, ...listErrors(hostIPs, 'status.hostIPs')];
}

function listErrors(addresses: readonly PodIP[], field: string): FieldError[] {
  const errors = addresses.flatMap(({ ip = '' }, index) => validateIp(ip, `${field}[${index}]`));
  const families = new Set(addresses.map(({ ip = '' }) => isIPv6(ip)));
  if (families.size === addresses.length) return errors;
  const why = 'may specify no more than one IP for each IP family';
  return [...errors, invalid(field, addresses, why)];
}
