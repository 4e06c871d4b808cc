/** Performs container actions in the runtime, and records the events that accompany them. */

import { messageOf } from '../../../../src/lib/errors.ts';
import { withTimeout } from '../common/deadlines.ts';
import { type EventText, podSubject } from '../common/events.ts';
import { containerSpec, podLabel, targetOf, uidOf } from '../common/pod-spec.ts';
import type { PodScope } from '../deps.ts';
import type { ContainerAction, ContainerMessage, RunRef, StopReason } from '../state/containers.ts';
import type { PodMessage } from '../state/protocol.ts';
import { type PodRecord, sandboxIPs } from '../state/record.ts';
import type { Effects } from '../state/step.ts';
import { unknownExit } from './container-state.ts';
import { endRun, exitOf, SIGKILL_EXIT_CODE } from './exits.ts';
import type { HookTarget } from './hooks.ts';
import { runPostStart } from './post-start.ts';
import { shouldRestart } from './restart-policy.ts';
import { startContainer } from './start-container.ts';
import { runPreStop, stopContainer } from './stop-container.ts';
import { imageOf } from './sync-containers.ts';

const KILLING_MESSAGES: Record<Exclude<StopReason, 'retry'>, (name: string) => string> = {
  'pod-terminating': (name) => `Stopping container ${name}`,
  'sandbox-lost': (name) => `Stopping container ${name}`,
  'volume-lost': (name) => `Container ${name} has lost the mount of a replicated volume`,
  'restart-all': (name) => `Container ${name} is stopped by a RestartAllContainers rule`,
  'definition-changed': (name) => `Container ${name} definition changed, will be restarted`,
  resized: (name) => `Container ${name} resize requires restart`,
  liveness: (name) => `Container ${name} failed liveness probe`,
  startup: (name) => `Container ${name} failed startup probe`,
  'post-start': () => 'FailedPostStartHook',
};

export const CONTAINER_EFFECTS: Effects<ContainerAction, PodScope> = {
  'start-container'({ name, restartCount }, { services, context, record, terminating }) {
    const { pod, sandbox, containers } = record;
    const spec = containerSpec(pod, name);
    if (sandbox.kind !== 'ready' || spec === undefined) return;
    const target = containers.get(targetOf(spec) ?? '')?.phase;
    const request = {
      pod,
      spec,
      restartCount,
      round: record.round?.count ?? 0,
      sandboxId: sandbox.id,
      podIPs: sandbox.ips,
      ...(target?.kind === 'running' && { targetId: target.id }),
    };
    context.pipe(
      (stopped) => startContainer(services, request, { stopped, terminating }),
      (outcome) => ({ kind: 'start-finished', name, restartCount, outcome }),
      () => ({ kind: 'start-finished', name, restartCount, outcome: { kind: 'cancelled' } }),
    );
  },

  'post-start'({ name, id, restartCount }, { services, context, record, terminating }) {
    const target = hookTarget(record, { name, id });
    if (target === undefined) return;
    const run = { ...target, restartCount };
    context.pipe(
      (stopped) => runPostStart(services, run, AbortSignal.any([stopped, terminating])),
      (result) => ({ kind: 'post-start-finished', name, id, result }),
      () => ({ kind: 'post-start-finished', name, id, result: 'failed' }),
    );
  },

  'back-off'({ name }, scope) {
    const message = `Back-off restarting failed container ${name} in pod ${podLabel(scope.record.pod)}`;
    recordEvent(scope, name, { type: 'Warning', reason: 'BackOff', message });
  },

  'image-back-off'({ name }, scope) {
    const image = imageOf(scope, name);
    const message = `Back-off pulling image "${image}"`;
    recordEvent(scope, name, { type: 'Normal', reason: 'BackOff', message });
    recordEvent(scope, name, {
      type: 'Warning',
      reason: 'Failed',
      message: 'Error: ImagePullBackOff',
    });
  },

  'resize-container'({ name, id, limits }, { services, context, record }) {
    const { runtime, groups, clock } = services;
    context.pipe(
      (signal) =>
        withTimeout('resize', { clock, signal }, async (inner) => {
          const before = record.containers.get(name)?.limits?.memoryBytes || Infinity;
          if (limits.memoryBytes < before) {
            await groups.checkMemoryLimit(record.pod, { id, name, limitBytes: limits.memoryBytes });
          }
          // The pod cgroup grows before its containers; `resize-pod` shrinks it after them.
          await groups.ensure(record.pod, { widen: true });
          await runtime
            .resize(id, limits, inner)
            // systemd clears memory.oom.group with each change of a scope, also one that fails.
            .finally(() => groups.configureContainer(uidOf(record.pod), id));
        }),
      () => ({ kind: 'resize-finished', name, id, limits }),
      (error) => ({ kind: 'resize-finished', name, id, limits, failure: messageOf(error) }),
    );
  },

  'resize-pod'(_, { services: { groups, clock }, context, record }) {
    context.pipe(
      (signal) =>
        withTimeout('resize', { clock, signal }, async () => {
          await groups.checkMemoryLimit(record.pod);
          await groups.ensure(record.pod);
        }),
      () => ({ kind: 'pod-resized' }),
      (error) => ({ kind: 'pod-resized', failure: messageOf(error) }),
    );
  },

  'pre-stop'({ name, id, graceMs }, { services, context, record }) {
    const target = hookTarget(record, { name, id });
    if (target === undefined) return;
    const finished = (): PodMessage => ({ kind: 'pre-stop-finished', name, id });
    context.pipe((signal) => runPreStop(services, target, graceMs, signal), finished, finished);
  },

  'stop-container'(action, scope) {
    const { name, id } = action;
    const target = hookTarget(scope.record, action);
    if (target === undefined) return;
    recordKilling(scope, name, action.reason);
    scope.context.pipe(
      async (signal) => {
        await stopContainer(scope.services, target, action, signal);
        return readExit(scope, { name, id, stopped: true }, signal);
      },
      (exited) => exited ?? stopFailed(scope, { name, id }, 'still running'),
      (error) => stopFailed(scope, { name, id }, messageOf(error)),
    );
  },

  'kill-container'({ name, id }, scope) {
    const { runtime, clock } = scope.services;
    scope.context.pipe(
      async (signal) => {
        await withTimeout('kill', { clock, signal }, (inner) => runtime.kill(id, inner));
        return readExit(scope, { name, id, stopped: true }, signal);
      },
      (exited) => exited ?? { kind: 'sync' },
      (error) => stopFailed(scope, { name, id }, messageOf(error)),
    );
  },

  'inspect-exit'(action, scope) {
    scope.context.pipe(
      (signal) => readExit(scope, action, signal),
      (exited) => exited ?? { kind: 'sync' },
      () => ({ kind: 'sync' }), // The next relist tries again.
    );
  },

  'unpause-container'({ id }, { services: { runtime, clock }, context }) {
    const call = { clock, signal: context.signal };
    void withTimeout('kill', call, (signal) => runtime.unpause(id, signal)).catch(() => {});
  },

  'remove-container'({ id }, { services: { runtime, clock }, context }) {
    const call = { clock, signal: context.signal };
    void withTimeout('remove', call, (signal) => runtime.remove(id, signal)).catch(() => {});
  },
};

