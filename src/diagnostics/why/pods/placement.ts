/** Explains why a pod is on its node. */

import { controllerOf } from '../../../../agents/common/owners.ts';
import type { Evidence } from '../../../contracts/diagnostics.ts';
import { formatLabels } from '../../../resources/common/labels.ts';
import type { Finding } from '../common/diagnosis.ts';
import { refOf, refTo } from '../common/refs.ts';
import { containerCases, lastEvent, type PodCase } from './pod-case.ts';

/** The finding of a pod that runs and is ready. */
export function explainPlacement(of: PodCase): Finding {
  const { why, evidence } = placementOf(of);
  const restarts = containerCases(of).flatMap(({ noun, status: { restartCount, lastState } }) => {
    const last = lastState?.terminated;
    if (!last) return [];
    const text = `${noun} has restart count ${restartCount}; its last exit code was ${last.exitCode} (${last.reason})`;
    return { text, ...(last.finishedAt && { time: last.finishedAt }) };
  });
  const cause = `${of.title} runs on node ${of.pod.spec.nodeName}: ${why}`;
  return { severity: 'ok', reason: 'Running', cause, evidence: [...evidence, ...restarts] };
}

/** The reason for the choice of the node, and the scheduler's record of it. */
export function placementOf(of: PodCase): { why: string; evidence: Evidence[] } {
  const { world, pod } = of;
  const placed = `${pod.metadata.name} was placed on ${pod.spec.nodeName}, `;
  const decision = world.journal
    .read({ topic: 'scheduling', subject: refOf(pod) })
    .find(({ subject, text }) => subject.uid === pod.metadata.uid && text.startsWith(placed));
  const scores = (decision?.details ?? []).flatMap((text) => {
    const object = refTo('Node', undefined, text.split(':')[0] ?? '');
    return world.mayRead(object) ? { text, object } : [];
  });
  const evidence: Evidence[] = decision
    ? [{ text: decision.text, time: decision.time }, ...scores]
    : [];
  const { nodeSelector, affinity, schedulerName } = pod.spec;
  if (nodeSelector)
    evidence.push({ text: `its nodeSelector requires ${formatLabels(nodeSelector)}` });
  const owner = controllerOf(pod);
  if (owner?.kind === 'Node') return { why: 'it is a static pod of that node', evidence };
  if (owner?.kind === 'DaemonSet') {
    return { why: `DaemonSet ${owner.name} runs a pod on each node that it selects`, evidence };
  }
  if (affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution) {
    evidence.push({ text: 'its required node affinity limits the choice' });
  }
  if (decision)
    return { why: `the scheduler chose it, ${decision.text.slice(placed.length)}`, evidence };
  if (lastEvent(of, 'Scheduled')) return { why: `${schedulerName} chose it`, evidence };
  const isWritten = pod.metadata.managedFields?.some((entry) => {
    const spec = (entry as { fieldsV1?: { 'f:spec'?: object } }).fieldsV1?.['f:spec'];
    return spec !== undefined && 'f:nodeName' in spec && 'f:containers' in spec;
  });
  if (isWritten) return { why: 'its spec.nodeName names that node', evidence };
  return { why: 'the decision for that node is no longer on record', evidence };
}
