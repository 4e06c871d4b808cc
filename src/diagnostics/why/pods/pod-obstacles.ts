/**
 * Describes scheduler refusals that are due to other pods: ports, resources, spreading and
 * affinity.
 */

import { formatLabelSelector } from '../../../resources/common/labels.ts';
import {
  formatMilli,
  formatQuantity,
  quantityFromUnits,
} from '../../../resources/common/quantity.ts';
import { portsClash } from '../../../resources/core/pod/host-ports.ts';
import { kubectl } from '../common/commands.ts';
import { listOf, refOf, refTo, titleOf } from '../common/refs.ts';
import { ADD_NODE, nodesThat, type Obstacle, type Refused } from './refused.ts';
import { changeSpec, editCommand } from './remedies.ts';

const MIB = 2 ** 20;
/** Resources that every machine has. If a node offers none of one, its reservations use it all. */
const RESERVABLE = ['cpu', 'memory', 'ephemeral-storage'];

/** Describes a host port in use. Names the pod that holds it if the user may get that pod. */
export function hostPort(refused: Refused): Obstacle {
  const { world, info, nodes } = refused;
  const [node] = nodes;
  const taken = info.hostPorts.filter((port) => node?.portTaken(port) ?? true);
  const holder = node?.pods
    .values()
    .find(({ hostPorts }) =>
      hostPorts.some((held) => taken.some((port) => portsClash(held, port))),
    );
  const ref = holder && refTo('Pod', holder.pod.metadata.namespace, holder.pod.metadata.name);
  const by = ref && world.mayRead(ref) ? ` (on ${node?.name} by ${titleOf(ref)})` : '';
  const ports = listOf(taken.map(({ port, protocol }) => `${port}/${protocol}`));
  const text =
    'Run one such pod per node at most, or publish the port by a Service instead of hostPort';
  return {
    reason: 'HostPortTaken',
    text: `${nodesThat(refused, 'has', 'have')} host port ${ports} in use${by}`,
    remedies: [{ text, command: editCommand(refused.source) }],
  };
}

/** Describes a shortage, with the amounts of the node that has the most free. */
export function resources(refused: Refused): Obstacle {
  const { pod, info, nodes, refusal, isOne } = refused;
  const [, name] = /^Insufficient (.+)/.exec(refusal.reason) ?? [];
  if (name === undefined) {
    const limit = nodes[0] ? ` (${nodes[0].allocatable.get('pods') ?? 0})` : '';
    const text = `${nodesThat(refused, 'has', 'have')} reached the limit of pods${limit}`;
    return { reason: 'TooManyPods', text, remedies: [ADD_NODE] };
  }
  const reason = 'InsufficientResources';
  const asked = `it requests ${formatAmount(name, info.requests.get(name) ?? 0)} of ${name}`;
  const best = nodes.reduce((a, b) => (a && a.free(name) >= b.free(name) ? a : b), nodes[0]);
  const lower = { text: `Request less ${name}`, command: editCommand(refused.source) };
  if (!best)
    return { reason, text: `${asked}, more than any node has free`, remedies: [lower, ADD_NODE] };
  const total = best.allocatable.get(name) ?? 0;
  if (total === 0) {
    const remedy = RESERVABLE.includes(name)
      ? `Lower --kube-reserved, --system-reserved${name === 'cpu' ? '' : ', --eviction-hard'}: together they leave no ${name} to pods`
      : `Install the device plugin for ${name}, or add a node that has it`;
    return {
      reason,
      text: `${asked}, which ${isOne ? 'the node does not offer' : 'no node offers'}`,
      remedies: [{ text: remedy }],
    };
  }
  const free = formatAmount(name, Math.max(0, best.free(name)));
  const share = `${free} of ${formatAmount(name, total)}`;
  const text = isOne
    ? `${asked}, and ${share} is free`
    : `${asked}, and the most that is free is ${share}, on node ${best.name}`;
  const asking = pod.spec.containers.filter((one) => one.resources?.requests?.[name] !== undefined);
  // Offer a patch only for cpu or memory of a single container. Requests of other resources must
  // equal their limits, and several containers would have to divide the free amount.
  const isSimple = asking.length === 1 && ['cpu', 'memory'].includes(name) && best.free(name) > 0;
  const containers = [{ name: asking[0]?.name, resources: { requests: { [name]: free } } }];
  const remedies = [
    isSimple ? changeSpec(refused, `Request at most ${free}`, { containers }) : lower,
    {
      text: "Or see which pods have requested the rest of the node's capacity",
      command: kubectl('describe', refOf(best.node)),
    },
  ];
  return { reason, text, remedies };
}

