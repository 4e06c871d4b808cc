/** Validation of pods and pod templates. */
import { forbidden, invalid, required } from '../../../common/field-errors.ts';
import {
  validateAddedFinalizers,
  validateAnnotations,
  validateLabels,
  validateObjectMeta,
} from '../../../common/metadata-validation.ts';
import { dnsSubdomainProblems, labelKeyProblems } from '../../../common/names-validation.ts';
import {
  INT32_MAX,
  validateChoice,
  validateGrammar,
  validateOptionalName,
} from '../../../common/values-validation.ts';
import type { Pod, PodSpec, PodTemplateSpec } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { validatePodLease } from '../fencing-lease.ts';
import { validateStandInSwitch } from '../stand-in-switch.ts';
import { validateAffinity } from './affinity.ts';
import {
  type ContainerScope,
  validateContainers,
  validateEphemeralContainers,
  validateInitContainers,
} from './containers.ts';
import { validateVolumes } from './mounts.ts';
import {
  MIRROR_ANNOTATION,
  validatePodAnnotations,
  validateProfilesAgree,
} from './pod-annotations.ts';
import { validatePodNetwork, validateResolverOptions } from './pod-network.ts';
import { validatePodResources, validateResourceClaims } from './pod-resources.ts';
import { validatePodSecurity } from './pod-security.ts';
import {
  validateSchedulingGates,
  validateSpreadConstraints,
  validateTolerations,
} from './scheduling.ts';
import { validateHostProcesses, validateSystem } from './windows.ts';

const OBJECT_NAME_MAX = 253;
const RESTART_POLICIES: readonly string[] = ['Always', 'OnFailure', 'Never'];
const PREEMPTION_POLICIES: readonly string[] = ['PreemptLowerPriority', 'Never'];

/** Validates a pod's metadata and spec, at creation and update. */
export function validatePod(pod: Pod): FieldError[] {
  const errors = validateObjectMeta(pod.metadata, {
    nameRule: 'dns-subdomain',
    namespaced: true,
  });
  errors.push(...mirrorErrors(pod), ...validatePodAnnotations(pod, 'metadata.annotations'));
  errors.push(...validatePodSpec(pod.spec, 'spec', { isPod: true }));
  errors.push(...claimErrors(pod));
  if ((pod.spec.serviceAccountName ?? '') === '') errors.push(...tokenErrors(pod.spec));
  return errors;
}

/**
 * The claim of an ephemeral volume is named `<pod>-<volume>`. Refuses a volume for which that name
 * would be too long.
 */
function claimErrors({ metadata, spec }: Pod): FieldError[] {
  return (spec.volumes ?? []).flatMap(({ name, ephemeral }, index) => {
    const claim = `${metadata.name}-${name}`;
    if (ephemeral === undefined || claim.length <= OBJECT_NAME_MAX) return [];
    const why = `PVC name "${claim}": must be no more than ${OBJECT_NAME_MAX} characters`;
    return [invalid(`spec.volumes[${index}].name`, name, why)];
  });
}

/** A mirror pod must have `spec.nodeName`. */
function mirrorErrors({ metadata, spec }: Pod): FieldError[] {
  const value = metadata.annotations?.[MIRROR_ANNOTATION];
  if (value === undefined || (spec.nodeName ?? '') !== '') return [];
  const why = 'must set spec.nodeName if mirror pod annotation is set';
  return [invalid(`metadata.annotations[${MIRROR_ANNOTATION}]`, value, why)];
}

/** Validates a pod at creation only. */
export function validatePodCreate(pod: Pod): FieldError[] {
  const errors = [...validatePod(pod), ...validateAddedFinalizers(pod.metadata)];
  if ((pod.spec.ephemeralContainers ?? []).length > 0) {
    errors.push(forbidden('spec.ephemeralContainers', 'cannot be set on create'));
  }
  if (pod.spec.nodeName && (pod.spec.schedulingGates ?? []).length > 0) {
    const why = 'cannot be set until all schedulingGates have been cleared';
    errors.push(forbidden('spec.nodeName', why));
  }
  errors.push(...validateProfilesAgree(pod, 'spec'));
  errors.push(...validatePodLease(pod, 'metadata.annotations'));
  errors.push(...validateStandInSwitch(pod, 'metadata.annotations'));
  errors.push(...validateResolverOptions(pod.spec, 'spec.dnsConfig.options'));
  return errors;
}

