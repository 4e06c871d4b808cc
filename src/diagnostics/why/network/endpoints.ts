/** Checks the way from a Service to its pods: selector, readiness, targetPort, NetworkPolicies. */

import { isManaged, targetPortOf } from '../../../../agents/cluster/common/endpoint-pods.ts';
import { isPodActive, isPodReady } from '../../../../agents/cluster/common/pods.ts';
import { isIngressService } from '../../../../agents/cluster/ingress/decide-service.ts';
import { addBalancerIndexes, slicesOf } from '../../../../agents/common/load-balancers.ts';
import { isReadyButForItsNode } from '../../../../agents/common/node-health.ts';
import { podEndpoint } from '../../../../agents/node/policy/endpoint.ts';
import { type Policy, parsePolicy } from '../../../../agents/node/policy/policy.ts';
import { decideConnection } from '../../../../agents/node/policy/verdict.ts';
import { parseKey } from '../../../client/keys.ts';
import type { Client } from '../../../client/types.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { isServedByNodes } from '../../../resources/core/dns-service.ts';
import type { Pod, Service, ServicePort } from '../../../resources/generated/kinds.ts';
import { kubectl, patching, shell } from '../common/commands.ts';
import { type Finding, fine, isNew, unknown } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { mayReadAll, readable } from '../common/lookups.ts';
import { countOf, listOf, refOf, refTo, titleOf } from '../common/refs.ts';
import { groupPods, type Selection } from '../common/selected-pods.ts';
import { evaluateRefusal } from './refusals.ts';
import { evaluateSelector } from './selector.ts';
import { evaluateUnready } from './unready.ts';

/** The reason is `Serving` if the cluster's state shows no fault. */
export function* evaluateEndpoints(service: Service, world: World): Steps<Finding> {
  const title = titleOf(service);
  const { type, externalName, publishNotReadyAddresses } = service.spec;
  if (type === 'ExternalName')
    return (
      evaluateRefusal(service, world) ??
      fine('ExternalName', `${title} is an alias of ${externalName}`)
    );
  if (isServedByNodes(service))
    return fine('ServedByNodes', `Each node's resolver serves ${title}`);
  if (!isManaged(service)) return evaluateSlices(service, world);
  if (!mayReadAll(world, 'Pod', service.metadata.namespace))
    return unknown('PodsHidden', `You may not read the pods behind ${title}`);
  const { active, lastResort, ...groups } = yield* groupPods(world, selectionOf(service), {
    active: isPodActive,
    lastResort: (pod) => isPodActive(pod) && isReadyButForItsNode(pod),
    ready: (pod) =>
      isPodActive(pod) &&
      (isPodReady(pod) || Boolean(publishNotReadyAddresses && pod.status?.podIP)),
  });
  if (active.count === 0) return yield* evaluateSelector(service, world);
  const ready = groups.ready.count > 0 ? groups.ready : lastResort;
  if (ready.count === 0) return yield* evaluateUnready(service, active, world);
  const { sample } = ready;
  const fault =
    (yield* evaluateTargetPorts(service, sample)) ??
    (yield* evaluatePolicies(service, sample, world));
  const text = 'If a client gets no answer, ask about its connection';
  const target = `${service.metadata.name}.${service.metadata.namespace}:${service.spec.ports?.[0]?.port ?? 80}`;
  return (
    fault ?? {
      ...fine('Serving', `${title} sends to ${ready.count} of ${countOf(active.count, 'pod')}`),
      evidence: sample.map((pod) => ({
        text: `${titleOf(pod)} is an endpoint`,
        object: refOf(pod),
      })),
      remedies: [{ text, command: shell('skein', 'why', 'connection', 'NAMESPACE/POD', target) }],
    }
  );
}

/** The pods of a Service that has a selector. */
export function selectionOf({ metadata, spec }: Service): Selection {
  return { namespace: metadata.namespace, selector: { matchLabels: spec.selector ?? {} } };
}

function evaluateSlices(service: Service, world: World): Finding {
  const title = titleOf(service);
  const { namespace = '', name } = service.metadata;
  if (!mayReadAll(world, 'EndpointSlice', namespace))
    return unknown('EndpointsHidden', `You may not read the EndpointSlices of ${title}`);
  addBalancerIndexes(world.client as Client);
  const ready = slicesOf(world.client as Client, service)
    .flatMap(({ endpoints }) => endpoints ?? [])
    .filter(({ conditions }) => conditions?.ready !== false);
  if (ready.length > 0)
    return fine('HasEndpoints', `${title} sends to ${countOf(ready.length, 'endpoint')}`);
  const severity = isNew(world, service) ? 'ok' : 'warning';
  if (isIngressService(service)) {
    const cause = `No node's proxy listens behind ${title}, which exposes Ingresses or Gateways`;
    const remedies = [
      { text: 'On the nodes, read the health check "ingress"', command: 'skein status' },
    ];
    return { severity, reason: 'NoEndpoints', cause, remedies };
  }
  return {
    severity,
    reason: 'NoEndpoints',
    cause: `${title} has no selector, and no EndpointSlice gives it a ready endpoint`,
    remedies: [
      { text: 'Select its pods', command: kubectl('set selector', refOf(service), `app=${name}`) },
    ],
  };
}

