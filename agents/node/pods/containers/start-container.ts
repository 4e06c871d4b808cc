/** Starts one container of a pod: image, checks, environment, mounts, create, start, postStart. */

import { hasCode, messageOf } from '../../../../src/lib/errors.ts';
import { withTimeout } from '../common/deadlines.ts';
import { type EventText, podSubject } from '../common/events.ts';
import { type AnyContainer, hashOf, podLabel, targetOf } from '../common/pod-spec.ts';
import { fieldsOf, type PodServices } from '../deps.ts';
import { imageFor } from '../images/image-for.ts';
import { imageIdOf, type UsableImage } from '../images/images.ts';
import type { Pod } from '../kinds.ts';
import type { ContainerRequest } from '../ports.ts';
import { etcMounts } from '../sandbox/etc-writer.ts';
import { runtimeHandlerOf } from '../sandbox/sandbox-request.ts';
import { seccompOf, seccompText } from '../security/profiles.ts';
import { groupsRefusal, rootRefusal } from '../security/security-context.ts';
import { mountsOf } from '../volumes/mounts.ts';
import { containerRequest } from './container-request.ts';
import type { ContainerExit } from './container-state.ts';
import { buildEnv } from './env.ts';
import { exitOf, terminationMount } from './exits.ts';
import { runHook } from './hooks.ts';

export type StartRequest = {
  readonly pod: Pod;
  readonly spec: AnyContainer;
  readonly restartCount: number;
  readonly sandboxId: string;
  readonly podIPs: readonly string[];
  /** Container id of an ephemeral container's target. */
  readonly targetId?: string;
};

export type StartOutcome =
  | {
      readonly kind: 'running';
      readonly id: string;
      readonly startedAtMs: number;
      readonly imageId: string;
      readonly hash: string;
      /** Set when the postStart hook failed: the container must be ended. */
      readonly hookFailure?: string;
    }
  /** Not started, for a reason that may pass. */
  | {
      readonly kind: 'waits';
      readonly reason: string;
      readonly message: string;
    }
  | { readonly kind: 'pull-failed'; readonly message: string }
  /** The pod's sandbox does not run any more: no fault of the container, and no run of it. */
  | { readonly kind: 'sandbox-lost' }
  /** Created, but its process could not be run. */
  | { readonly kind: 'exited'; readonly exit: ContainerExit; readonly imageId: string };

/** An error that ends the start with a waiting reason. */
class Waits extends Error {
  readonly outcome: StartOutcome;
  constructor(outcome: StartOutcome) {
    super(outcome.kind);
    this.outcome = outcome;
  }
}

/** Performs the start. Rejects only when the signal fires. */
export async function startContainer(
  services: PodServices,
  request: StartRequest,
  signal: AbortSignal,
): Promise<StartOutcome> {
  const tell = teller(services, request);
  const { pod, spec } = request;
  try {
    const wanted = { pod, image: spec.image ?? '', policy: spec.imagePullPolicy };
    const got = await imageFor(services, wanted, tell, signal);
    if (got.kind === 'pull-failed' || got.kind === 'waits') return got;
    const { image } = got;
    const body = await prepare(services, request, { image, tell, signal });
    return await run(services, request, { body, image, tell, signal });
  } catch (error) {
    if (error instanceof Waits) return error.outcome;
    if (hasCode(error, 'aborted')) throw error;
    if (await sandboxEnded(services, request.sandboxId, signal)) return { kind: 'sandbox-lost' };
    const message = messageOf(error);
    tell({ type: 'Warning', reason: 'Failed', message: `Error: ${message}` });
    return { kind: 'waits', reason: 'CreateContainerError', message };
  }
}

type Tell = (event: EventText) => void;

/** Builds what the runtime is asked for; what is missing shows as CreateContainerConfigError. */
async function prepare(
  services: PodServices,
  request: StartRequest,
  how: { readonly image: UsableImage; readonly tell: Tell; readonly signal: AbortSignal },
): Promise<ContainerRequest> {
  const { settings, objects, volumes, groups, clock } = services;
  const { pod, spec, restartCount, sandboxId, podIPs, targetId } = request;
  const { image, tell, signal } = how;
  const refuse = (message: string): never => {
    tell({ type: 'Warning', reason: 'Failed', message: `Error: ${message}` });
    const reason = 'CreateContainerConfigError';
    throw new Waits({ kind: 'waits', reason, message });
  };
  const target = targetOf(spec);
  if (target !== undefined && targetId === undefined) {
    return refuse(`unable to find target container ${target}`);
  }
  const refusal = rootRefusal(pod, spec, image.user) ?? groupsRefusal(pod, spec, image.user);
  if (refusal !== undefined) return refuse(refusal);
  const fields = fieldsOf(settings, pod, podIPs);
  const built = buildEnv(fields, spec, objects);
  if (built.kind === 'missing') return refuse(built.message);
  // An ephemeral container may be the first to use a volume.
  if (!volumes.hasAllOf(pod, spec)) await volumes.setUp(fields, signal);
  const mounted = await withTimeout('volumes', { clock, signal }, (inner) =>
    mountsOf(volumes, pod, spec, { env: built.env, signal: inner }),
  );
  if (mounted.kind === 'refused') return refuse(mounted.message);
  const mounts = [
    ...mounted.mounts,
    ...etcMounts(settings, pod, spec),
    await terminationMount(settings, pod, spec, restartCount),
  ];
  const seccomp = await seccompText(seccompOf(pod, spec), settings.seccompRoot);
  const volumeGroups = volumes.groupsOf(pod.metadata.uid ?? '');
  const runtime = runtimeHandlerOf(pod, services.runtimeClasses);
  const parentGroup = await withTimeout('groups', { clock, signal }, () => groups.ensure(pod));
  const body = containerRequest(pod, spec, {
    settings,
    sandboxId,
    parentGroup,
    restartCount,
    env: built.env,
    mounts,
    security: { imageUser: image.user, volumeGroups, seccomp },
    ...(targetId === undefined ? {} : { targetId }),
    ...(runtime === undefined ? {} : { runtime }),
  });
  return { ...body, image: image.reference };
}

