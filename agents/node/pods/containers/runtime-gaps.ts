/** The warnings of a container that starts although Docker cannot do all that it asks. Pure. */

import type { Pod } from '../../../common/kinds.ts';
import type { EventText } from '../common/events.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import type { RuntimeInfo, RuntimeSecurity } from '../ports.ts';
import { asksRecursion } from '../volumes/mounts.ts';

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
  const [, release] = /^docker:\/\/(\d+\.\d+\.\d+)/.exec(version) ?? [];
  if (release === undefined) return [];
  const isBefore = (other: string) => release.localeCompare(other, 'en', { numeric: true }) < 0;
  if (!isBefore(release.startsWith('24.') ? '24.0.6' : '23.0.7')) return [];
  const message = `Docker ${release} drops the added capabilities (${capAdd.join(', ')}) of a non-root container with allowPrivilegeEscalation: false, even if its program's file has them: use Docker 24.0.6 or newer, or allow privilege escalation`;
  return [warning('CapabilitiesDropped', message)];
}

/** For a runtime that cannot make submounts read-only. `Enabled` is refused elsewhere. */
export function recursionGaps({ volumeMounts = [] }: AnyContainer): EventText[] {
  const paths = volumeMounts
    .filter((mount) => asksRecursion(mount) && mount.recursiveReadOnly !== 'Enabled')
    .map(({ mountPath }) => mountPath);
  if (paths.length === 0) return [];
  const message = `Mounts below ${paths.join(', ')} stay writable: recursiveReadOnly needs Docker 25 or newer on Linux 5.12 or newer`;
  return [warning('RecursiveReadOnlyIgnored', message)];
}

/** Docker has no limit of huge pages, so only the pod's cgroup has one: the sum of all. */
export function hugePageGaps({ spec: pod }: Pod, spec: AnyContainer): EventText[] {
  const others = [...(pod.initContainers ?? []), ...pod.containers].filter(
    ({ name }) => name !== spec.name,
  );
  const shared = Object.keys(spec.resources?.limits ?? {}).filter(
    (name) =>
      name.startsWith('hugepages-') &&
      [pod, ...others].some(({ resources }) => resources?.limits?.[name] !== undefined),
  );
  if (shared.length === 0) return [];
  const message = `Docker cannot limit ${shared.join(', ')} for one container, so only the limit of the whole pod holds: use a pod for each container that must keep its own limit`;
  return [warning('HugePagesLimitShared', message)];
}

/** For a container whose image's /etc/passwd or /etc/group could not be read. */
export function imageGroupsGap(problem: string): EventText {
  const message = `The container lacks the groups of the image's /etc/group, so list them in supplementalGroups: ${problem}`;
  return warning('ImageGroupsIgnored', message);
}

function warning(reason: string, message: string): EventText {
  return { type: 'Warning', reason, message };
}
