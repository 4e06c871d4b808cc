/** Who takes the samples of a probe: nodes, or pods on them. */

import { candidatePods } from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive, isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import type { Node, Pod } from '../../../../../agents/common/kinds.ts';
import { isWorker } from '../../../../../agents/common/node-role.ts';
import type { Client } from '../../../../client/types.ts';
import { isConditionTrue } from '../../../../resources/common/conditions.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import type { Target } from '../../kinds/injection.ts';
import { CHAOS_KINDS } from '../../kinds/kinds.ts';

export type Prober = {
  readonly nodeName: string;
  readonly target: Target;
  /** The failure domain: a zone or a node. Two probers should be in different domains. */
  readonly domain: string;
  readonly isReady: boolean;
};

export type PodChoice = {
  readonly namespace: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The container in which an `exec` check runs; '' means the pod's first. */
  readonly container?: string;
};

/**
 * The number of nodes that run a probe. A probe in pods gets this many probers even if its
 * namespace is at PROBERS_MAX.
 */
export const PROBERS = 2;
/** At most this many candidates are considered. */
const CANDIDATES_MAX = 200;
const ZONE_LABEL = 'topology.kubernetes.io/zone';
/** The actions of NodeChaos that leave a node's Skein process and its network alone. */
const HARMLESS_ACTIONS = ['drain', 'slow-disk', 'fill-disk', 'clock-shift'];

/**
 * Returns a test for nodes that are ready and not disturbed by a NodeChaos. Only such nodes may
 * probe, so that errors come from the application and not from the prober.
 */
export function healthyNodes(client: Client): (name: string) => boolean {
  const faults = client.informer(CHAOS_KINDS.NodeChaos);
  const disturbed = new Set(
    faults
      .list()
      .filter(({ spec }) => !HARMLESS_ACTIONS.includes(spec.action) && spec.process !== 'docker')
      .filter(({ status }) => status?.phase !== 'Finished' && status?.phase !== 'Paused')
      .flatMap(({ status }) => status?.experiment.containerRecords?.map(({ id }) => id) ?? []),
  );
  return (name) => {
    const node = client.informer('Node').get({ name });
    return node !== undefined && !disturbed.has(name) && isConditionTrue(node, 'Ready');
  };
}

/** Nodes as probers: replicas before workers, and those without taints first. */
export function nodeProbers(client: Client): Prober[] {
  const taints = ({ spec }: Node) => spec.taints?.length ?? 0;
  const nodes = client.informer('Node').scan();
  return [...nodes.filter((node) => isConditionTrue(node, 'Ready')).take(CANDIDATES_MAX)]
    .sort((a, b) => Number(isWorker(a)) - Number(isWorker(b)) || taints(a) - taints(b))
    .map(({ metadata: { name, labels } }) => ({
      nodeName: name,
      target: { id: name, selectorKey: '.' },
      domain: labels?.[ZONE_LABEL] ?? name,
      isReady: true,
    }));
}

/** The active pods that have the labels, up to CANDIDATES_MAX. */
export function podsWith(client: Client, { namespace, labels }: PodChoice): Pod[] {
  const isMatch = (pod: Pod) =>
    isPodActive(pod) && matchesLabelSelector({ matchLabels: labels }, pod.metadata.labels);
  const pods = candidatePods(client.informer('Pod'), namespace, labels);
  return [...pods.filter(isMatch).take(CANDIDATES_MAX)];
}

/**
 * The pods of `podsWith` as probers. If `choice` names a container, pods without it are left out.
 */
export function podProbers(client: Client, choice: PodChoice): Prober[] {
  return podsWith(client, choice).flatMap((pod) => {
    const { namespace = '', name, uid = '' } = pod.metadata;
    const { nodeName = '', containers, initContainers = [] } = pod.spec;
    const names = [...containers, ...initContainers].map((one) => one.name);
    const container = choice.container === '' ? names[0] : choice.container;
    if (container !== undefined && !names.includes(container)) return [];
    const target = {
      id: `${namespace}/${name}`,
      selectorKey: '.',
      pod: { namespace, name, uid },
      ...(container !== undefined && { container }),
    };
    return [{ nodeName, target, domain: nodeName, isReady: isPodReady(pod) }];
  });
}

/** Identifies a prober. */
export const proberKey = ({ id, pod }: Target): string => pod?.uid ?? id;

/**
 * Returns the probers to add; `kept` has the keys of the existing ones. If the candidates are pods,
 * all are used, since any of them may be the broken one. Nodes are added until there are PROBERS.
 * Earlier candidates are preferred. Pure.
 */
export function chooseProbers(candidates: readonly Prober[], kept: ReadonlySet<string>): Prober[] {
  const isKept = ({ target }: Prober) => kept.has(proberKey(target));
  if (candidates[0]?.target.pod) return candidates.filter((one) => !isKept(one));
  const chosen = candidates.filter(isKept);
  while (chosen.length < PROBERS) {
    const others = candidates.filter((one) => !chosen.includes(one));
    const next = others.find((one) => chosen.every(({ domain }) => domain !== one.domain));
    const prober = next ?? others[0];
    if (prober === undefined) break;
    chosen.push(prober);
  }
  return chosen.filter((one) => !isKept(one));
}