/** Describes the topology spread constraints with DoNotSchedule. */
export function topologySpread(refused: Refused): Obstacle {
  const all = refused.pod.spec.topologySpreadConstraints ?? [];
  const hard = all.filter(({ whenUnsatisfiable }) => whenUnsatisfiable === 'DoNotSchedule');
  const keys = hard.map(({ topologyKey }) => topologyKey);
  const missing = keys.filter((key) => refused.nodes[0]?.labels[key] === undefined);
  const skews = hard.map(({ topologyKey, maxSkew }) => `maxSkew ${maxSkew} over ${topologyKey}`);
  const text = refused.refusal.reason.includes('missing required label')
    ? `${nodesThat(refused, 'lacks', 'lack')} the label ${listOf(missing)}, over which the pod must be spread`
    : `${nodesThat(refused, 'has', 'have')} too many matching pods for the spread constraint ${listOf(skews)}`;
  const topologySpreadConstraints = [
    ...all.map(({ minDomains: _, ...one }) => ({ ...one, whenUnsatisfiable: 'ScheduleAnyway' })),
    { $patch: 'replace' },
  ];
  const remedy = changeSpec(refused, 'Make the constraint a preference', {
    topologySpreadConstraints,
  });
  return { reason: 'TopologySpread', text, remedies: [remedy] };
}

/** Describes the pod's required affinity or anti-affinity, or that of another pod. */
export function podAffinity(refused: Refused): Obstacle {
  const { reason } = refused.refusal;
  if (reason.includes('existing pods')) {
    const text = `${nodesThat(refused, 'is', 'are')} in the topology domain of a pod whose required anti-affinity excludes this pod`;
    return { reason: 'PodAntiAffinity', text, remedies: [ADD_NODE] };
  }
  const isAnti = reason.includes('anti-affinity');
  const field = isAnti ? 'podAntiAffinity' : 'podAffinity';
  const rules = refused.pod.spec.affinity?.[field];
  const terms = rules?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
  const pods = listOf(
    terms.map(
      (term) => `${formatLabelSelector(term.labelSelector)} in the same ${term.topologyKey}`,
    ),
  );
  const softened = {
    requiredDuringSchedulingIgnoredDuringExecution: null,
    preferredDuringSchedulingIgnoredDuringExecution: [
      ...(rules?.preferredDuringSchedulingIgnoredDuringExecution ?? []),
      ...terms.map((podAffinityTerm) => ({ weight: 100, podAffinityTerm })),
    ],
  };
  const have = nodesThat(refused, 'has', 'have');
  return {
    reason: isAnti ? 'PodAntiAffinity' : 'PodAffinity',
    text: isAnti
      ? `${have} a pod with ${pods}, which its anti-affinity forbids`
      : `${have} no pod with ${pods}, which its affinity requires`,
    remedies: [
      changeSpec(refused, 'Make the rule a preference', { affinity: { [field]: softened } }),
    ],
  };
}

function formatAmount(resource: string, amount: number): string {
  if (resource === 'cpu') return formatMilli(amount);
  if (!/memory|storage|hugepages/.test(resource)) return `${amount}`;
  const rounded = amount < MIB ? amount : amount - (amount % MIB);
  return formatQuantity(quantityFromUnits(rounded, 'BinarySI'));
}