/** Resolves with a `container-exited` message, or undefined if the container still runs. */
async function readExit(
  { services, record }: PodScope,
  { name, id, stopped }: RunRef & { readonly stopped: boolean },
  signal: AbortSignal,
): Promise<ContainerMessage | undefined> {
  const { runtime, clock } = services;
  const info = await withTimeout('inspect', { clock, signal }, (inner) =>
    runtime.inspect(id, inner),
  );
  if (info?.state === 'running') return undefined;
  if (info === undefined) await endRun(services, record.pod, id, signal);
  const phase = record.containers.get(name)?.phase;
  const startedAtMs = phase && 'startedAtMs' in phase ? phase.startedAtMs : 0;
  const exit = info
    ? await exitOf(services, record.pod, { name, info, stopped }, signal)
    : unknownExit(id, startedAtMs, clock.nowMs());
  return { kind: 'container-exited', name, exit };
}

function hookTarget(record: PodRecord, { name, id }: RunRef): HookTarget | undefined {
  const spec = containerSpec(record.pod, name);
  return spec && { pod: record.pod, spec, id, podIPs: sandboxIPs(record) };
}

function recordKilling(scope: PodScope, name: string, reason: StopReason): void {
  if (reason === 'retry') return;
  const container = scope.record.containers.get(name);
  const probeFailed = reason === 'liveness' || reason === 'startup';
  const restarts =
    probeFailed && container && shouldRestart(scope.record, container, SIGKILL_EXIT_CODE);
  const message = `${KILLING_MESSAGES[reason](name)}${restarts ? ', will be restarted' : ''}`;
  recordEvent(scope, name, { type: 'Normal', reason: 'Killing', message });
}

/** Records the kubelet's event for a container that does not stop, and returns the message. */
function stopFailed(
  scope: PodScope,
  run: { readonly name: string; readonly id: string },
  failure: string,
): PodMessage {
  const message = `Container ${run.name} does not stop: ${failure}`;
  recordEvent(scope, run.name, { type: 'Warning', reason: 'FailedKillPod', message });
  return { kind: 'stop-failed', ...run, failure };
}

function recordEvent({ services, record }: PodScope, name: string, event: EventText): void {
  services.events.record(podSubject(record.pod, name), event);
}
