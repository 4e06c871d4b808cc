/**
 * Finds weaknesses in a workload's configuration that make it vulnerable to faults, with their
 * remedies. Pure.
 */

import { kubectl, kubectlPatch, shell } from '../../../../../diagnostics/why/common/commands.ts';
import { formatLabelSelector } from '../../../../../resources/common/labels.ts';
import type { Advice } from '../report/report.ts';
import { nameOf, type PlacedWorkload, servedPorts } from './workloads.ts';

export type Weakness = Omit<Advice, 'faults'>;

type Found = Omit<Weakness, 'workload'> | undefined;

const HOSTNAME = 'kubernetes.io/hostname';
/**
 * With only two replicas, half of the requests would go to a lost node until the loss is noticed.
 */
const REPLICAS_ADVISED = 3;

export function weaknessesOf(workload: PlacedWorkload): Weakness[] {
  return [oneReplica, oneNode, noReadinessProbe, noBudget].flatMap((check) => {
    const found = check(workload);
    return found ? [{ ...found, workload: nameOf(workload) }] : [];
  });
}

function oneReplica(workload: PlacedWorkload): Found {
  const { kind, namespace, replicas, autoscaler, template } = workload;
  if (replicas !== 1) return undefined;
  const hasData =
    kind === 'StatefulSet' || template.spec.volumes?.some((one) => one.persistentVolumeClaim);
  const found = {
    weakness: 'OneReplica',
    problem: `${nameOf(workload)} has one replica, so nothing answers while that pod is away.`,
  } as const;
  if (hasData) {
    const remedy = 'It keeps data: turn on the replication of its program, and then add replicas';
    return { ...found, remedy, commands: [] };
  }
  const spread = pinOf(workload) || isSpread(workload) ? [] : [spreadCommand(workload)];
  if (autoscaler === undefined) {
    const commands = [...spread, kubectl('scale', workload, `--replicas=${REPLICAS_ADVISED}`)];
    return { ...found, remedy: 'Run several, on different nodes', commands };
  }
  const { name } = autoscaler.metadata;
  const object = { apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', namespace, name };
  const maxReplicas = Math.max(REPLICAS_ADVISED, autoscaler.spec.maxReplicas);
  const raise = kubectlPatch(object, { spec: { minReplicas: REPLICAS_ADVISED, maxReplicas } });
  return { ...found, remedy: "Raise its autoscaler's minimum", commands: [...spread, raise] };
}

function oneNode(workload: PlacedWorkload): Found {
  const { nodes } = workload;
  if (nodes.length < 2 || new Set(nodes).size > 1) return undefined;
  const found = {
    weakness: 'OneNode',
    problem: `All ${nodes.length} pods of ${nameOf(workload)} are on the node ${nodes[0]}.`,
  } as const;
  const pin = pinOf(workload);
  if (pin) return { ...found, remedy: `Remove the ${pin} that binds them to it`, commands: [] };
  const remedy = 'Spread them over the nodes; that takes at least two nodes';
  return { ...found, remedy, commands: [spreadCommand(workload)] };
}

/** The field that binds the pods to one node. */
function pinOf({ template: { spec } }: PlacedWorkload): string | undefined {
  if (spec.nodeName) return 'nodeName';
  return spec.nodeSelector?.[HOSTNAME] === undefined ? undefined : 'nodeSelector';
}

function isSpread({ template: { spec } }: PlacedWorkload): boolean {
  return Boolean(spec.topologySpreadConstraints?.length || spec.affinity?.podAntiAffinity);
}

function spreadCommand(workload: PlacedWorkload): string {
  const constraint = {
    maxSkew: 1,
    topologyKey: HOSTNAME,
    whenUnsatisfiable: 'DoNotSchedule',
    // Otherwise a lost node would count as the emptiest one, and `maxSkew` would keep its pods from
    // being scheduled on other nodes.
    nodeTaintsPolicy: 'Honor',
    labelSelector: workload.selector,
    ...(workload.kind === 'Deployment' && { matchLabelKeys: ['pod-template-hash'] }),
  };
  return patchPods(workload, { topologySpreadConstraints: [constraint] });
}

function noReadinessProbe(workload: PlacedWorkload): Found {
  const ports = servedPorts(workload);
  const [served] = ports;
  if (!served || ports.some(({ container }) => container.readinessProbe ?? container.startupProbe))
    return undefined;
  const readinessProbe = { tcpSocket: { port: served.containerPort }, periodSeconds: 2 };
  return {
    weakness: 'NoReadinessProbe',
    problem: `${nameOf(workload)} has no readiness probe, so a new pod gets requests before it can answer.`,
    remedy: 'Add one',
    commands: [
      patchPods(workload, { containers: [{ name: served.container.name, readinessProbe }] }),
    ],
  };
}

function noBudget(workload: PlacedWorkload): Found {
  const { kind, namespace, name, selector, hasBudget } = workload;
  if (hasBudget !== false || kind === 'DaemonSet') return undefined;
  const flags = [`--selector=${formatLabelSelector(selector)}`, '--max-unavailable=1'];
  return {
    weakness: 'NoBudget',
    problem: `${nameOf(workload)} has no PodDisruptionBudget, so drains may evict all of its pods at once.`,
    remedy: 'Add one',
    commands: [shell('kubectl', '-n', namespace, 'create', 'pdb', name, ...flags)],
  };
}

function patchPods(workload: PlacedWorkload, spec: object): string {
  return kubectlPatch(workload, { spec: { template: { spec } } }, 'strategic');
}
