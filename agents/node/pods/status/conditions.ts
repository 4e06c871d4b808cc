/** The pod conditions that the kubelet owns, with upstream's reasons and messages. Pure. */

import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import type { PodCondition } from '../../../common/kinds.ts';
import { containersOf } from '../common/pod-spec.ts';
import { isStatic } from '../common/static-pods.ts';
import { blocksInitialization, isReady } from '../containers/container-state.ts';
import { resizingContainers } from '../containers/resize.ts';
import { isRestartingAll, RESTART_ALL } from '../containers/restart-all.ts';
import { verifyHostUsers } from '../security/security-context.ts';
import { SHUTDOWN_MESSAGE } from '../state/pod.ts';
import type { PodRecord } from '../state/record.ts';

type ConditionState = { readonly ok: boolean; readonly reason?: string; readonly message?: string };

/**
 * PodReadyToStartContainers, Initialized, Ready, ContainersReady and PodScheduled. The transition time
 * of a condition whose status did not change is kept.
 */
export function conditionsOf(
  record: PodRecord,
  inputs: {
    readonly phase: string;
    readonly sandboxReady: boolean;
    readonly previous: readonly PodCondition[];
  },
  nowMs: number,
): PodCondition[] {
  const { previous } = inputs;
  const { generation } = record.pod.metadata;
  const condition = (type: string, state: ConditionState) => ({
    ...conditionOf(previous, type, state, nowMs),
    ...(generation && !isStatic(record.pod) ? { observedGeneration: generation } : {}),
  });
  const initialized = initializedState(record, inputs.phase, previous);
  const containersReady = containersReadyState(record, inputs.phase);
  const ready = readyState(record, containersReady);
  return [
    condition('PodReadyToStartContainers', sandboxState(record, inputs.sandboxReady)),
    condition('Initialized', initialized),
    condition('Ready', ready),
    condition('ContainersReady', containersReady),
    condition('PodScheduled', { ok: true }),
    ...restartingAll(record, inputs.phase).map((state) =>
      condition('AllContainersRestarting', state),
    ),
    ...resizeConditions(record, previous, nowMs),
    ...disruption(record, previous).map((state) => condition('DisruptionTarget', state)),
  ];
}

/** The status of the condition Ready. */
export function isPodReady(record: PodRecord, phase: string): boolean {
  return readyState(record, containersReadyState(record, phase)).ok;
}

/** PodResizePending and PodResizeInProgress, each with the generation that it is about. */
function resizeConditions(
  record: PodRecord,
  previous: readonly PodCondition[],
  nowMs: number,
): PodCondition[] {
  const { pod, resizePending, lifecycle } = record;
  const conditions: PodCondition[] = [];
  const add = (
    type: string,
    state?: Omit<ConditionState, 'ok'>,
    observedGeneration = pod.metadata.generation,
  ) =>
    conditions.push({
      ...conditionOf(previous, type, { ...state, ok: true }, nowMs),
      observedGeneration,
      // Written only along with another change of the condition.
      lastProbeTime: isoSeconds(nowMs),
    });
  if (resizePending) add('PodResizePending', resizePending);
  const changing = resizingContainers(record);
  const podResize = lifecycle.kind === 'active' ? record.podResize : undefined;
  if (changing.length > 0 || podResize) {
    const [failed] = changing.flatMap(({ resize }) => (resize?.kind === 'failed' ? resize : []));
    const message = podResize && 'failure' in podResize ? podResize.failure : failed?.message;
    const earlier = resizePending && previous.find(({ type }) => type === 'PodResizeInProgress');
    add(
      'PodResizeInProgress',
      message === undefined ? undefined : { reason: 'Error', message },
      earlier?.observedGeneration,
    );
  }
  return conditions;
}

/** AllContainersRestarting: only pods with such a rule have it. */
function restartingAll(record: PodRecord, phase: string): ConditionState[] {
  const rules = containersOf(record.pod).flatMap(({ spec }) => spec.restartPolicyRules ?? []);
  if (!rules.some(({ action }) => action === RESTART_ALL)) return [];
  if (phase === 'Succeeded') return [{ ok: false, reason: 'PodCompleted' }];
  if (phase === 'Failed') return [{ ok: false, reason: 'PodFailed' }];
  if (!isRestartingAll(record)) return [{ ok: false }];
  const message = 'container exited with restart policy rule';
  return [{ ok: true, reason: 'RestartAllContainersStarted', message }];
}

