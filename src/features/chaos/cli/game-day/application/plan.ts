/** The GameDay of `skein chaos try`, built from a workload and its dependencies. Pure. */

import { SkeinError } from '../../../../../lib/errors.ts';
import type { Service } from '../../../../../resources/generated/kinds.ts';
import type { GameDay } from '../../../kinds/game-day.ts';
import type { GameDayFault, SteadyProbe } from '../../../kinds/schemas/game-day.ts';
import { LEADER_FAULT, type LeftOut, NO_DEPENDENCIES } from '../report/report.ts';
import {
  hasSelector,
  nameOf,
  type PlacedWorkload,
  type ServedPort,
  servedPorts,
} from './workloads.ts';

export type PlanOptions = {
  /** The duration of each fault that has one. */
  readonly durationSeconds: number;
  readonly maxErrorPercent: number;
  /** Forces an HTTP probe with this path. Default: the path of the readiness probe, or `/`. */
  readonly path?: string | undefined;
  /** The names of faults to leave out, or the groups `node`, `pod`, `leader` and `dependencies`. */
  readonly skip: readonly string[];
  readonly seed?: number | undefined;
};

export type Plan = { readonly gameDay: GameDay; readonly leftOut: readonly LeftOut[] };

type Groups = Readonly<Record<string, readonly (GameDayFault | LeftOut)[]>>;

const REQUESTS_PROBE = 'requests';
const NODE_FAULT = 'lose-node';
/**
 * A node takes about 4 s to confirm that it is isolated, and the partition begins a little after
 * the duration starts to count.
 */
const NODE_FAULT_SECONDS_MIN = 6;
const DEPENDENCIES_MAX = 10;
const DELAY = '200ms';
const HTTP_PORTS = [80, 3000, 8000, 8080];

/** Throws config-invalid for a workload that cannot be tested. */
export function planGameDay(
  workload: PlacedWorkload,
  dependencies: readonly Service[],
  options: PlanOptions,
): Plan {
  const { namespace, name, nodes } = workload;
  if (nodes.length === 0) {
    const problem = `${nameOf(workload)} has no running pod, or you may not list its pods`;
    throw new SkeinError(
      'config-invalid',
      `${problem}; see skein why ${nameOf(workload)} -n ${namespace}`,
    );
  }
  const duration = `${options.durationSeconds}s`;
  const requests = requestProbe(workload, options);
  const ofDependencies = dependencyFaults(workload, dependencies, duration);
  // The node comes first, since any other fault may move the pods away from it.
  const groups: Groups = {
    node: [
      {
        name: NODE_FAULT,
        kind: 'NodeChaos',
        spec: { action: 'partition', target: { nodes: [busiest(nodes)] }, duration },
      },
    ],
    pod: [
      {
        name: 'kill-pod',
        kind: 'PodChaos',
        spec: { action: 'pod-kill', mode: 'one', selector: selectorOf(workload) },
      },
    ],
    leader: [
      {
        name: LEADER_FAULT,
        kind: 'NodeChaos',
        spec: { action: 'kill', target: { role: 'leader' } },
      },
    ],
    dependencies: [...ofDependencies.faults, ...ofDependencies.leftOut],
  };
  const { faults, leftOut } = applySkip(groups, options.skip);
  if (
    options.durationSeconds < NODE_FAULT_SECONDS_MIN &&
    faults.some((one) => one.name === NODE_FAULT)
  ) {
    throw new SkeinError(
      'config-invalid',
      `--duration: ${duration} is too short to prove that ${NODE_FAULT} has isolated the node; give at least ${NODE_FAULT_SECONDS_MIN}s, or add --skip node`,
    );
  }
  const spec = {
    steadyState: [...(requests ? [requests] : []), ...readyProbes(workload)],
    faults,
    onFailure: 'Continue' as const,
    ...(options.seed !== undefined && { seed: options.seed }),
  };
  const unprobed: LeftOut = {
    fault: REQUESTS_PROBE,
    reason: 'No Service selects a TCP port of its pods, so only their readiness is checked.',
    optional: true,
  };
  return {
    gameDay: {
      apiVersion: 'skein.io/v1',
      kind: 'GameDay',
      metadata: { name: `try-${name}`, namespace },
      spec,
    },
    leftOut: [...(requests ? [] : [unprobed]), ...leftOut],
  };
}

/** Throws config-invalid for a word that names neither a group nor a fault. */
function applySkip(groups: Groups, skip: readonly string[]) {
  const faults: GameDayFault[] = [];
  const leftOut: LeftOut[] = [];
  const known = new Set(Object.keys(groups));
  for (const [group, members] of Object.entries(groups)) {
    for (const member of members) {
      const fault = 'name' in member ? member.name : member.fault;
      known.add(fault);
      if (skip.includes(group) || skip.includes(fault)) {
        if (fault !== NO_DEPENDENCIES)
          leftOut.push({ fault, reason: 'It is named by --skip.', optional: true });
      } else if ('name' in member) faults.push(member);
      else leftOut.push(member);
    }
  }
  const unknown = skip.find((word) => !known.has(word));
  if (unknown === undefined) return { faults, leftOut };
  throw new SkeinError(
    'config-invalid',
    `--skip: "${unknown}" is none of ${[...known].join(', ')}`,
  );
}

