/** Builds the runtime request for a container (the kubelet's ContainerConfig). Pure. */

import type { Pod } from '../../../common/kinds.ts';
import { expand } from '../common/downward-api.ts';
import { LABEL, TYPE_CONTAINER } from '../common/labels.ts';
import { type AnyContainer, hashOf } from '../common/pod-spec.ts';
import { hugePageLimitsOf, limitsOf, oomScoreAdj } from '../common/resources.ts';
import type { NodeSettings } from '../common/settings.ts';
import type { ContainerRequest, RuntimeMount } from '../ports.ts';
import { podLabels, type SandboxPlace, sandboxConfig } from '../sandbox/sandbox-request.ts';
import { type SecurityFacts, securityOf } from '../security/security-context.ts';

/** One container of the pod, in the sandbox's namespaces. */
export function containerRequest(
  pod: Pod,
  spec: AnyContainer,
  how: SandboxPlace & {
    readonly settings: NodeSettings;
    readonly sandboxId: string;
    readonly restartCount: number;
    /** See `restart-all.ts`. Default 0. */
    readonly round?: number;
    readonly env: ReadonlyMap<string, string>;
    readonly mounts: readonly RuntimeMount[];
    readonly security: SecurityFacts;
    /** Container id of an ephemeral container's target. */
    readonly targetId?: string;
  },
): ContainerRequest {
  const { settings, sandboxId, restartCount, env, mounts, security, targetId } = how;
  const sandbox = sandboxConfig(pod, settings, how);
  const lookup = (name: string) => env.get(name);
  const stopSignal = spec.lifecycle?.stopSignal;
  return {
    sandboxId,
    sandbox,
    name: spec.name,
    attempt: restartCount,
    image: spec.image ?? '',
    labels: {
      ...podLabels(pod, settings),
      [LABEL.type]: TYPE_CONTAINER,
      [LABEL.container]: spec.name,
      [LABEL.sandboxId]: sandboxId,
      [LABEL.restartCount]: String(restartCount),
      [LABEL.hash]: hashOf(spec),
      ...(how.round ? { [LABEL.round]: String(how.round) } : {}),
    },
    ...(spec.command?.length ? { command: spec.command.map((text) => expand(text, lookup)) } : {}),
    ...(spec.args?.length ? { args: spec.args.map((text) => expand(text, lookup)) } : {}),
    env: [...env].map(([name, value]) => `${name}=${value}`),
    ...(spec.workingDir ? { workingDir: spec.workingDir } : {}),
    ...(spec.stdin ? { stdin: true, stdinOnce: spec.stdinOnce ?? false } : {}),
    ...(spec.tty ? { tty: true } : {}),
    ...(stopSignal ? { stopSignal } : {}),
    ...(targetId !== undefined && sandbox.pid === 'container' ? { targetId } : {}),
    mounts,
    resources: {
      ...limitsOf(spec, pod.spec),
      ...hugePageLimitsOf(spec),
      oomScoreAdj: oomScoreAdj(pod, spec, settings),
    },
    security: securityOf(pod, spec, security),
  };
}
