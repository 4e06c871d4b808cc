/** Explains a pod that has a node, and containers that have not started. */

import type { Remedy } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import type { Event } from '../../../resources/generated/kinds.ts';
import { kubectl, kubectlIn, shell } from '../common/commands.ts';
import { type Finding, fine, unreadyMs } from '../common/diagnosis.ts';
import { eventEvidence } from '../common/lookups.ts';
import { refOf, refTo } from '../common/refs.ts';
import { startupAllowanceMs } from '../common/startup-probes.ts';
import { explainEnvironment, explainVolumeSource } from './config.ts';
import { explainImage } from './images.ts';
import { placementOf } from './placement.ts';
import {
  type ContainerCase,
  containerCases,
  excerpt,
  lastEvent,
  type PodCase,
} from './pod-case.ts';
import { changeContainer, editCommand, readLogs } from './remedies.ts';
import { explainClaimFailure } from './unscheduled.ts';

/** A start that takes longer is reported, even without a failure. */
const START_PATIENCE_MS = 600_000;
/** Attaching a volume and setting up the network may fail for a moment while a node starts. */
const RETRY_PATIENCE_MS = 15_000;
/** The conventional user `nonroot`. */
const NON_ROOT_UID = 65_532;
const SET_UP_FAILURES = ['FailedMount', 'FailedAttachVolume', 'FailedCreatePodSandBox'];
const EVENTS_SHOWN_MAX = 3;

/** The finding of a pod whose volumes or sandbox fail. Only Events report these failures. */
export function* explainSetUp(of: PodCase): Steps<Finding | undefined> {
  const { world, pod, title } = of;
  const lacksSandbox = findCondition(pod, 'PodReadyToStartContainers')?.status === 'False';
  const failures = setUpFailures(of);
  const mounts = failures.filter(({ reason }) => reason !== 'FailedCreatePodSandBox');
  if (!lacksSandbox && mounts.length === 0) return undefined;
  const root =
    (yield* explainVolumeSource(of, mounts.map(({ message }) => message).join('\n'))) ??
    (yield* explainClaimFailure(of));
  if (root) return root;
  const sandbox = failures.find((event) => !mounts.includes(event));
  const message = (sandbox ?? mounts[0])?.message;
  if (message === undefined) return undefined;
  const severity = unreadyMs(world, pod) < RETRY_PATIENCE_MS ? 'ok' : 'error';
  const node = pod.spec.nodeName ?? '';
  if (sandbox) {
    const why = excerpt(message.replace('Failed to create pod sandbox: ', ''));
    const cause = `${title} cannot start: node ${node} cannot create its sandbox: ${why}`;
    return { severity, reason: 'SandboxFailed', cause, remedies: [sandboxRemedy(of, message)] };
  }
  const [, volume, why] = /for volume "(.*?)" : (.*)/s.exec(message) ?? [];
  const cause = `${title} cannot start: ${volume ? `volume ${volume}` : 'a volume'} cannot be mounted on node ${node}: ${excerpt(why ?? message)}`;
  return { severity, reason: 'MountFailed', cause, remedies: [mountRemedy(of, message)] };
}

