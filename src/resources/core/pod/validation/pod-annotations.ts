/** Validation of the annotations that have a meaning on pods and their templates. */

import { addedRule, forbidden, invalid } from '../../../common/field-errors.ts';
import { INT32_MAX, validateLocalPath } from '../../../common/values-validation.ts';
import type { Pod, PodSpec, PodTemplateSpec, SeccompProfile } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

/** Marks a mirror pod: the API's copy of a static pod. */
export const MIRROR_ANNOTATION = 'kubernetes.io/config.mirror';
/** Followed by the name of a container. */
export const APPARMOR_PREFIX = 'container.apparmor.security.beta.kubernetes.io/';
/** Followed by the name of a container. */
export const SECCOMP_PREFIX = 'container.seccomp.security.alpha.kubernetes.io/';
/** The seccomp profile of the whole pod. */
export const SECCOMP_POD = 'seccomp.security.alpha.kubernetes.io/pod';
const DELETION_COST = 'controller.kubernetes.io/pod-deletion-cost';
const LOCALHOST = 'localhost/';
/** The type of profile that each value stands for, besides `localhost/<name>`. */
const APPARMOR_TYPES: ReadonlyMap<string, string> = new Map([
  ['unconfined', 'Unconfined'],
  ['runtime/default', 'RuntimeDefault'],
]);
const TYPES = {
  apparmor: APPARMOR_TYPES,
  seccomp: new Map([...APPARMOR_TYPES, ['docker/default', 'RuntimeDefault']]),
};

/** Validates the values of the annotations at `field`. */
export function validatePodAnnotations(
  { metadata, spec }: PodTemplateSpec,
  field: string,
): FieldError[] {
  const errors = Object.entries(metadata?.annotations ?? {}).flatMap(([key, value]) => {
    if (key === DELETION_COST) return costErrors(value, `${field}[${key}]`);
    if (key === SECCOMP_POD || key.startsWith(SECCOMP_PREFIX)) {
      return seccompErrors(value, `${field}.${key}`);
    }
    return [];
  });
  return addedRule([...errors, ...appArmorErrors({ metadata, spec }, field)]);
}

/** Refuses a change of the annotations that are fixed when a pod is created. */
export function validateAnnotationChanges(pod: Pod, old: Pod): FieldError[] {
  const [now = {}, before = {}] = [pod.metadata.annotations, old.metadata.annotations];
  return Object.keys({ ...before, ...now }).flatMap((key) => {
    const isMirror = key === MIRROR_ANNOTATION;
    if (now[key] === before[key] || !(isMirror || key.startsWith(APPARMOR_PREFIX))) return [];
    const change = before[key] === undefined ? 'add' : 'remove or update';
    const what = isMirror ? 'mirror pod annotation' : 'AppArmor annotations';
    return [forbidden(`metadata.annotations[${key}]`, `may not ${change} ${what}`)];
  });
}

/** Refuses a seccomp or AppArmor profile that an annotation contradicts. `field`: of the spec. */
export function validateProfilesAgree(
  { metadata, spec }: PodTemplateSpec,
  field: string,
): FieldError[] {
  const annotations = metadata?.annotations;
  if (annotations === undefined) return [];
  const ofPod = spec.securityContext;
  const containers = containersOf(spec, field);
  const seccomp = [
    { key: SECCOMP_POD, profile: ofPod?.seccompProfile, at: field },
    ...containers.map(({ name, context, at }) => ({
      key: SECCOMP_PREFIX + name,
      profile: context?.seccompProfile,
      at,
    })),
  ].flatMap(({ key, profile, at }) =>
    disagreement('seccomp', annotations[key], profile, `${at}.securityContext.seccompProfile`),
  );
  const appArmor = (spec.os?.name === 'windows' ? [] : containers).flatMap(
    ({ name, context, at }) =>
      disagreement(
        'apparmor',
        annotations[APPARMOR_PREFIX + name],
        context?.appArmorProfile ?? ofPod?.appArmorProfile,
        `${at}.securityContext.appArmorProfile`,
      ),
  );
  return addedRule([...seccomp, ...appArmor]);
}

function disagreement(
  module: keyof typeof TYPES,
  value: string | undefined,
  profile: SeccompProfile | undefined,
  field: string,
): FieldError[] {
  if (value === undefined || profile === undefined) return [];
  const type = value.startsWith(LOCALHOST) ? 'Localhost' : TYPES[module].get(value);
  const why = 'in annotation and field must match';
  if (type !== profile.type) return [forbidden(`${field}.type`, `${module} type ${why}`)];
  if (type !== 'Localhost' || value === `${LOCALHOST}${profile.localhostProfile}`) return [];
  return [forbidden(`${field}.localhostProfile`, `${module} profile ${why}`)];
}

function costErrors(value: string, field: string): FieldError[] {
  const cost = /^(0|-\d+|[1-9]\d*)$/.test(value) ? Number(value) : Number.NaN;
  const fits = cost >= -INT32_MAX - 1 && cost <= INT32_MAX;
  return fits ? [] : [invalid(field, value, 'must be a 32bit integer')];
}

function seccompErrors(value: string, field: string): FieldError[] {
  if (value.startsWith(LOCALHOST)) return validateLocalPath(value.slice(LOCALHOST.length), field);
  return TYPES.seccomp.has(value) ? [] : [invalid(field, value, 'must be a valid seccomp profile')];
}

function appArmorErrors({ metadata, spec }: PodTemplateSpec, field: string): FieldError[] {
  const profiles = Object.entries(metadata?.annotations ?? {}).filter(([key]) =>
    key.startsWith(APPARMOR_PREFIX),
  );
  if (profiles.length === 0) return [];
  const names = new Set(containersOf(spec, '').map(({ name }) => name));
  return profiles.flatMap(([key, value]) => {
    const at = `${field}[${key}]`;
    const name = key.slice(APPARMOR_PREFIX.length);
    const errors = names.has(name) ? [] : [invalid(at, name, 'container not found')];
    if (value === '' || APPARMOR_TYPES.has(value) || value.startsWith(LOCALHOST)) return errors;
    const why = `invalid AppArmor profile name: ${JSON.stringify(value)}`;
    return [...errors, invalid(at, value, why)];
  });
}

function containersOf(spec: PodSpec, field: string) {
  return (['initContainers', 'containers', 'ephemeralContainers'] as const).flatMap((list) =>
    (spec[list] ?? []).map(({ name, securityContext }, index) => ({
      name,
      context: securityContext,
      at: `${field}.${list}[${index}]`,
    })),
  );
}
