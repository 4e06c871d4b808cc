/** Explains why nothing answers behind a Service: its address, its endpoints, its traffic policy. */

import { isManaged } from '../../../../agents/cluster/common/endpoint-pods.ts';
import { isPodReady } from '../../../../agents/cluster/common/pods.ts';
import { balancerCondition, ingressIps } from '../../../../agents/common/load-balancers.ts';
import { PROVIDED_IP_ANNOTATION } from '../../../../agents/common/node-addresses.ts';
import { keyOf } from '../../../client/keys.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Service } from '../../../resources/generated/kinds.ts';
import { kubectl, patching } from '../common/commands.ts';
import { conditionEvidence, diagnose, type Finding, isFault, isNew } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { readable, warningsOf } from '../common/lookups.ts';
import { listOf, refOf, titleOf } from '../common/refs.ts';
import { groupPods } from '../common/selected-pods.ts';
import { evaluateEndpoints, selectionOf } from './endpoints.ts';
import { evaluateApiAddress } from './probed/addresses.ts';
import { probeService } from './probed/path.ts';

const WITH_ENDPOINTS = [
  'Serving',
  'ServedByNodes',
  'HasEndpoints',
  'NoLocalEndpoint',
  'TargetPortMismatch',
];

export const serviceExplainer: Explainer<Service> = {
  mayHaveProblem: ({ spec }) => spec.type !== 'ExternalName',
  *explain(service, world) {
    const endpoints = yield* evaluateEndpoints(service, world);
    const address = yield* evaluateAddress(service, world);
    // With externalTrafficPolicy Local, a Service gets its address only when it has endpoints. The
    // missing address is then an effect, not the cause.
    const isEffect = address?.reason === 'LoadBalancerPending' && isFault(endpoints);
    const local = endpoints.reason === 'Serving' ? yield* evaluateLocal(service, world) : undefined;
    const found = (isEffect ? undefined : address) ?? local ?? endpoints;
    // The Service `kubernetes` is not probed, since the cluster writes its endpoints itself.
    const finding =
      keyOf(service) === 'default/kubernetes'
        ? (evaluateApiAddress(world) ?? found)
        : yield* withProbes(service, found, world);
    const evidence = [...(finding.evidence ?? []), ...warningsOf(world, service)];
    return diagnose(service, { ...finding, evidence });
  },
};

/** Probes confirm that a Service serves, or show that one with a warning fails. */
function* withProbes(service: Service, found: Finding, world: World): Steps<Finding> {
  if (!WITH_ENDPOINTS.includes(found.reason)) return found;
  const probed = yield* probeService(service, found, world);
  if (!isFault(found)) return probed;
  if (probed.severity !== 'error') return { ...found, missedProbe: probed.missedProbe };
  const isCause = found.reason === 'TargetPortMismatch' && probed.reason === 'NotListening';
  return isCause ? { ...found, severity: 'error', evidence: [{ text: probed.cause }] } : probed;
}

function* evaluateAddress(service: Service, world: World): Steps<Finding | undefined> {
  const { type, loadBalancerClass, externalTrafficPolicy } = service.spec;
  if (type !== 'LoadBalancer' || ingressIps(service).length > 0) return undefined;
  const condition = balancerCondition(service);
  const effect = `${titleOf(service)} gets no external address`;
  const pending = {
    severity: 'error',
    evidence: condition ? [conditionEvidence(condition)] : [],
  } as const;
  const edit = kubectl('edit', refOf(service));
  const cause = `${effect}: ${condition?.message}`;
  if (condition?.reason === 'PortConflict') {
    const remedies = [
      {
        text: 'Choose another port, or give the Service its own address from an AddressPool',
        command: edit,
      },
    ];
    return { ...pending, reason: 'PortTaken', cause, remedies };
  }
  if (condition?.reason === 'AllocationFailed') {
    const remedies = [{ text: 'Look at the pools', command: 'kubectl get addresspools -o yaml' }];
    return { ...pending, reason: 'NoPoolAddress', cause, remedies };
  }
  if (isNew(world, service)) return undefined;
  const absent = loadBalancerClass
    ? `no controller serves its loadBalancerClass ${loadBalancerClass}`
    : 'no load balancer has answered';
  return {
    ...pending,
    reason: 'LoadBalancerPending',
    cause: condition ? cause : `${effect}: ${absent}`,
    remedies: [
      ...(condition && externalTrafficPolicy === 'Local'
        ? [
            {
              text: 'Run a ready pod on a node that serves load balancers, or let traffic cross nodes',
              ...patching(refOf(service), { spec: { externalTrafficPolicy: 'Cluster' } }),
            },
          ]
        : []),
      ...(loadBalancerClass ? [] : yield* cloudRemedies(world)),
      {
        text: 'The built-in load balancer serves Services without a class, on replicas and trusted workers. It is off with --load-balancer off, and by default with --cloud-provider external',
      },
    ],
  };
}

/**
 * The remedy for nodes that leave load balancers to a cloud. Only a node with `--cloud-provider`
 * has PROVIDED_IP_ANNOTATION.
 */
function* cloudRemedies(world: World): Steps<Remedy[]> {
  const names = (yield* readable(world, 'Node'))
    .filter(({ metadata }) => metadata.annotations?.[PROVIDED_IP_ANNOTATION] !== undefined)
    .map(keyOf);
  if (names.length === 0) return [];
  const text = `With --cloud-provider external, node ${listOf(names)} leaves load balancers to the cloud: run a cloud controller manager that provides them, or add --load-balancer on`;
  return [{ text }];
}

function* evaluateLocal(service: Service, world: World): Steps<Finding | undefined> {
  if (service.spec.internalTrafficPolicy !== 'Local' || !isManaged(service)) return undefined;
  const tests = { all: () => true, ready: isPodReady };
  const { all, ready } = yield* groupPods(world, selectionOf(service), tests);
  // A node whose pod is starting will be served; tainted nodes are left out on purpose.
  const unserved = (yield* readable(world, 'Node'))
    .filter(({ metadata, spec }) => !all.nodes.has(metadata.name) && !spec?.taints?.length)
    .map(keyOf);
  if (unserved.length === 0 || ready.count === 0) return undefined;
  const change = patching(refOf(service), { spec: { internalTrafficPolicy: 'Cluster' } });
  return {
    severity: 'warning',
    reason: 'NoLocalEndpoint',
    cause: `${titleOf(service)} does not answer clients on node ${listOf(unserved)}: its internalTrafficPolicy is Local, and it has no pod there`,
    remedies: [{ text: 'Run a pod on every node, or let traffic cross nodes', ...change }],
  };
}