function sandboxRemedy({ pod, source }: PodCase, message: string): Remedy {
  const node = pod.spec.nodeName ?? '';
  if (pod.spec.securityContext?.sysctls && /sysctl|\/proc\/sys\//.test(message))
    return { text: 'Correct securityContext.sysctls of the pod', command: editCommand(source) };
  const [, driver] = /DRA driver (\S+) is not registered/.exec(message) ?? [];
  if (driver !== undefined) {
    return {
      text: `Start the DRA driver ${driver} on node ${node}. To see whether the driver's pod runs there`,
      command: shell('kubectl', 'get', 'pods', '-A', `--field-selector=spec.nodeName=${node}`),
    };
  }
  return { text: 'Look at the node', command: kubectl('describe', refTo('Node', undefined, node)) };
}

function mountRemedy({ pod, source }: PodCase, message: string): Remedy {
  const [, signer] = /waits for the signer (\S+)/.exec(message) ?? [];
  if (signer !== undefined) {
    return {
      text: `Start the signer ${signer}, or read its log if it runs. To list the certificate requests`,
      command: kubectlIn(pod.metadata.namespace, 'get', 'podcertificaterequests'),
    };
  }
  const text = message.includes('hostPath type check')
    ? `Create the path on node ${pod.spec.nodeName}, or correct the volume`
    : 'Correct the volume, or repair its storage';
  return { text, command: editCommand(source) };
}

/**
 * Returns the Events of mount and sandbox failures that may still last. A pod keeps its sandbox
 * when a mount is lost, but no container starts until the mount is back. So a failure is over if
 * anything has started since.
 */
function setUpFailures(of: PodCase): Event[] {
  const containers = containerCases(of);
  const sandbox = findCondition(of.pod, 'PodReadyToStartContainers');
  const starts = containers.map(
    ({ status: { state, lastState } }) =>
      (state?.running ?? state?.terminated ?? lastState?.terminated)?.startedAt,
  );
  if (sandbox?.status !== 'False') {
    if (!containers.some((one) => !one.status.state?.running && !hasCompleted(one))) return [];
    starts.push(sandbox?.lastTransitionTime);
  }
  return of.events.filter(
    ({ reason = '', lastTimestamp }) =>
      SET_UP_FAILURES.includes(reason) && starts.every((at) => !at || at < (lastTimestamp ?? '')),
  );
}

/** True for a container that has ended, and is not to run again. */
function hasCompleted({ pod, spec, status, list }: ContainerCase): boolean {
  const exit = status.state?.terminated;
  const policy = spec.restartPolicy ?? pod.spec.restartPolicy;
  if (!exit || policy === 'Never') return exit !== undefined;
  const isInit = list === 'initContainers' && spec.restartPolicy !== 'Always';
  return exit.exitCode === 0 && (isInit || policy === 'OnFailure');
}

/** The finding of a container that its node cannot create. */
export function* explainWaiting(of: ContainerCase): Steps<Finding | undefined> {
  const { waiting } = of.status.state ?? {};
  if (!waiting) return undefined;
  const { reason, message = '' } = waiting;
  // While the next attempt is in progress, only the Event shows why the previous one failed.
  const complaints = of.events.filter((one) => one.reason === 'Failed').map((one) => one.message);
  const found =
    explainImage(of) ?? (yield* explainEnvironment(of, [message, ...complaints].join('\n')));
  if (found) return found;
  if (reason !== 'CreateContainerConfigError' && reason !== 'CreateContainerError')
    return undefined;
  if (!message.includes('runAsNonRoot') && !message.includes('non-root policy')) {
    const cause = `${of.title} cannot start: ${of.noun} cannot be created: ${excerpt(message)}`;
    const remedies = [{ text: 'Correct the container', command: editCommand(of.source) }];
    return { severity: 'error', reason, cause, remedies };
  }
  const [, user] = /non-numeric user \((.*?)\)/.exec(message) ?? [];
  const fault = user ? `its image names the user ${user} without a number` : 'would run as root';
  const securityContext = { runAsUser: NON_ROOT_UID };
  return {
    severity: 'error',
    reason: 'RunsAsRoot',
    cause: `${of.title} cannot start: ${of.noun} has runAsNonRoot, but ${fault}`,
    remedies: [
      changeContainer(of, 'Run it as another user, one that the image allows', { securityContext }),
    ],
  };
}

/** The finding of a pod that is not ready, although nothing has failed. */
export function explainStarting(of: PodCase): Finding {
  const { world, pod, title } = of;
  const pending = containerCases(of).find((one) => !one.status.ready && !hasCompleted(one));
  const done = containerCases(of).find((one) => one.list === 'containers' && hasCompleted(one));
  if (done && !pending)
    return fine('Finishing', `${title} is not ready, because ${done.noun} has completed`);
  const isLate = unreadyMs(world, pod) >= START_PATIENCE_MS + startupAllowanceMs(pod);
  const isRunning = pending?.status.state?.running !== undefined;
  const logs = pending && isRunning ? [readLogs(pending)] : [];
  const describe = { text: 'Follow its Events', command: kubectl('describe', refOf(pod)) };
  const placement = placementOf(of);
  return {
    severity: isLate ? 'warning' : 'ok',
    reason: isLate ? 'SlowStart' : 'Starting',
    cause: `${title} ${isLate ? 'is slow to start' : 'is starting'} on node ${pod.spec.nodeName}: ${stageOf(of, pending)}`,
    evidence: [...of.events.slice(0, EVENTS_SHOWN_MAX).map(eventEvidence), ...placement.evidence],
    remedies: isLate ? [...logs, describe] : [],
  };
}

function stageOf(of: PodCase, pending: ContainerCase | undefined): string {
  if (!pending) return 'the node has not reported it as ready';
  const { noun, spec, status, list } = pending;
  if (status.state?.terminated) return `${noun} has ended, and waits to be started again`;
  if (!status.state?.running) {
    if (pending.events.length === 0 && lastEvent(of, 'WaitingForMemory'))
      return 'memory is short, so it waits for terminating pods to stop';
    const isPulling = lastEvent(pending, 'Pulling') && !lastEvent(pending, 'Pulled');
    return isPulling ? `image ${spec.image} is being pulled` : `${noun} is being created`;
  }
  if (list === 'initContainers' && spec.restartPolicy !== 'Always')
    return `${noun} has not finished`;
  return `${noun} has not passed its ${status.started ? 'readiness' : 'startup'} probe`;
}
