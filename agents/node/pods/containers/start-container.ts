/** Starts one container of a pod: image, checks, environment, mounts, create and start. */

import { hasCode, messageOf } from '../../../../src/lib/errors.ts';
import type { Pod } from '../../../common/kinds.ts';
import { withPatience, withTimeout } from '../common/deadlines.ts';
import { type EventText, podSubject } from '../common/events.ts';
import { LABEL } from '../common/labels.ts';
import { type AnyContainer, hashOf, targetOf } from '../common/pod-spec.ts';
import { fieldsOf } from '../common/settings.ts';
import type { PodServices } from '../deps.ts';
import { imageFor } from '../images/image-for.ts';
import { imageIdOf, type UsableImage } from '../images/images.ts';
import type {
  ContainerInspection,
  ContainerRequest,
  ImageAccounts,
  RuntimeInfo,
  RuntimeMount,
  RuntimeSecurity,
  SeLinuxLabels,
} from '../ports.ts';
import { etcMounts } from '../sandbox/etc-writer.ts';
import { runtimeHandlerOf } from '../sandbox/sandbox-request.ts';
import { isStrict, needsAccounts } from '../security/image-groups.ts';
import { seccompOf, seccompOptions } from '../security/profiles.ts';
import { mayUseHostUsers, userOf, verifyRunAsNonRoot } from '../security/security-context.ts';
import { fileLabels, optionsOf } from '../security/selinux.ts';
import type { StartOutcome } from '../state/containers.ts';
import { asksRecursion, mountsOf } from '../volumes/mounts.ts';
import { containerRequest } from './container-request.ts';
import { buildEnv } from './env.ts';
import { readEnvFiles } from './env-files.ts';
import { exitOf, terminationMount } from './exits.ts';
import { markPostStartDue } from './post-start.ts';
import {
  capabilityGaps,
  hugePageGaps,
  imageGroupsGap,
  needsFileCapabilities,
  recursionGaps,
  withoutWithheld,
} from './runtime-gaps.ts';

export type StartRequest = {
  readonly pod: Pod;
  readonly spec: AnyContainer;
  readonly restartCount: number;
  /** See `restart-all.ts`. */
  readonly round: number;
  readonly sandboxId: string;
  readonly podIPs: readonly string[];
  /** Container id of an ephemeral container's target. */
  readonly targetId?: string;
};

const SELINUX_UNUSED: EventText = {
  type: 'Warning',
  reason: 'SELinuxOptionsIgnored',
  message:
    'seLinuxOptions have no effect, because the container runtime has given the pod no SELinux label: set "selinux-enabled": true in the daemon.json of Docker, or enable_selinux = true in the config.toml of containerd',
};

/** Aborts the start with a waiting reason. */
class WaitingError extends Error {
  readonly outcome: StartOutcome;
  constructor(outcome: StartOutcome) {
    super(outcome.kind);
    this.outcome = outcome;
  }
}

/**
 * Performs the start. Rejects only when a signal fires; `stopped` fires when the pod's actor stops.
 * Once the runtime has been asked to start the container, `terminating` no longer ends the wait for
 * that call, because the pod must know of the container to stop it gracefully.
 */
export async function startContainer(
  services: PodServices,
  request: StartRequest,
  { stopped, terminating }: { readonly stopped: AbortSignal; readonly terminating: AbortSignal },
): Promise<StartOutcome> {
  const signal = AbortSignal.any([stopped, terminating]);
  const recordEvent = eventRecorderFor(services, request);
  const { pod, spec } = request;
  try {
    const wanted = { pod, image: spec.image ?? '', policy: spec.imagePullPolicy };
    const got = await imageFor(services, wanted, recordEvent, signal);
    if (got.kind === 'pull-failed' || got.kind === 'waits') return got;
    const { image } = got;
    await setUpImageVolumes(services, request, signal);
    const body = await prepare(services, request, { image, recordEvent, signal });
    await markPostStartDue(services.settings, request);
    return await run(services, request, { body, image, recordEvent, signal, stopped });
  } catch (error) {
    if (error instanceof WaitingError) return error.outcome;
    if (hasCode(error, 'aborted')) throw error;
    if (await isSandboxDead(services, request.sandboxId, signal)) return { kind: 'sandbox-lost' };
    const message = messageOf(error);
    recordEvent({ type: 'Warning', reason: 'Failed', message: `Error: ${message}` });
    return { kind: 'waits', reason: 'CreateContainerError', message };
  }
}

