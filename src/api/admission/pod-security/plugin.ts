/**
 * PodSecurity: a namespace's labels, or the cluster's defaults, select the Pod Security Standards for
 * its pods. Violating pods are refused; creating a workload or changing the labels returns warnings.
 */

import type { Namespace, Pod } from '../../../resources/generated/kinds.ts';
import type { KubeObject, ResourceKind } from '../../../resources/types.ts';
import { objectKey } from '../../../store/keys.ts';
import type { ApiContext } from '../../objects/context.ts';
import { forbidden, invalid, subjectOf } from '../../status.ts';
import { rulesOf, templateIn, templatePath } from '../look-up.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';
import type { PodLike } from './check.ts';
import { containersOf } from './check.ts';
import {
  compareLevels,
  evaluatePod,
  findingsText,
  type Policy,
  policyOf,
  type Standard,
  standardText,
} from './policy.ts';

/** Prefix of the audit annotations. */
const NOTES = 'pod-security.kubernetes.io/';
/** Maximum of existing pods that are checked when a namespace's enforced level becomes stricter. */
const PODS_CHECKED_MAX = 3_000;

export const podSecurity: AdmissionPlugin = {
  name: 'PodSecurity',
  handles: ({ kind }, operation) =>
    operation !== 'delete' &&
    (isCore(kind, 'Pod') || isCore(kind, 'Namespace') || templatePath(kind) !== undefined),
  validate(request) {
    const { kind } = request.target;
    if (isCore(kind, 'Namespace')) validateNamespace(request);
    else if (isCore(kind, 'Pod')) validatePod(request);
    else validateWorkload(request);
  },
  validateSubresource(request) {
    if (request.target.subresource === 'ephemeralcontainers') validatePod(request);
  },
};

function isCore({ group, kind }: ResourceKind, name: string): boolean {
  return kind === name && group === '';
}

function validatePod(request: AdmissionRequest): void {
  const { target, object } = request;
  const pod = object as Pod;
  const policy = effectivePolicy(request);
  if (policy === undefined || isExempt(request.verbs, pod)) return;
  // Of the checked fields, an update can only change images and add ephemeral containers.
  if (request.old !== undefined && imagesOf(request.old as Pod) === imagesOf(pod)) return;
  const findings = evaluatePod(policy.enforce, pod);
  request.context.annotate?.(`${NOTES}enforce-policy`, standardText(policy.enforce));
  if (findings.length > 0) {
    const why = `violates PodSecurity "${standardText(policy.enforce)}": ${findingsText(findings)}`;
    throw forbidden(subjectOf(target), pod.metadata.name, why);
  }
  addViolations(request, policy, pod);
}

function validateWorkload(request: AdmissionRequest): void {
  const policy = effectivePolicy(request);
  if (policy === undefined) return;
  const template = templateIn(request.target.kind, request.object) as PodLike | undefined;
  if (template?.spec === undefined || isExempt(request.verbs, template)) return;
  addViolations(request, policy, template);
}

/** The policy of the request's namespace, unless it is privileged or the request is exempt. */
function effectivePolicy({ verbs, context, object }: AdmissionRequest): Policy | undefined {
  const name = object.metadata.namespace ?? '';
  const namespace = verbs.store.get(objectKey({ group: '', plural: 'namespaces', name }));
  const { policy } = policyOf(
    (namespace?.object as KubeObject | undefined)?.metadata.labels,
    verbs.settings.podSecurityDefaults,
  );
  const { enforce, audit, warn } = policy;
  if ([enforce, audit, warn].every(({ level }) => level === 'privileged')) return undefined;
  const { namespaces = [], usernames = [] } = verbs.settings.podSecurityExemptions;
  return namespaces.includes(name) || usernames.includes(context.user.name) ? undefined : policy;
}

