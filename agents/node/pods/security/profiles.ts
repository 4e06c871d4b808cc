/**
 * Profiles of the kernel's security modules that a container asks for: in its security context, its pod's, or in the
 * annotations that came before those fields. Localhost profiles for seccomp are files of the node.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../../src/lib/errors.ts';
import { type AnyContainer, containersOf } from '../common/pod-spec.ts';
import type { Pod } from '../kinds.ts';

export type Profile =
  | { readonly kind: 'default' }
  | { readonly kind: 'unconfined' }
  /** A file below the node's directory of profiles, or the name of a profile that the kernel has loaded. */
  | { readonly kind: 'localhost'; readonly name: string };

type Field = 'seccompProfile' | 'appArmorProfile';

const APPARMOR = 'container.apparmor.security.beta.kubernetes.io/';
const SECCOMP = 'container.seccomp.security.alpha.kubernetes.io/';
const SECCOMP_POD = 'seccomp.security.alpha.kubernetes.io/pod';
const LOCALHOST = 'localhost/';

/** The seccomp profile of a container; undefined if none is asked for. Pure. */
export function seccompOf(pod: Pod, spec: AnyContainer): Profile | undefined {
  const { annotations = {} } = pod.metadata;
  const noted = annotations[SECCOMP + spec.name] ?? annotations[SECCOMP_POD];
  return fieldOf(pod, spec, 'seccompProfile') ?? confining(noted);
}

/** The AppArmor profile of a container; undefined if none is asked for. Pure. */
export function appArmorOf(pod: Pod, spec: AnyContainer): Profile | undefined {
  const noted = pod.metadata.annotations?.[APPARMOR + spec.name];
  return fieldOf(pod, spec, 'appArmorProfile') ?? confining(noted);
}

/** True if AppArmor must be there for the pod to run as it asks. Pure. */
export function needsAppArmor(pod: Pod): boolean {
  return containersOf(pod).some(({ spec }) => {
    const profile = appArmorOf(pod, spec);
    return profile !== undefined && profile.kind !== 'unconfined';
  });
}

/**
 * What the runtime takes as seccomp profile: its text, `unconfined`, or undefined for the runtime's own. `directory` holds
 * the node's profiles. Rejects if the profile cannot be read or is no JSON.
 */
export async function seccompText(
  profile: Profile | undefined,
  directory: string,
): Promise<string | undefined> {
  if (profile === undefined || profile.kind === 'default') return undefined;
  if (profile.kind === 'unconfined') return 'unconfined';
  const path = join(directory, profile.name);
  try {
    if (!path.startsWith(`${directory}/`)) throw new Error('it lies outside the directory');
    return JSON.stringify(JSON.parse(await readFile(path, 'utf8')));
  } catch (error) {
    throw new Error(`cannot load seccomp profile "${path}": ${messageOf(error)}`);
  }
}

function fieldOf({ spec: pod }: Pod, spec: AnyContainer, field: Field): Profile | undefined {
  const asked = spec.securityContext?.[field] ?? pod.securityContext?.[field];
  if (asked === undefined) return undefined;
  const { type, localhostProfile = '' } = asked;
  if (type === 'Localhost') return { kind: 'localhost', name: localhostProfile };
  return { kind: type === 'Unconfined' ? 'unconfined' : 'default' };
}

/**
 * What an annotation asks for. It may confine a container and not set it free: annotations can be changed while the pod runs, and Pod
 * Security looks at the fields.
 */
function confining(value: string | undefined): Profile | undefined {
  if (!value || value === 'unconfined') return undefined;
  if (value.startsWith(LOCALHOST)) {
    return { kind: 'localhost', name: value.slice(LOCALHOST.length) };
  }
  return { kind: 'default' };
}