type RecordEvent = (event: EventText) => void;

/** Pulls and extracts the image volumes that the container mounts. Throws `WaitingError` for a pull. */
async function setUpImageVolumes(
  services: PodServices,
  request: StartRequest,
  signal: AbortSignal,
): Promise<void> {
  const { imageVolumes } = services;
  const { pod, spec } = request;
  const podUid = pod.metadata.uid ?? '';
  for (const { name: volume, image } of pod.spec.volumes ?? []) {
    if (!image || !spec.volumeMounts?.some(({ name }) => name === volume)) continue;
    if (!imageVolumes || imageVolumes.has(podUid, volume)) continue;
    const wanted = { pod, image: image.reference ?? '', policy: image.pullPolicy };
    const got = await imageFor(services, wanted, eventRecorderFor(services, request), signal);
    if (got.kind !== 'ready') throw new WaitingError({ ...got, volumeImage: wanted.image });
    await imageVolumes.setUp({ podUid, volume }, got.image, signal);
  }
}

/** Builds the runtime request. Throws `WaitingError` with CreateContainerConfigError. */
async function prepare(
  services: PodServices,
  request: StartRequest,
  how: {
    readonly image: UsableImage;
    readonly recordEvent: RecordEvent;
    readonly signal: AbortSignal;
  },
): Promise<ContainerRequest> {
  const { settings, objects, volumes, groups, clock } = services;
  const { pod, spec, restartCount, sandboxId, podIPs, targetId } = request;
  const { image, recordEvent, signal } = how;
  const refuse = (message: string): never => {
    recordEvent({ type: 'Warning', reason: 'Failed', message: `Error: ${message}` });
    const reason = 'CreateContainerConfigError';
    throw new WaitingError({ kind: 'waits', reason, message });
  };
  const target = targetOf(spec);
  if (target !== undefined && targetId === undefined) {
    return refuse(`unable to find target container ${target}`);
  }
  const refusal = verifyRunAsNonRoot(pod, spec, image.user);
  if (refusal !== undefined) return refuse(refusal);
  const fields = fieldsOf(settings, pod, podIPs);
  const fromFiles = await readEnvFiles(spec, (name) => {
    // A pod that release 0.4.0 has stored may name a volume of another type.
    const isEmptyDir = pod.spec.volumes?.find((volume) => volume.name === name)?.emptyDir;
    return isEmptyDir && volumes.mountedVolume(pod.metadata.uid ?? '', name)?.path;
  });
  const built = buildEnv(fields, spec, objects, fromFiles);
  if (built.kind === 'missing') return refuse(built.message);
  // An ephemeral container may be the first to use a volume.
  if (!volumes.hasAllOf(pod, spec)) await volumes.setUp(fields, signal);
  const handler = runtimeHandlerOf(pod, services.runtimeClasses);
  const info = spec.volumeMounts?.some(asksRecursion)
    ? await readInfo(services, signal)
    : undefined;
  const canRecurse = info?.recursiveReadOnly.includes(handler ?? '') ?? false;
  const mounted = await withTimeout('volumes', { clock, signal }, (inner) =>
    mountsOf(volumes, pod, spec, { env: built.env, canRecurse, signal: inner }),
  );
  if (mounted.kind === 'refused') return refuse(mounted.message);
  const etc = etcMounts(settings, pod, spec);
  const log = await terminationMount(settings, pod, spec, restartCount);
  const mounts = [...mounted.mounts, ...etc, log];
  const sandboxLabels = await labelMounts(services, request, { etc, log, signal });
  if (sandboxLabels?.process === '' && optionsOf(pod, spec)) recordEvent(SELINUX_UNUSED);
  const seccomp = await seccompOptions(seccompOf(pod, spec), settings.seccompRoot);
  const volumeGroups = volumes.groupsOf(pod.metadata.uid ?? '');
  const accounts = await accountsFor(services, request, how);
  const parentGroup = await withTimeout('groups', { clock, signal }, () => groups.ensure(pod));
  const userNamespace = await services.userNamespaces.of(pod);
  if (userNamespace === undefined && !mayUseHostUsers(pod, spec, services.runtime.name)) {
    return refuse(
      'the pod has hostUsers: false, but its sandbox has no known user namespace: delete the pod, so that it starts anew',
    );
  }
  const body = containerRequest(pod, spec, {
    settings,
    sandboxId,
    parentGroup,
    restartCount,
    round: request.round,
    env: built.env,
    mounts,
    security: {
      imageUser: image.user,
      volumeGroups,
      accounts,
      seccomp,
      sandboxLabels,
      hasOwnUsers: userNamespace !== undefined,
    },
    ...(targetId === undefined ? {} : { targetId }),
    handler,
    userNamespace,
  });
  const gaps = [
    ...(services.runtime.name === 'docker' ? hugePageGaps(pod, spec) : []),
    ...(canRecurse ? [] : recursionGaps(spec)),
  ];
  for (const gap of gaps) recordEvent(gap);
  const security = await fitCapabilities(services, request, { ...how, asked: body.security ?? {} });
  const own = { ...body, security, image: image.reference, devices: mounted.devices };
  return services.devices.addTo(own, request, signal);
}