function requestProbe(workload: PlacedWorkload, options: PlanOptions): SteadyProbe | undefined {
  const ports = servedPorts(workload);
  const served = ports.find(isHttp) ?? ports[0];
  if (served === undefined && options.path !== undefined) {
    throw new SkeinError(
      'config-invalid',
      `--path: no Service selects a TCP port of ${nameOf(workload)}`,
    );
  }
  if (served === undefined) return undefined;
  const address = `${served.service.metadata.name}:${served.port.port}`;
  const limits = { timeout: '2s', maxErrorPercent: options.maxErrorPercent };
  if (!isHttp(served) && options.path === undefined)
    return { name: 'connections', tcp: { address }, ...limits };
  const path = options.path ?? httpCheckOf(served)?.path;
  const url = `http://${address}/${(path ?? '').replace(/^\//, '')}`;
  // Without a known path, `/` may not exist. Any status below 500 still shows that the server
  // works.
  return {
    name: REQUESTS_PROBE,
    http: { url, ...(path === undefined && { statusCode: '200-499' }) },
    ...limits,
  };
}

/**
 * Readiness is probed too, because an outage can be too short to exceed the limit on failed
 * requests.
 */
function readyProbes({ kind, name }: PlacedWorkload): SteadyProbe[] {
  return [
    {
      name: 'one-ready',
      ready: { kind, name, minReady: 1 },
      mode: 'Continuous',
    },
    { name: 'all-ready', ready: { kind, name } },
  ];
}

function isHttp(served: ServedPort): boolean {
  const { name = '', appProtocol = name, port } = served.port;
  const check = httpCheckOf(served);
  if (check !== undefined) return check.scheme !== 'HTTPS';
  if (/^(https|grpc|tls)/.test(appProtocol)) return false;
  return (
    /^(http|web)(-|$)/.test(appProtocol) ||
    [port, served.containerPort].some((one) => HTTP_PORTS.includes(one))
  );
}

/** The container's own HTTP probe of that port. */
function httpCheckOf({ container, containerPort }: ServedPort) {
  const name = container.ports?.find((one) => one.containerPort === containerPort)?.name;
  return [container.readinessProbe?.httpGet, container.livenessProbe?.httpGet].find(
    (check) => check !== undefined && [name, containerPort].includes(check.port),
  );
}

function dependencyFaults(
  workload: PlacedWorkload,
  services: readonly Service[],
  duration: string,
) {
  const faults: GameDayFault[] = [];
  const leftOut: LeftOut[] = [];
  for (const service of services) {
    const { name, namespace = '' } = service.metadata;
    const isForeign = namespace !== workload.namespace;
    const suffix = `${name}${isForeign ? `-${namespace}` : ''}`.slice(0, 57).replace(/-+$/, '');
    if (!hasSelector(service) || faults.length >= 2 * DEPENDENCIES_MAX) {
      const reason = hasSelector(service)
        ? `Only ${DEPENDENCIES_MAX} dependencies are tried.`
        : `The Service ${name} selects no pods.`;
      leftOut.push({ fault: `cut-${suffix}`, reason });
      continue;
    }
    const between = () => ({
      mode: 'all',
      selector: selectorOf(workload),
      direction: 'to',
      duration,
      target: {
        mode: 'all',
        selector: { namespaces: [namespace], labelSelectors: service.spec.selector },
      },
    });
    faults.push(
      { name: `cut-${suffix}`, kind: 'NetworkChaos', spec: { action: 'partition', ...between() } },
      {
        name: `delay-${suffix}`,
        kind: 'NetworkChaos',
        spec: { action: 'delay', delay: { latency: DELAY }, ...between() },
      },
    );
  }
  if (services.length === 0) {
    const reason =
      'Its arguments, variables and ConfigMaps name no Service. Give one with --dependency.';
    leftOut.push({ fault: NO_DEPENDENCIES, reason, optional: true });
  }
  return { faults, leftOut };
}

function selectorOf({ selector: { matchLabels, matchExpressions } }: PlacedWorkload): object {
  return {
    ...(matchLabels && { labelSelectors: matchLabels }),
    ...(matchExpressions && { expressionSelectors: matchExpressions }),
  };
}

/** The node with the most pods. Ties are broken by name. */
function busiest(nodes: readonly string[]): string | undefined {
  const groups = [...Map.groupBy(nodes.toSorted(), (node) => node).values()];
  return groups.sort((a, b) => b.length - a.length)[0]?.[0];
}
