/** Performs the actions of `sandbox-state.ts`: the sandbox and its CNI attachment. */

import { abortError } from '../../../../src/lib/async.ts';
import { hasCode, messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { PodNetworkTarget } from '../../common/pod-attachment.ts';
import { type CallContext, withPatience, withTimeout } from '../common/deadlines.ts';
import { type EventText, podSubject } from '../common/events.ts';
import { sandboxOomScoreAdj } from '../common/resources.ts';
import type { PodScope, PodServices } from '../deps.ts';
import type { SandboxRequest, UserNamespace } from '../ports.ts';
import { verifyHostUsers } from '../security/security-context.ts';
import type { CreatedSandbox, SandboxAction } from '../state/pod.ts';
import type { Effects } from '../state/step.ts';
import { writeEtcFiles } from './etc-writer.ts';
import { expectRuntimeAttachment } from './runtime-network.ts';
import { bandwidthOf, hostPortsOf, runtimeHandlerOf, sandboxRequest } from './sandbox-request.ts';

const UNDEFINED_SHAPER: EventText = {
  type: 'Warning',
  reason: 'UndefinedShaper',
  message:
    'Pod requests bandwidth shaping, but the shaper is undefined: this node lacks the CNI plugin "bandwidth", or runs this pod on containerd with a RuntimeClass',
};

export const SANDBOX_EFFECTS: Effects<SandboxAction, PodScope> = {
  'create-sandbox'({ attempt }, { services, context, record, terminating }) {
    context.pipe(
      (stopped) => createSandbox(services, record.pod, attempt, { stopped, terminating }),
      (created) => ({ kind: 'sandbox-created', created, attempt }),
      (error) => ({ kind: 'sandbox-create-failed', failure: messageOf(error), attempt }),
    );
  },

  'inspect-sandbox'({ id }, { services: { runtime, clock }, context }) {
    context.pipe(
      (signal) => withTimeout('inspect', { clock, signal }, (inner) => runtime.inspect(id, inner)),
      (info) => (info?.state === 'running' ? { kind: 'sync' } : { kind: 'sandbox-exited', id }),
      () => ({ kind: 'sync' }), // The next relist tries again.
    );
  },

  'remove-sandbox'({ id }, { services, context, record }) {
    context.pipe(
      (signal) => removeSandbox(services, record.pod, id, signal),
      () => ({ kind: 'sandbox-removed' }),
      (error) => ({ kind: 'sandbox-remove-failed', failure: messageOf(error) }),
    );
  },
};

/**
 * Creates and starts the sandbox and connects it. Leaves nothing behind when it rejects, unless the
 * pod's actor has stopped. `terminating` does not end the wait for the runtime's call: the teardown
 * would remove the cgroup and free the address of a sandbox that is still starting.
 */
async function createSandbox(
  services: PodServices,
  pod: Pod,
  attempt: number,
  { stopped, terminating }: { readonly stopped: AbortSignal; readonly terminating: AbortSignal },
): Promise<CreatedSandbox> {
  const signal = AbortSignal.any([stopped, terminating]);
  const { settings, clock, slots, checkpoints, runtimeClasses, groups } = services;
  const { sandboxImage } = settings;
  const call = { clock, signal };
  const handler = runtimeHandlerOf(pod, runtimeClasses);
  const userNamespace = await userNamespaceFor(services, { pod, handler }, signal);
  if (attempt === 0) await services.memoryGate.pass(pod, signal);
  await services.devices.prepare(pod, signal);
  const parentGroup = await withTimeout('groups', call, () => groups.ensure(pod));
  // The runtime may have lost an earlier sandbox with its containers, which must not run twice.
  await withTimeout('groups', call, () => groups.killLeftovers(pod.metadata.uid ?? ''));
  using _expected = pod.spec.hostNetwork
    ? undefined
    : await expectRuntimeAttachment(services, call);
  const id = await slots.run(async () => {
    const place = { image: sandboxImage, attempt, parentGroup, handler, userNamespace };
    const request = sandboxRequest(pod, settings, place);
    const starting = runSandbox(services, request, { clock, signal: stopped });
    services.evidence?.watch('runtime', starting);
    services.evidence?.watch('sandbox', starting);
    return starting;
  }, signal);
  try {
    if (signal.aborted) throw abortError(signal);
    const connecting = connect(services, pod, { id, isNew: true }, signal);
    services.evidence?.watch('sandbox', connecting);
    const ips = await connecting;
    await writeEtcFiles(services, pod, ips);
    await checkpoints.saveSandbox(pod.metadata.uid ?? '', { id, ips });
    return { id, ips };
  } catch (error) {
    await removeSandbox(services, pod, id, new AbortController().signal).catch(() => {});
    throw error;
  }
}

/** Undefined for a pod with the host's users. Throws config-invalid if the runtime has no others. */
async function userNamespaceFor(
  { runtime, userNamespaces, clock }: PodServices,
  { pod, handler }: { readonly pod: Pod; readonly handler: string | undefined },
  signal: AbortSignal,
): Promise<UserNamespace | undefined> {
  if (pod.spec.hostUsers !== false) return undefined;
  const info = await withPatience('inspect', { clock, signal }, (inner) => runtime.info(inner));
  const refusal = verifyHostUsers(pod, { handler, handlers: info.userNamespaces });
  if (refusal !== undefined) throw new SkeinError('config-invalid', refusal);
  return userNamespaces.allocate(pod, signal);
}

/** The IPs of a running sandbox: from its checkpoint, or from a repeated CNI ADD. */
export async function adoptSandbox(
  services: PodServices,
  pod: Pod,
  id: string,
  signal: AbortSignal,
): Promise<CreatedSandbox> {
  const { checkpoints, groups, settings, clock, log } = services;
  const uid = pod.metadata.uid ?? '';
  // A failure must not block adoption; the next container start tries again.
  await withTimeout('groups', { clock, signal }, () => groups.ensure(pod)).catch(
    (error: unknown) => {
      log.warn({ uid, error: messageOf(error) }, 'failed to update the cgroup of an adopted pod');
    },
  );
  // Sandboxes of release 0.3.0 have an oom_score_adj of 0, which makes them the OOM killer's first
  // choice.
  await groups.setOomScore(uid, id, sandboxOomScoreAdj(settings));
  const saved = await checkpoints.sandbox(uid);
  if (saved?.id === id && (saved.ips.length > 0 || pod.spec.hostNetwork)) return saved;
  const ips = await connect(services, pod, { id, isNew: false }, signal);
  await writeEtcFiles(services, pod, ips);
  await checkpoints.saveSandbox(uid, { id, ips });
  return { id, ips };
}

/** Disconnects the sandbox and removes it, running or not. Idempotent. */
async function removeSandbox(
  services: PodServices,
  pod: Pod,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const { runtime, network, clock, removalSlots } = services;
  const call = { clock, signal };
  await removalSlots.run(async () => {
    if (!pod.spec.hostNetwork) {
      const info = await withTimeout('inspect', call, (inner) => runtime.inspect(id, inner));
      const target = networkTarget(pod, id, netnsPath(info?.pid ?? 0));
      await withTimeout('detach', call, (inner) => network.detach(target, inner));
    }
    await withTimeout('remove', call, (inner) => runtime.remove(id, inner));
  }, signal);
}

async function connect(
  services: PodServices,
  pod: Pod,
  { id, isNew }: { readonly id: string; readonly isNew: boolean },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { runtime, network, clock, events } = services;
  if (pod.spec.hostNetwork) return [];
  const call = { clock, signal };
  const info = await withTimeout('inspect', call, (inner) => runtime.inspect(id, inner));
  if (info?.state !== 'running') {
    throw new SkeinError('runtime-failed', 'the sandbox ended right after its start', {
      retryable: true,
    });
  }
  const bandwidth = bandwidthOf(pod);
  const target = {
    ...networkTarget(pod, id, netnsPath(info.pid)),
    ...(bandwidth ? { bandwidth } : {}),
    // While no agent ran, an address that the runtime had reserved may have been released as a leak.
    ...(runtime.useNetwork && {
      byRuntime: isNew
        ? { result: info.cniResult, isFixed: Boolean(pod.spec.runtimeClassName) }
        : {},
    }),
  };
  const created = await withTimeout('attach', call, (inner) => network.attach(target, inner));
  if (created.unshaped) events.record(podSubject(pod), UNDEFINED_SHAPER);
  return created.ips;
}

/** Runs the sandbox. On failure, rebuilds its image, which may have been pruned. */
async function runSandbox(
  { runtime }: PodServices,
  request: SandboxRequest,
  call: CallContext,
): Promise<string> {
  try {
    return await withTimeout('sandbox', call, (inner) => runtime.runSandbox(request, inner));
  } catch (error) {
    if (hasCode(error, 'runtime-failed')) {
      await withTimeout('create', call, (inner) =>
        runtime.ensureSandboxImage(request.image, inner),
      );
    }
    throw error;
  }
}

function netnsPath(pid: number): string {
  return pid > 0 ? `/proc/${pid}/ns/net` : '';
}

function networkTarget(pod: Pod, containerId: string, netns: string): PodNetworkTarget {
  const { metadata } = pod;
  return {
    podUid: metadata.uid ?? '',
    namespace: metadata.namespace ?? 'default',
    name: metadata.name,
    containerId,
    netnsPath: netns,
    hostPorts: hostPortsOf(pod),
  };
}