function readInfo({ runtime, clock }: PodServices, signal: AbortSignal): Promise<RuntimeInfo> {
  return withPatience('inspect', { clock, signal }, (inner) => runtime.info(inner));
}

/** Returns the settings that the runtime can start, and warns of capabilities that it cannot give. */
async function fitCapabilities(
  services: PodServices,
  { sandboxId }: StartRequest,
  how: {
    readonly asked: RuntimeSecurity;
    readonly image: UsableImage;
    readonly recordEvent: RecordEvent;
    readonly signal: AbortSignal;
  },
): Promise<RuntimeSecurity> {
  const { runtime, clock } = services;
  const { asked, image, recordEvent, signal } = how;
  if (!asked.privileged && !asked.capAdd?.length) return asked;
  if (needsFileCapabilities(asked, image.user)) {
    for (const gap of capabilityGaps(asked, await readInfo(services, signal))) recordEvent(gap);
  }
  const withheld = await withTimeout('inspect', { clock, signal }, (inner) =>
    runtime.withheldCapabilities(sandboxId, inner),
  );
  if (withheld.length === 0) return asked;
  const { security, gaps } = withoutWithheld(asked, withheld, await readInfo(services, signal));
  for (const gap of gaps) recordEvent(gap);
  return security;
}

/**
 * The image's accounts, if supplementalGroupsPolicy needs them. If they cannot be read, a container
 * under Merge starts with fewer groups, and one under Strict does not start. After a timeout the
 * start is retried, so that a container's groups do not depend on the node's load.
 */
async function accountsFor(
  { runtime, clock, settings }: PodServices,
  { pod, spec }: StartRequest,
  how: {
    readonly image: UsableImage;
    readonly recordEvent: RecordEvent;
    readonly signal: AbortSignal;
  },
): Promise<ImageAccounts | undefined> {
  const { image, recordEvent, signal } = how;
  const read = runtime.imageAccounts?.bind(runtime);
  if (!read || !needsAccounts(pod, userOf(pod, spec, image.user) ?? image.user)) return undefined;
  try {
    return await withTimeout('create', { clock, signal }, (inner) =>
      read(image.id, { [LABEL.node]: settings.nodeName }, inner),
    );
  } catch (error) {
    if (isStrict(pod) || hasCode(error, 'aborted', 'deadline-exceeded')) throw error;
    recordEvent(imageGroupsGap(messageOf(error)));
    return undefined;
  }
}

/**
 * Gives the container's mounts their SELinux labels, if its sandbox has any. Returns the sandbox's
 * labels.
 */
async function labelMounts(
  { runtime, volumes, clock }: PodServices,
  { pod, spec, sandboxId }: StartRequest,
  how: {
    readonly etc: readonly RuntimeMount[];
    readonly log: RuntimeMount;
    readonly signal: AbortSignal;
  },
): Promise<SeLinuxLabels | undefined> {
  const { etc, log, signal } = how;
  const sandbox = await withTimeout('inspect', { clock, signal }, (inner) =>
    runtime.seLinuxLabels(sandboxId, inner),
  );
  if (!sandbox?.process) return sandbox;
  const labels = fileLabels(pod, spec, sandbox);
  await volumes.relabel({ pod, spec }, labels, signal);
  await volumes.labelFiles([log.hostPath], labels.own, signal);
  const ofAll = labels.usedBy(() => true);
  const etcPaths = etc.map(({ hostPath }) => hostPath);
  if (etcPaths.length > 0) await volumes.labelFiles(etcPaths, ofAll, signal);
  return sandbox;
}

