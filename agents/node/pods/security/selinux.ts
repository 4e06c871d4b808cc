/**
 * The SELinux labels of a pod's processes and files. Pure. The runtime gives each sandbox an MCS
 * level of its own, and the pod's containers and files get that level, unless `seLinuxOptions`
 * name another. A label is `user:role:type:level`.
 */

import type { Pod } from '../../../common/kinds.ts';
import { type AnyContainer, containersOf } from '../common/pod-spec.ts';
import type { SeLinuxLabels } from '../ports.ts';

type Options = NonNullable<NonNullable<AnyContainer['securityContext']>['seLinuxOptions']>;

/** The labels for the files that one container mounts. */
export type FileLabels = {
  /** For files of this container alone. */
  readonly own: string;
  /** Without categories: for files that processes of several levels use. */
  readonly shared: string;
  /** True if `seLinuxOptions` set the level. */
  readonly isChosen: boolean;
  /**
   * The label for files used by the containers that `uses` selects: `shared` if any of them has
   * another level than this container, otherwise `own`.
   */
  readonly usedBy: (uses: (spec: AnyContainer) => boolean) => string;
};

const PARTS = ['user', 'role', 'type', 'level'] as const;
/** The level without categories. Every container's level dominates it, so all have access. */
const SHARED_LEVEL = 's0';

/**
 * The sandbox's options as `type:...` and the like. If only a container sets a level, the sandbox
 * gets that level too.
 */
export function sandboxSeLinux(pod: Pod): string[] {
  const { securityContext, hostIPC, hostPID } = pod.spec;
  const ofContainers = containersOf(pod).flatMap(({ spec }) => optionsOf(pod, spec) ?? []);
  // With hostIPC or hostPID the runtime gives no level to a sandbox without options, so borrow a
  // container's options.
  const options = securityContext?.seLinuxOptions ?? (hostIPC || hostPID ? ofContainers[0] : {});
  const level = options?.level || ofContainers.find((one) => one.level)?.level;
  return partsOf({ ...options, level });
}

/** A container's options. `sandbox`: the labels of its sandbox, undefined without SELinux. */
export function containerSeLinux(
  pod: Pod,
  spec: AnyContainer,
  sandbox: SeLinuxLabels | undefined,
): string[] {
  const options = optionsOf(pod, spec);
  if (!sandbox?.process) return partsOf(options);
  // Without options the runtime leaves privileged, hostIPC and hostPID containers unconfined, as
  // upstream does.
  const { hostIPC, hostPID } = pod.spec;
  if (spec.securityContext?.privileged || (!options && (hostIPC || hostPID))) return [];
  // Always pass a level. Given options without one, the runtime would choose a new level.
  return partsOf({ ...options, level: options?.level || levelOf(sandbox.process) });
}

/** The labels for a container's files, in a sandbox that the runtime has labelled. */
export function fileLabels(pod: Pod, spec: AnyContainer, sandbox: SeLinuxLabels): FileLabels {
  const levelFor = (one: AnyContainer) => optionsOf(pod, one)?.level || levelOf(sandbox.process);
  const labelAt = (level: string) => [...sandbox.mount.split(':', 3), level].join(':');
  const [own, shared] = [labelAt(levelFor(spec)), labelAt(SHARED_LEVEL)];
  const others = containersOf(pod).filter((one) => levelFor(one.spec) !== levelFor(spec));
  return {
    own,
    shared,
    isChosen: Boolean(optionsOf(pod, spec)?.level),
    usedBy: (uses) => (others.some((one) => uses(one.spec)) ? shared : own),
  };
}

/** The container's options, else the pod's; undefined if they set nothing. */
export function optionsOf(pod: Pod, spec: AnyContainer): Options | undefined {
  const options = spec.securityContext?.seLinuxOptions ?? pod.spec.securityContext?.seLinuxOptions;
  return partsOf(options).length > 0 ? options : undefined;
}

function partsOf(options: Options = {}): string[] {
  return PARTS.flatMap((part) => (options[part] ? [`${part}:${options[part]}`] : []));
}

/** A level has colons of its own: `s0:c1,c2`. */
function levelOf(label: string): string {
  return label.split(':').slice(3).join(':');
}