/** Validates a workload's pod template. */
export function validatePodTemplate(template: PodTemplateSpec, field: string): FieldError[] {
  const errors = [
    ...validateLabels(template.metadata?.labels, `${field}.labels`),
    ...validateAnnotations(template.metadata?.annotations, `${field}.annotations`),
    ...validatePodLease(template, `${field}.annotations`),
    ...validateStandInSwitch(template, `${field}.annotations`),
    ...validatePodAnnotations(template, `${field}.annotations`),
    ...validatePodSpec(template.spec, `${field}.spec`, { isPod: false }),
    ...validateProfilesAgree(template, `${field}.spec`),
  ];
  if ((template.spec.ephemeralContainers ?? []).length > 0) {
    const why = 'ephemeral containers not allowed in pod template';
    errors.push(forbidden(`${field}.spec.ephemeralContainers`, why));
  }
  return errors;
}

/** Validates a pod spec, which must have its defaults. */
function validatePodSpec(
  spec: PodSpec,
  field: string,
  { isPod }: { readonly isPod: boolean },
): FieldError[] {
  const volumeErrors = validateVolumes(spec.volumes ?? [], `${field}.volumes`);
  // Invalid volumes count as missing, so that mounts of them are reported as well.
  const list = `${field}.volumes[`;
  const unfit = new Set(
    volumeErrors.map((error) => Number.parseInt(error.field.slice(list.length), 10)),
  );
  const fit = (spec.volumes ?? []).filter((_, index) => !unfit.has(index));
  const volumes = new Map(fit.map((volume) => [volume.name, volume]));
  const scope: ContainerScope = { spec, volumes, isPod };
  return [
    ...(spec.terminationGracePeriodSeconds === undefined
      ? [required(`${field}.terminationGracePeriodSeconds`)]
      : []),
    ...volumeErrors,
    ...validateResourceClaims(spec.resourceClaims ?? [], `${field}.resourceClaims`),
    ...validatePodResources(spec, field),
    ...validateContainers(scope, `${field}.containers`),
    ...validateInitContainers(scope, `${field}.initContainers`),
    ...validateEphemeralContainers(scope, `${field}.ephemeralContainers`),
    ...validatePodNetwork(spec, field, { isPod }),
    ...validateChoice(spec.restartPolicy, RESTART_POLICIES, `${field}.restartPolicy`),
    ...validateLabels(spec.nodeSelector, `${field}.nodeSelector`),
    ...validatePodSecurity(spec, field),
    ...validateHostProcesses(spec, field),
    ...validateSystem(spec, field),
    ...validateAffinity(spec.affinity, `${field}.affinity`),
    ...(spec.readinessGates ?? []).flatMap(({ conditionType = '' }, index) =>
      validateGrammar(
        conditionType,
        labelKeyProblems,
        `${field}.readinessGates[${index}].conditionType`,
      ),
    ),
    ...validateSpreadConstraints(
      spec.topologySpreadConstraints ?? [],
      `${field}.topologySpreadConstraints`,
    ),
    ...validateSchedulingGates(spec.schedulingGates ?? [], `${field}.schedulingGates`),
    ...nameErrors(spec, field),
    ...deadlineErrors(spec, field),
    ...validateTolerations(spec.tolerations ?? [], `${field}.tolerations`),
    ...(spec.preemptionPolicy === undefined
      ? []
      : validateChoice(spec.preemptionPolicy, PREEMPTION_POLICIES, `${field}.preemptionPolicy`)),
  ];
}

function tokenErrors(spec: PodSpec): FieldError[] {
  return (spec.volumes ?? []).flatMap((volume, index) =>
    (volume.projected?.sources ?? []).flatMap((source, position) =>
      source.serviceAccountToken === undefined
        ? []
        : [
            forbidden(
              `spec.volumes[${index}].projected.sources[${position}].serviceAccountToken`,
              'must not be specified when serviceAccountName is not set',
            ),
          ],
    ),
  );
}

function nameErrors(spec: PodSpec, field: string): FieldError[] {
  const { runtimeClassName } = spec;
  const subdomain = (name: 'serviceAccountName' | 'nodeName' | 'priorityClassName') =>
    validateOptionalName(spec[name], dnsSubdomainProblems, `${field}.${name}`);
  return [
    ...subdomain('serviceAccountName'),
    ...subdomain('nodeName'),
    ...subdomain('priorityClassName'),
    // Unlike the names above, `runtimeClassName` is invalid if it is an empty string.
    ...validateGrammar(runtimeClassName, dnsSubdomainProblems, `${field}.runtimeClassName`),
  ];
}

function deadlineErrors(spec: PodSpec, field: string): FieldError[] {
  const deadline = spec.activeDeadlineSeconds;
  if (deadline === undefined || (deadline >= 1 && deadline <= INT32_MAX)) return [];
  const why = `must be between 1 and ${INT32_MAX}, inclusive`;
  return [invalid(`${field}.activeDeadlineSeconds`, deadline, why)];
}