async function run(
  services: PodServices,
  request: StartRequest,
  how: {
    readonly body: ContainerRequest;
    readonly stopped: AbortSignal;
    readonly image: UsableImage;
    readonly recordEvent: RecordEvent;
    readonly signal: AbortSignal;
  },
): Promise<StartOutcome> {
  const { runtime, groups, clock, slots } = services;
  const { pod, spec } = request;
  const { body, image, recordEvent, signal } = how;
  const call = { clock, signal };
  const imageId = imageIdOf(image, runtime.name);
  // Go ahead of queued sandboxes. Otherwise, when many pods start at once, the first pod's
  // containers would wait for the last pod's sandbox.
  const started = await slots.runAhead(async () => {
    const id = await withTimeout('create', call, (inner) => runtime.create(body, inner));
    recordEvent({ type: 'Normal', reason: 'Created', message: `Created container: ${spec.name}` });
    const failed = await startCreated(services, id, how.stopped);
    if (failed === undefined) await groups.configureContainer(pod.metadata.uid ?? '', id);
    return { id, failed };
  }, signal);
  const { id, failed } = started;
  if (failed !== undefined)
    return startFailed(services, request, { ...how, ...failed, id, imageId });
  const startedAtMs = clock.nowMs();
  recordEvent({ type: 'Normal', reason: 'Started', message: `Started container ${spec.name}` });
  const hasRecursiveMounts = body.mounts?.some(({ recursive }) => recursive) ?? false;
  // The container runs, whatever becomes of this call.
  const user = await withTimeout('inspect', call, (inner) => runtime.processUser(id, inner)).catch(
    () => undefined,
  );
  return {
    kind: 'running',
    id,
    startedAtMs,
    imageId,
    hash: hashOf(spec),
    hasRecursiveMounts,
    user,
  };
}

/** Why a container has not started. `info` is undefined if the container is gone. */
type FailedStart = { readonly failure: string; readonly info: ContainerInspection | undefined };

/** Returns undefined if the container runs. It may run although the call has failed or timed out. */
async function startCreated(
  { runtime, clock }: PodServices,
  id: string,
  signal: AbortSignal,
): Promise<FailedStart | undefined> {
  const call = { clock, signal };
  try {
    await withTimeout('start', call, (inner) => runtime.start(id, inner));
    return undefined;
  } catch (error) {
    if (hasCode(error, 'aborted')) throw error;
    const info = await withTimeout('inspect', call, (inner) => runtime.inspect(id, inner));
    return info?.state === 'running' ? undefined : { failure: messageOf(error), info };
  }
}

/**
 * True if the sandbox is known to be dead. When the runtime dies, the sandbox and its containers
 * die together. A container's exit event may arrive before the sandbox's, and the agent then tries
 * to restart the container in the dead sandbox.
 */
async function isSandboxDead(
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
    return false; // Unknown: report the original failure.
  }
}

async function startFailed(
  services: PodServices,
  { pod, spec, sandboxId }: StartRequest,
  how: FailedStart & {
    readonly id: string;
    readonly imageId: string;
    readonly recordEvent: RecordEvent;
    readonly signal: AbortSignal;
  },
): Promise<StartOutcome> {
  const { id, failure, info, imageId, recordEvent, signal } = how;
  const call = { clock: services.clock, signal };
  if (await isSandboxDead(services, sandboxId, signal)) {
    await withTimeout('remove', call, (inner) => services.runtime.remove(id, inner));
    return { kind: 'sandbox-lost' };
  }
  recordEvent({
    type: 'Warning',
    reason: 'Failed',
    message: `Error: failed to start container "${spec.name}": ${failure}`,
  });
  if (info === undefined) {
    return { kind: 'waits', reason: 'RunContainerError', message: failure };
  }
  const exit = await exitOf(services, pod, { name: spec.name, info }, signal);
  const message = exit.message ?? failure;
  return { kind: 'exited', imageId, exit: { ...exit, message } };
}

function eventRecorderFor(services: PodServices, { pod, spec }: StartRequest): RecordEvent {
  const subject = podSubject(pod, spec.name);
  return (event) => services.events.record(subject, event);
}