/** DisruptionTarget: set by node-pressure eviction, preemption and a shutdown of the machine. */
function disruption(record: PodRecord, previous: readonly PodCondition[]): ConditionState[] {
  const isActive = record.lifecycle.kind === 'active';
  const message = record.disruption ?? (isActive && record.shutdown && SHUTDOWN_MESSAGE);
  if (message) return [{ ok: true, reason: 'TerminationByKubelet', message }];
  // The pod survived a shutdown. Clear DisruptionTarget, so that a later failure is not blamed on
  // that shutdown.
  const old = previous.find(({ type }) => type === 'DisruptionTarget');
  return isActive && old?.message === SHUTDOWN_MESSAGE ? [{ ok: false }] : [];
}

function conditionOf(
  previous: readonly PodCondition[],
  type: string,
  state: ConditionState,
  nowMs: number,
): PodCondition {
  const status = state.ok ? 'True' : 'False';
  const old = previous.find((other) => other.type === type);
  const kept = old?.status === status ? old.lastTransitionTime : undefined;
  return {
    type,
    status,
    ...(state.reason ? { reason: state.reason } : {}),
    ...(state.message ? { message: state.message } : {}),
    lastTransitionTime: kept ?? isoSeconds(nowMs),
  };
}

function sandboxState({ pod, runtime }: PodRecord, ok: boolean): ConditionState {
  const message = ok || runtime !== 'docker' ? undefined : verifyHostUsers(pod);
  return { ok, ...(message && { reason: 'UserNamespacesUnsupported', message }) };
}

function initializedState(
  record: PodRecord,
  phase: string,
  previous: readonly PodCondition[],
): ConditionState {
  if (phase === 'Succeeded') return { ok: true, reason: 'PodCompleted' };
  // Initialized stays True during a restart of all containers.
  const was = previous.some(({ type, status }) => type === 'Initialized' && status === 'True');
  if (record.round && was) return { ok: true };
  const incomplete = [...record.containers.values()].filter(blocksInitialization);
  if (record.initialized || incomplete.length === 0) return { ok: true };
  const names = incomplete.map(({ name }) => name).join(' ');
  return {
    ok: false,
    reason: 'ContainersNotInitialized',
    message: `containers with incomplete status: [${names}]`,
  };
}

function containersReadyState(record: PodRecord, phase: string): ConditionState {
  if (phase === 'Succeeded') return { ok: false, reason: 'PodCompleted' };
  if (phase === 'Failed') return { ok: false, reason: 'PodFailed' };
  if (record.isHeldDown) {
    const message = 'a PodChaos with the action pod-failure has frozen the containers';
    return { ok: false, reason: 'ContainersNotReady', message };
  }
  const unready = [...record.containers.values()].filter(
    (container) =>
      (container.role === 'main' || container.role === 'sidecar') && !isReady(container),
  );
  if (unready.length === 0) return { ok: true };
  const names = unready.map(({ name }) => name).join(' ');
  return {
    ok: false,
    reason: 'ContainersNotReady',
    message: `containers with unready status: [${names}]`,
  };
}

function readyState({ pod, shutdown }: PodRecord, containersReady: ConditionState): ConditionState {
  if (!containersReady.ok) return containersReady;
  if (shutdown) return { ok: false, reason: 'NodeShutdown', message: 'The node is shutting down' };
  const problems: string[] = [];
  for (const { conditionType } of pod.spec.readinessGates ?? []) {
    const gate = findCondition(pod, conditionType);
    if (gate === undefined) {
      problems.push(
        `corresponding condition of pod readiness gate "${conditionType}" does not exist.`,
      );
    } else if (gate.status !== 'True') {
      problems.push(
        `the status of pod readiness gate "${conditionType}" is not "True", but ${gate.status}`,
      );
    }
  }
  if (problems.length === 0) return { ok: true };
  return { ok: false, reason: 'ReadinessGatesNotReady', message: problems.join(', ') };
}
