/** The warnings of a container for which the runtime cannot do all that it asks. Pure. */

import { podAmounts } from '../../../../src/resources/common/amounts.ts';
import { quantityOf } from '../../../../src/resources/common/quantity.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { EventText } from '../common/events.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import type { RuntimeInfo, RuntimeSecurity } from '../ports.ts';
import { plainCapability } from '../security/security-context.ts';
import { asksRecursion } from '../volumes/mounts.ts';

/** Docker before 23 never asks for these capabilities, and refuses their names. */
const UNKNOWN_BEFORE_23 = ['PERFMON', 'BPF', 'CHECKPOINT_RESTORE'];

/** True if the container gets its added capabilities only from its program's file. */
export function needsFileCapabilities(security: RuntimeSecurity, imageUser: string): boolean {
  const { user = imageUser, capAdd = [], noNewPrivileges = false } = security;
  return noNewPrivileges && capAdd.length > 0 && !/^(0*|root)(:|$)/.test(user);
}

/** For a container of which `needsFileCapabilities` holds. */
export function capabilityGaps(
  { capAdd = [] }: RuntimeSecurity,
  { version }: Pick<RuntimeInfo, 'version'>,
): EventText[] {
  const release = releaseOf(version);
  if (!release || !isBefore(release, release.startsWith('24.') ? '24.0.6' : '23.0.7')) return [];
  const message = `Docker ${release} drops the added capabilities (${capAdd.join(', ')}) of a non-root container with allowPrivilegeEscalation: false, even if its program's file has them: use Docker 24.0.6 or newer, or allow privilege escalation`;
  return [warning('CapabilitiesDropped', message)];
}

/**
 * Fits a container to a Docker that lacks the capabilities `lacked`. In containerd and since
 * Docker 23, `privileged` and ALL mean the capabilities that the runtime has. An older Docker asks
 * for all that it knows, and the container cannot start.
 */
export function withoutWithheld(
  security: RuntimeSecurity,
  lacked: readonly string[],
  { version }: Pick<RuntimeInfo, 'version'>,
): { readonly security: RuntimeSecurity; readonly gaps: readonly EventText[] } {
  const release = releaseOf(version);
  const isOld = release !== undefined && isBefore(release, '23.0.0');
  const withheld = isOld ? lacked.filter((name) => !UNKNOWN_BEFORE_23.includes(name)) : [];
  if (security.privileged) {
    if (withheld.length === 0) return { security, gaps: [] };
    const message = `Docker ${release} has no privileged mode on a node without the capabilities ${withheld.join(', ')}. The container gets all other privileges, but /sys is read-only: use Docker 23 or newer, or mount /sys as a hostPath volume`;
    return { security: { ...security, withheld }, gaps: [warning('PrivilegesReduced', message)] };
  }
  const added = (security.capAdd ?? []).map(plainCapability);
  if (added.includes('ALL')) return { security: { ...security, withheld }, gaps: [] };
  const missing = lacked.filter((name) => added.includes(name));
  const message = `The container runtime of this node lacks the capabilities ${missing.join(', ')}, so it cannot add them: remove them from capabilities.add, or give them to the node`;
  return {
    security,
    gaps: missing.length > 0 ? [warning('CapabilitiesUnavailable', message)] : [],
  };
}

/** For a runtime that cannot make submounts read-only. `Enabled` is refused elsewhere. */
export function recursionGaps({ volumeMounts = [] }: AnyContainer): EventText[] {
  const paths = volumeMounts
    .filter((mount) => asksRecursion(mount) && mount.recursiveReadOnly !== 'Enabled')
    .map(({ mountPath }) => mountPath);
  if (paths.length === 0) return [];
  const message = `Mounts below ${paths.join(', ')} stay writable: recursiveReadOnly needs Docker 25 or containerd 2.0, and Linux 5.12 or newer`;
  return [warning('RecursiveReadOnlyIgnored', message)];
}

/** Docker cannot limit huge pages, so a container can use all that its pod's cgroup allows. */
export function hugePageGaps(pod: Pod, spec: AnyContainer): EventText[] {
  const shared = Object.entries(spec.resources?.limits ?? {})
    .filter(([name]) => name.startsWith('hugepages-'))
    .filter(([name, own]) => {
      const ofPod = podAmounts(pod.spec, 'limits').get(name);
      return ofPod !== undefined && ofPod.nanos > quantityOf(own).nanos;
    })
    .map(([name]) => name);
  if (shared.length === 0) return [];
  const message = `Docker cannot limit ${shared.join(', ')} for one container, so only the limit of the whole pod holds: use a pod for each container that must keep its own limit`;
  return [warning('HugePagesLimitShared', message)];
}

/** For a container whose image's /etc/passwd or /etc/group could not be read. */
export function imageGroupsGap(problem: string): EventText {
  const message = `The container lacks the groups of the image's /etc/group, so list them in supplementalGroups: ${problem}`;
  return warning('ImageGroupsIgnored', message);
}

/** Docker's release without a suffix; undefined for another runtime. */
function releaseOf(version: string): string | undefined {
  return /^docker:\/\/(\d+\.\d+\.\d+)/.exec(version)?.[1];
}

function isBefore(release: string, other: string): boolean {
  return release.localeCompare(other, 'en', { numeric: true }) < 0;
}

function warning(reason: string, message: string): EventText {
  return { type: 'Warning', reason, message };
}