function* evaluateTargetPorts(service: Service, pods: readonly Pod[]): Steps<Finding | undefined> {
  const { ports = [] } = service.spec;
  const containers = pods.flatMap(({ spec }) => spec.containers);
  const declared = containers.flatMap((container) => container.ports ?? []);
  const numbers = new Set(declared.map(({ containerPort }) => containerPort));
  let unnamed: ServicePort | undefined;
  let hitsOne = false;
  for (const port of ports) {
    const targets = pods.flatMap((pod) => targetPortOf(pod, port) ?? []);
    if (targets.length === 0) unnamed ??= port;
    hitsOne ||= targets.some((target) => numbers.has(target));
    yield;
  }
  // Containers may listen on ports that they do not declare. So a numeric targetPort is reported
  // only if all containers declare ports and the Service targets none of them. A headless Service
  // is exempt, since it may exist only for its DNS names.
  const missesAll =
    !hitsOne &&
    service.spec.clusterIP !== 'None' &&
    containers.every((container) => container.ports?.length);
  const wrong = unnamed ?? (missesAll ? ports[0] : undefined);
  if (!wrong) return undefined;
  const names = declared.map(
    ({ name, containerPort }) => `${containerPort}${name ? ` (${name})` : ''}`,
  );
  const path = `/spec/ports/${ports.indexOf(wrong)}/targetPort`;
  const { protocol = 'TCP' } = wrong;
  const offered = declared.find((one) => (one.protocol ?? 'TCP') === protocol);
  const patch = [{ op: 'replace', path, value: offered?.containerPort ?? wrong.port }];
  return {
    severity: unnamed ? 'error' : 'warning',
    reason: unnamed ? 'TargetPortNotFound' : 'TargetPortMismatch',
    cause: `${titleOf(service)} sends port ${wrong.port} to targetPort ${wrong.targetPort}, but its pods declare ${listOf([...new Set(names)]) || 'no port'}`,
    remedies: [
      offered === undefined && declared.length > 0
        ? {
            text: `The pods declare no ${protocol} port: declare it, or correct the Service's protocol`,
          }
        : {
            text: 'Send to the port on which the pods listen',
            ...patching(refOf(service), patch, 'json'),
          },
    ],
  };
}

/**
 * Finds NetworkPolicies that admit no client at all. Whether they admit a particular client is left
 * to `skein why connection`.
 */
function* evaluatePolicies(
  service: Service,
  pods: readonly Pod[],
  world: World,
): Steps<Finding | undefined> {
  const { namespace } = service.metadata;
  if (!mayReadAll(world, 'NetworkPolicy', namespace)) return undefined;
  const policies: Policy[] = [];
  for (const policy of yield* readable(world, 'NetworkPolicy', namespace)) {
    policies.push(withAnyPeer(parsePolicy(policy)));
    yield;
  }
  const { ports = [] } = service.spec;
  const denying = new Set<string>();
  for (const pod of policies.length > 0 ? pods : []) {
    const endpoint = podEndpoint(pod);
    const [ip] = endpoint.ips;
    if (ip === undefined) return undefined;
    for (const one of ports) {
      const port = targetPortOf(pod, one) ?? one.port;
      const connection = {
        from: { ip: '' },
        to: { ip, endpoint },
        protocol: one.protocol ?? 'TCP',
        port,
      };
      const verdict = decideConnection(connection, 'ingress', { policies, aliases: [] });
      if (verdict.kind !== 'denied') return undefined;
      for (const key of verdict.policies) denying.add(key);
      yield;
    }
  }
  const [first] = denying;
  if (first === undefined) return undefined;
  const policy = refTo('NetworkPolicy', namespace, parseKey(first).name);
  const targets = listOf(ports.map(({ targetPort, protocol }) => `${targetPort}/${protocol}`));
  return {
    severity: 'error',
    reason: 'BlockedByPolicy',
    cause: `NetworkPolicy ${listOf([...denying])} admits no client to the pods of ${titleOf(service)} on ${targets}`,
    evidence: [{ text: "Policies match the pod's port, not the Service's", object: policy }],
    remedies: [
      {
        text: `Add an ingress rule for the clients and ${targets}`,
        command: kubectl('edit', policy),
      },
    ],
    culprit: policy,
  };
}

function withAnyPeer(policy: Policy): Policy {
  const ingress = policy.rules.ingress?.map((rule) => ({ ...rule, peers: 'all' as const }));
  return { ...policy, rules: { ...policy.rules, ingress } };
}
