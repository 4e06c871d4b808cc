/**
 * Describes scheduler refusals that are due to the node itself: its cordon, taints, labels and
 * volumes.
 */

import { firstUntolerated, TAINT_UNINITIALIZED } from '../../../../agents/common/taints.ts';
import { nearMiss } from '../../../lib/near-miss.ts';
import { formatLabels } from '../../../resources/common/labels.ts';
import { claimsOf } from '../../../resources/common/protection.ts';
import { nodeOfLocalVolume } from '../../../resources/core/volumes/storage.ts';
import { RUN_CLOUD_CONTROLLER } from '../cluster/node.ts';
import { shell } from '../common/commands.ts';
import { lookUp } from '../common/lookups.ts';
import { listOf } from '../common/refs.ts';
import { nodesThat, type Obstacle, type Refused } from './refused.ts';
import { changeSpec } from './remedies.ts';

/** Nodes whose labels are searched for a near miss. */
const NODES_COMPARED_MAX = 200;

/** Describes a cordon (`spec.unschedulable`). */
export function cordon(refused: Refused): Obstacle {
  const node = refused.nodes[0]?.node;
  const command = shell('kubectl', 'uncordon', node?.metadata.name ?? 'NODE');
  const text = `${nodesThat(refused, 'is', 'are')} cordoned`;
  return {
    reason: 'NodeCordoned',
    text,
    remedies: [{ text: 'Let a node take pods again', command }],
  };
}

/** Describes the first taint that the pod does not tolerate. */
export function taint(refused: Refused): Obstacle {
  const { tolerations = [] } = refused.pod.spec;
  const node = refused.nodes[0]?.node;
  const [, key = '', value = ''] = /\{(.*): (.*)\}/.exec(refused.refusal.reason) ?? [];
  const { effect } =
    firstUntolerated(node?.spec.taints ?? [], tolerations, ['NoSchedule', 'NoExecute']) ?? {};
  const spelled = `${key}${value && `=${value}`}${effect ? `:${effect}` : ''}`;
  const text = `${nodesThat(refused, 'has', 'have')} the taint ${spelled}, which the pod does not tolerate`;
  if (key === TAINT_UNINITIALIZED) {
    const waits = `${nodesThat(refused, 'waits', 'wait')} for a cloud controller manager, with the taint ${key}`;
    return { reason: 'Uninitialized', text: waits, remedies: [RUN_CLOUD_CONTROLLER], node };
  }
  // Such a taint reports a condition of the node. Tolerating it would fix nothing.
  if (key.startsWith('node.kubernetes.io/'))
    return { reason: 'NodeUnavailable', text, remedies: [], node };
  const toleration = { key, ...(value ? { value } : { operator: 'Exists' }), effect };
  const remedies = [
    changeSpec(refused, 'Tolerate the taint', { tolerations: [...tolerations, toleration] }),
  ];
  if (node) {
    const command = shell('kubectl', 'taint', 'node', node.metadata.name, `${spelled}-`);
    remedies.push({ text: 'Or remove it from the node', command });
  }
  return { reason: 'UntoleratedTaint', text, remedies };
}

/**
 * Describes an unmatched nodeSelector. Undefined if a node matches it, so that the affinity is at
 * fault.
 */
export function missingLabel(refused: Refused): Obstacle | undefined {
  const { pod, nodes, isOne } = refused;
  const wanted = Object.entries(pod.spec.nodeSelector ?? {});
  const nowhere = wanted.filter(([key, value]) =>
    nodes.every(({ labels }) => labels[key] !== value),
  );
  const isMatched = nodes.some(({ labels }) =>
    wanted.every(([key, value]) => labels[key] === value),
  );
  if (wanted.length === 0 || isMatched) return undefined;
  const missing = nowhere.length > 0 ? nowhere : wanted;
  const spelled = formatLabels(Object.fromEntries(missing));
  const reason = 'NodeSelectorMismatch';
  if (isOne) return { reason, text: `it lacks the label ${spelled}`, remedies: [] };
  const present = nodes
    .slice(0, NODES_COMPARED_MAX)
    .flatMap(({ labels }) => Object.entries(labels));
  const meant = nearMiss(spelled, [...new Set(present.map((label) => label.join('=')))]);
  const labels = missing.map((label) => label.join('='));
  const command = shell(
    'kubectl',
    'label',
    '--overwrite',
    'node',
    nodes[0]?.name ?? 'NODE',
    ...labels,
  );
  const [key = '', value] = meant?.split('=') ?? [];
  const removed = Object.fromEntries(missing.map(([name]) => [name, null]));
  const change = meant
    ? changeSpec(refused, `Select ${meant}`, { nodeSelector: { ...removed, [key]: value } })
    : changeSpec(refused, 'Drop the requirement', { nodeSelector: removed });
  return {
    reason,
    text: `no node has the label ${spelled}, which its nodeSelector requires${meant ? ` (did you mean ${meant}?)` : ''}`,
    remedies: [change, { text: 'Or label a node', command }],
  };
}

/** Describes an unmatched required node affinity. */
export function nodeAffinity(refused: Refused): Obstacle {
  const required =
    refused.pod.spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  const terms = (required?.nodeSelectorTerms ?? []).map(
    ({ matchExpressions = [], matchFields = [] }) =>
      [...matchExpressions, ...matchFields]
        .map(
          ({ key, operator, values }) =>
            `${key} ${operator}${values ? ` (${listOf(values)})` : ''}`,
        )
        .join(' and '),
  );
  const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: null } };
  return {
    reason: 'NodeAffinityMismatch',
    text: `${refused.isOne ? 'it does not match' : 'no node matches'} the required node affinity ${terms.join(' or ')}`,
    remedies: [
      { text: 'Compare the labels of the nodes', command: 'kubectl get nodes --show-labels' },
      changeSpec(refused, 'Or drop the requirement', { affinity }),
    ],
  };
}

/**
 * Describes a conflict with a volume's node affinity or copies. Undefined for other volume
 * refusals.
 */
export function volumeNode({ world, pod, refusal, isOne }: Refused): Obstacle | undefined {
  if (refusal.reason.includes('no usable copy')) {
    const text = 'Let the pod run on a node with a copy in sync';
    const remedies = [{ text, command: 'skein volume list' }];
    return { reason: 'VolumeNodeConflict', text: refusal.reason, remedies };
  }
  if (!refusal.reason.includes('volume node affinity conflict')) return undefined;
  const places = claimsOf(pod).flatMap((name) => {
    const claim = lookUp(world, 'PersistentVolumeClaim', {
      namespace: pod.metadata.namespace,
      name,
    });
    if (typeof claim === 'string') return [];
    const volume = lookUp(world, 'PersistentVolume', { name: claim.spec.volumeName ?? '' });
    const node = typeof volume === 'string' ? undefined : nodeOfLocalVolume(volume);
    return node ? `the volume of claim ${name} is on node ${node}` : [];
  });
  const where = listOf(places) || 'its volume is tied to certain nodes';
  return {
    reason: 'VolumeNodeConflict',
    text: isOne ? where : `${where}, where the pod cannot run`,
    remedies: [{ text: 'Let the pod run where its volume is, or give it a new claim' }],
  };
}
