/** Explains a pod that has ended or is being deleted. */

import { controllerOf } from '../../../../agents/common/owners.ts';
import { isPodRejected } from '../../../../agents/common/rejected-pods.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import { kubectl } from '../common/commands.ts';
import { type Finding, fine, msSince, PATIENCE_MS } from '../common/diagnosis.ts';
import { refOf, refTo } from '../common/refs.ts';
import { explainExit } from './exits.ts';
import { containerCases, excerpt, lastEvent, type PodCase } from './pod-case.ts';
import { explainRejection } from './rejection.ts';
import { changeSpec, editCommand } from './remedies.ts';

/** The finding of a pod in the phase Succeeded or Failed. */
export function explainEnd(of: PodCase): Finding {
  const { pod, title } = of;
  const { phase, reason = '', message = '' } = pod.status ?? {};
  const node = pod.spec.nodeName ?? '';
  if (phase === 'Succeeded') {
    return fine('Completed', `${title} has run to completion on node ${node}`);
  }
  // Containers that were stopped for a deletion have not failed.
  if (pod.metadata.deletionTimestamp !== undefined && reason === '')
    return explainTermination(of, undefined);
  // Only a warning if the pod has a controller, which replaces it.
  const severity = controllerOf(pod) ? 'warning' : 'error';
  const clear = { text: 'Remove the ended pod', command: kubectl('delete', refOf(pod)) };
  const failure = (reason: string, cause: string, ...remedies: Remedy[]): Finding => {
    return {
      severity,
      reason,
      cause: `${title} ${cause.trimEnd()}`,
      remedies: [...remedies, clear],
    };
  };
  if (isPodRejected(pod)) {
    const found = explainRejection(of);
    return failure(found.reason, found.cause, ...(found.remedies ?? []));
  }
  if (reason === 'Evicted') {
    const [, resource] = /low on resource: ([\w-]+)/.exec(message) ?? [];
    if (!resource) {
      const remedy = {
        text: 'Raise the limit, or write less',
        command: editCommand(of.source),
      };
      return failure(reason, `was evicted for its use of disk space: ${message}`, remedy);
    }
    const what = resource === 'ephemeral-storage' ? 'disk space' : resource;
    const command = kubectl('describe', refTo('Node', undefined, node));
    const remedy = {
      text: `Free ${what} on the node. Pods that stay within their requests are evicted last`,
      command,
    };
    return {
      ...failure(reason, `was evicted because node ${node} ran low on ${what}`, remedy),
      evidence: [{ text: message }],
    };
  }
  if (reason === 'DeadlineExceeded') {
    const seconds = Number(pod.spec.activeDeadlineSeconds);
    const remedy = changeSpec(of, 'Allow more time', { activeDeadlineSeconds: 2 * seconds });
    return failure(reason, `was stopped at its activeDeadlineSeconds of ${seconds}`, remedy);
  }
  if (reason === 'Preempting')
    return failure('Preempted', `was preempted on node ${node} by a critical pod`);
  // The node stops sidecars after the others have ended, so their exit codes say nothing.
  const decisive = containerCases(of).filter(({ spec }) => spec.restartPolicy !== 'Always');
  const exit = reason === '' ? decisive.values().map(explainExit).find(Boolean) : undefined;
  return (
    exit ?? failure('PodFailed', `has failed: ${message || reason || 'its node gave no reason'}`)
  );
}

/** The finding of a pod that is being deleted. `ofNode` is the finding of its node, if that has failed. */
export function explainTermination(of: PodCase, ofNode: Finding | undefined): Finding {
  const { world, pod, title } = of;
  const { deletionTimestamp, deletionGracePeriodSeconds: grace } = pod.metadata;
  // Without a grace period only finalizers can hold the pod. `heldByFinalizers` explains those for
  // every kind.
  const isStuck = Number(grace) > 0 && msSince(world, deletionTimestamp) >= PATIENCE_MS;
  const force = {
    text: 'If its containers are certain to have stopped, remove the pod without its node',
    command: kubectl('delete', refOf(pod), '--force', '--grace-period=0'),
  };
  if (ofNode && Number(grace) > 0) {
    const cause = `${ofNode.cause}; the pod stays Terminating until the node confirms its end`;
    return { ...ofNode, cause, remedies: [...(ofNode.remedies ?? []), force] };
  }
  const failedKill = lastEvent(of, 'FailedKillPod');
  if (isStuck && failedKill) {
    const { nodeName } = pod.spec;
    const cause = `${title} is stuck terminating on node ${nodeName}: ${excerpt(failedKill.message)}`;
    const text = `On ${nodeName}, look for a container or a shim that hangs (state D or T)`;
    const remedies = [{ text, command: 'ps -eo stat,pid,args' }, force];
    return { severity: 'warning', reason: 'StuckTerminating', cause, remedies };
  }
  if (isStuck) {
    const cause = `${title} is stuck terminating: node ${pod.spec.nodeName} has not stopped its containers or unmounted its volumes`;
    return { severity: 'warning', reason: 'StuckTerminating', cause, remedies: [force] };
  }
  if (lastEvent(of, 'Preempted')) {
    return {
      severity: 'warning',
      reason: 'Preempted',
      cause: `${title} is preempted: a pod with a higher priority than its ${pod.spec.priority ?? 0} needs its room on node ${pod.spec.nodeName}`,
      remedies: [
        {
          text: 'Add a node, or give it a higher priorityClassName',
          command: 'kubectl get priorityclasses',
        },
      ],
    };
  }
  const why = lastEvent(of, 'TaintManagerEviction')
    ? "does not tolerate its node's NoExecute taint"
    : 'was deleted';
  return fine('Terminating', `${title} ${why}, and has ${grace ?? 0} s to stop`);
}
