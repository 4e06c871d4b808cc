/**
 * seccomp and AppArmor profiles: from the container's securityContext, the pod's, or the deprecated
 * annotations.
 */

import { join } from 'node:path';
import { readTextFile } from '../../../../src/lib/decode-text.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Pod } from '../../../common/kinds.ts';
import { type AnyContainer, containersOf } from '../common/pod-spec.ts';
import type { RuntimeSecurity } from '../ports.ts';

export type SeccompOptions = Pick<RuntimeSecurity, 'seccomp' | 'seccompPath'>;

export type Profile =
  | { readonly kind: 'default' }
  | { readonly kind: 'unconfined' }
  /** A file under the seccomp root, or the name of a loaded AppArmor profile. */
  | { readonly kind: 'localhost'; readonly name: string };

type Field = 'seccompProfile' | 'appArmorProfile';

const APPARMOR = 'container.apparmor.security.beta.kubernetes.io/';
const SECCOMP = 'container.seccomp.security.alpha.kubernetes.io/';
const SECCOMP_POD = 'seccomp.security.alpha.kubernetes.io/pod';
const LOCALHOST = 'localhost/';

/** The seccomp profile of a container; undefined if none is asked for. Pure. */
export function seccompOf(pod: Pod, spec: AnyContainer): Profile | undefined {
  const { annotations = {} } = pod.metadata;
  const annotated = annotations[SECCOMP + spec.name] ?? annotations[SECCOMP_POD];
  return fieldOf(pod, spec, 'seccompProfile') ?? annotationProfile(annotated);
}

/** The AppArmor profile of a container; undefined if none is asked for. Pure. */
export function appArmorOf(pod: Pod, spec: AnyContainer): Profile | undefined {
  const annotated = pod.metadata.annotations?.[APPARMOR + spec.name];
  return fieldOf(pod, spec, 'appArmorProfile') ?? annotationProfile(annotated);
}

/** True if a container of the pod requires AppArmor. Pure. */
export function needsAppArmor(pod: Pod): boolean {
  return containersOf(pod).some(({ spec }) => {
    const profile = appArmorOf(pod, spec);
    return profile !== undefined && profile.kind !== 'unconfined';
  });
}

/**
 * The seccomp options for the runtime; none for RuntimeDefault. `directory` is the seccomp root. Rejects for an unreadable or invalid profile.
 */
export async function seccompOptions(
  profile: Profile | undefined,
  directory: string,
): Promise<SeccompOptions> {
  if (profile === undefined || profile.kind === 'default') return {};
  if (profile.kind === 'unconfined') return { seccomp: 'unconfined' };
  const path = join(directory, profile.name);
  try {
    if (!path.startsWith(`${directory}/`)) throw new Error('it lies outside the directory');
    return { seccomp: JSON.stringify(JSON.parse(await readTextFile(path))), seccompPath: path };
  } catch (error) {
    throw new Error(`cannot load seccomp profile "${path}": ${messageOf(error)}`);
  }
}

function fieldOf({ spec: pod }: Pod, spec: AnyContainer, field: Field): Profile | undefined {
  const requested = spec.securityContext?.[field] ?? pod.securityContext?.[field];
  if (requested === undefined) return undefined;
  const { type, localhostProfile = '' } = requested;
  if (type === 'Localhost') return { kind: 'localhost', name: localhostProfile };
  return { kind: type === 'Unconfined' ? 'unconfined' : 'default' };
}

/**
 * The profile of an annotation. `unconfined` is ignored: annotations are mutable, and Pod Security
 * admission checks the fields.
 */
function annotationProfile(value: string | undefined): Profile | undefined {
  if (!value || value === 'unconfined') return undefined;
  if (value.startsWith(LOCALHOST)) {
    return { kind: 'localhost', name: value.slice(LOCALHOST.length) };
  }
  return { kind: 'default' };
}