function isExempt({ settings }: ApiContext, { spec }: PodLike): boolean {
  const { runtimeClasses = [] } = settings.podSecurityExemptions;
  return spec.runtimeClassName !== undefined && runtimeClasses.includes(spec.runtimeClassName);
}

function imagesOf(pod: Pod): string {
  return JSON.stringify(containersOf(pod).map(({ name, image }) => [name, image]));
}

/** Adds warnings and audit annotations, each by the standard of its mode. */
function addViolations({ context }: AdmissionRequest, { warn, audit }: Policy, pod: PodLike): void {
  const warning = violation(warn, pod);
  if (warning !== undefined) addWarning(context, warning);
  const note = context.annotate && violation(audit, pod);
  if (note !== undefined) context.annotate?.(`${NOTES}audit-violations`, note);
}

function violation(standard: Standard, pod: PodLike): string | undefined {
  if (standard.level === 'privileged') return undefined;
  const findings = evaluatePod(standard, pod);
  if (findings.length === 0) return undefined;
  return `would violate PodSecurity "${standardText(standard)}": ${findingsText(findings)}`;
}

/** A retried write must not repeat its warnings. */
function addWarning({ warnings }: AdmissionRequest['context'], text: string): void {
  if (!warnings.includes(text)) warnings.push(text);
}

function validateNamespace({ verbs, context, target, object, old }: AdmissionRequest): void {
  const { name, labels } = (object as Namespace).metadata;
  const { podSecurityDefaults: defaults, podSecurityExemptions: exemptions } = verbs.settings;
  const { policy, errors } = policyOf(labels, defaults);
  const before = policyOf(old?.metadata.labels, defaults);
  // Labels that were invalid before do not block other updates.
  if (errors.length > 0 && JSON.stringify(errors) !== JSON.stringify(before.errors)) {
    throw invalid(subjectOf(target), name, errors);
  }
  if (!isStricter(policy.enforce, before.policy.enforce)) return;
  if (exemptions.namespaces?.includes(name)) {
    const ignored = `the policy (enforce=${standardText(policy.enforce)}) will be ignored`;
    addWarning(context, `namespace "${name}" is exempt from Pod Security, and ${ignored}`);
    return;
  }
  if (old === undefined) return;
  for (const text of presentViolations(verbs, name, policy.enforce)) addWarning(context, text);
}

function isStricter(now: Standard, before: Standard): boolean {
  if (now.level === 'privileged') return false;
  return now.version !== before.version || compareLevels(now.level, before.level) > 0;
}

/** Existing pods that violate the new level, grouped by violations. */
function presentViolations(
  verbs: ApiContext,
  namespace: string,
  standard: Standard,
): readonly string[] {
  const present = rulesOf(verbs, 'pods', { metadata: { name: '', namespace } });
  const byFault = new Map<string, string[]>();
  for (const stored of present.slice(0, PODS_CHECKED_MAX)) {
    const pod = stored.glance() as Pod;
    if (isExempt(verbs, pod)) continue;
    const fault = evaluatePod(standard, pod)
      .map(({ reason }) => reason)
      .join(', ');
    if (fault !== '') byFault.set(fault, [...(byFault.get(fault) ?? []), pod.metadata.name]);
  }
  const texts = [...byFault].map(([fault, names]) => `${crowdText(names)}: ${fault}`).sort();
  const partial = `new PodSecurity enforce level only checked against the first ${PODS_CHECKED_MAX} of ${present.length} existing pods`;
  const title = `existing pods in namespace "${namespace}" violate the new PodSecurity enforce level "${standardText(standard)}"`;
  return [
    ...(present.length > PODS_CHECKED_MAX ? [partial] : []),
    ...(texts.length > 0 ? [title] : []),
    ...texts,
  ];
}

function crowdText([first = '', ...others]: readonly string[]): string {
  if (others.length === 0) return first;
  return `${first} (and ${others.length} other ${others.length === 1 ? 'pod' : 'pods'})`;
}