async function run(
  services: PodServices,
  request: StartRequest,
  how: {
    readonly body: ContainerRequest;
    readonly image: UsableImage;
    readonly tell: Tell;
    readonly signal: AbortSignal;
  },
): Promise<StartOutcome> {
  const { runtime, groups, clock, slots } = services;
  const { pod, spec } = request;
  const { body, image, tell, signal } = how;
  const call = { clock, signal };
  const imageId = imageIdOf(image);
  const started = await slots.run(async () => {
    const id = await withTimeout('create', call, (inner) => runtime.create(body, inner));
    tell({ type: 'Normal', reason: 'Created', message: `Created container: ${spec.name}` });
    try {
      await withTimeout('start', call, (inner) => runtime.start(id, inner));
      await groups.killTogether(pod.metadata.uid ?? '', id);
      return { id, failure: undefined };
    } catch (error) {
      if (hasCode(error, 'aborted')) throw error;
      return { id, failure: messageOf(error) };
    }
  }, signal);
  const { id, failure } = started;
  if (failure !== undefined)
    return startFailed(services, request, { ...how, id, failure, imageId });
  const startedAtMs = clock.nowMs();
  tell({ type: 'Normal', reason: 'Started', message: `Started container ${spec.name}` });
  const running = { kind: 'running', id, startedAtMs, imageId, hash: hashOf(spec) } as const;
  const hook = spec.lifecycle?.postStart;
  if (hook === undefined) return running;
  const result = await runHook(
    services,
    { pod, spec, id, podIPs: request.podIPs },
    hook,
    signal,
  ).catch(
    // The pod ends while its hook runs: the container is ended with the rest.
    () => ({ kind: 'passed' as const }),
  );
  if (result.kind === 'passed') return running;
  const problem = result.message;
  services.log.info(
    { pod: podLabel(pod), container: spec.name, problem },
    'a postStart hook failed',
  );
  // As upstream, without the answer: it may hold what is not for everybody who reads events.
  tell({ type: 'Warning', reason: 'FailedPostStartHook', message: 'PostStartHook failed' });
  return { ...running, hookFailure: result.message };
}

/**
 * True if the sandbox is known not to run. Its end and those of the containers in it are told one by
 * one: 1. the runtime dies with both; 2. the container's end is told; 3. it is started again, in a
 * sandbox that is dead; 4. the sandbox's end is told.
 */
async function sandboxEnded(
  { runtime, clock }: PodServices,
  sandboxId: string,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const info = await withTimeout('inspect', { clock, signal }, (inner) =>
      runtime.inspect(sandboxId, inner),
    );
    return info?.state !== 'running';
  } catch (error) {
    if (hasCode(error, 'aborted')) throw error;
    return false; // Not known: the failure speaks for itself.
  }
}

async function startFailed(
  services: PodServices,
  { pod, spec, sandboxId }: StartRequest,
  how: {
    readonly id: string;
    readonly failure: string;
    readonly imageId: string;
    readonly tell: Tell;
    readonly signal: AbortSignal;
  },
): Promise<StartOutcome> {
  const { id, failure, imageId, tell, signal } = how;
  const call = { clock: services.clock, signal };
  if (await sandboxEnded(services, sandboxId, signal)) {
    await withTimeout('remove', call, (inner) => services.runtime.remove(id, inner));
    return { kind: 'sandbox-lost' };
  }
  tell({
    type: 'Warning',
    reason: 'Failed',
    message: `Error: failed to start container "${spec.name}": ${failure}`,
  });
  const info = await withTimeout('inspect', call, (inner) => services.runtime.inspect(id, inner));
  if (info === undefined) {
    return { kind: 'waits', reason: 'RunContainerError', message: failure };
  }
  const exit = await exitOf(services, pod, { name: spec.name, info }, signal);
  const message = exit.message ?? failure;
  return { kind: 'exited', imageId, exit: { ...exit, message } };
}

function teller(services: PodServices, { pod, spec }: StartRequest): Tell {
  const subject = podSubject(pod, spec.name);
  return (event) => services.events.record(subject, event);
}
