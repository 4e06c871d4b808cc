/** The connections that NetworkPolicies allow to and from the workloads of one namespace. */

import { podEndpoint } from '../../../agents/node/policy/endpoint.ts';
import {
  type Direction,
  isolates,
  type Policy,
  parsePolicy,
} from '../../../agents/node/policy/policy.ts';
import { failure } from '../../api/status.ts';
import type { Client } from '../../client/types.ts';
import type { ObjectRef } from '../../contracts/diagnostics.ts';
import type { Reachability } from '../../contracts/views.ts';
import { abortError } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { runYielding, type Steps } from '../../lib/event-loop/time-budget.ts';
import { familyOf } from '../../lib/ip.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import type { Access } from '../types.ts';
import { type Isolated, openPorts } from './open-ports.ts';

type Context = {
  readonly client: Client;
  readonly clock: Clock;
  readonly networkPolicy: boolean;
  readonly access: Access;
  readonly signal: AbortSignal;
};

type Workload = Isolated & { readonly workload?: ObjectRef };

/** The most workloads from the namespace. As many again come from all other namespaces together. */
const WORKLOADS_MAX = 40;
/** The work grows with the square of the workloads times the ports that policies name. */
const COMPUTE_MS_MAX = 10_000;
/**
 * Addresses that stand for the Internet. They are reserved for documentation (RFC 5737, RFC 3849),
 * so only an ipBlock as wide as the Internet contains them.
 */
const OUTSIDE = { IPv4: '203.0.113.1', IPv6: '2001:db8::1' };
const READS = [
  { group: '', resource: 'pods' },
  { group: 'networking.k8s.io', resource: 'networkpolicies' },
];

/** Includes the other namespaces in which the user may list pods and policies. Rejects with ApiError. */
export async function answerReachability(
  context: Context,
  namespace: string,
): Promise<Reachability> {
  const { client, clock, access, signal } = context;
  for (const read of READS) access.require('list', { ...read, namespace });
  const kinds = ['Pod', 'Namespace', 'NetworkPolicy'] as const;
  await Promise.all(kinds.map((kind) => client.informer(kind).whenIndexed(signal)));
  return runYielding(limited(context, compute(context, namespace)), clock);
}

function* limited<T>({ clock, signal }: Context, steps: Steps<T>): Steps<T> {
  const endMs = clock.monotonicMs() + COMPUTE_MS_MAX;
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value;
    if (signal.aborted) throw abortError(signal);
    if (clock.monotonicMs() > endMs) {
      const remedy = 'ask about one connection with "skein why connection"';
      throw failure(504, 'Timeout', `the NetworkPolicies take too long to evaluate; ${remedy}`);
    }
    yield;
  }
}

function* compute(context: Context, namespace: string): Steps<Reachability> {
  const { client, access } = context;
  const isForeign = (name: string) =>
    name !== namespace && READS.every((read) => access.may('list', { ...read, namespace: name }));
  const foreignNames = new Set<string>();
  for (const { name } of client.informer('Namespace').keys()) {
    if (isForeign(name)) foreignNames.add(name);
    yield;
  }
  const own = yield* readWorkloads(client, new Set([namespace]));
  const foreign = yield* readWorkloads(client, foreignNames);
  const ip = OUTSIDE[familyOf(own[0]?.ip ?? OUTSIDE.IPv4)];
  const parties: Workload[] = [
    ...own.slice(0, WORKLOADS_MAX),
    ...foreign.slice(0, WORKLOADS_MAX),
    { ip, ingress: [], egress: [] },
  ];
  const allowed: Reachability['allowed'][number][] = [];
  for (const [from, sender] of parties.entries()) {
    for (const [to, receiver] of parties.entries()) {
      if (from === to || Math.min(from, to) >= Math.min(own.length, WORKLOADS_MAX)) continue;
      const ports = yield* openPorts(sender, receiver);
      if (ports.length > 0) allowed.push({ from, to, ports });
    }
  }
  const names = (policies: readonly Policy[]) =>
    policies.map(({ key }) => key.slice(key.indexOf('/') + 1));
  return {
    enforced: context.networkPolicy,
    truncated: Math.max(own.length, foreign.length) > WORKLOADS_MAX,
    parties: parties.map(({ workload, ingress, egress }) => ({
      ...(workload && { workload }),
      ingressPolicies: names(ingress),
      egressPolicies: names(egress),
    })),
    allowed,
  };
}

/** One pod with an IP for each workload; stops after one more than WORKLOADS_MAX. */
function* readWorkloads(client: Client, namespaces: ReadonlySet<string>): Steps<Workload[]> {
  const policies: Policy[] = [];
  for (const key of client.informer('NetworkPolicy').keys()) {
    const policy = namespaces.has(key.namespace ?? '') && client.informer('NetworkPolicy').get(key);
    if (policy) policies.push(parsePolicy(policy));
    yield;
  }
  const workloads = new Map<string, Workload>();
  for (const key of client.informer('Pod').keys()) {
    if (workloads.size > WORKLOADS_MAX) break;
    yield;
    const pod = namespaces.has(key.namespace ?? '') && client.informer('Pod').get(key);
    if (!pod || pod.metadata.deletionTimestamp) continue;
    const [endpoint, workload] = [podEndpoint(pod), workloadOf(pod)];
    const [ip] = endpoint.ips;
    if (ip === undefined || workloads.has(JSON.stringify(workload))) continue;
    const isolating = (direction: Direction) =>
      policies.filter((policy) => policy.rules[direction] && isolates(policy, endpoint));
    const namespace = client.informer('Namespace').get({ name: endpoint.namespace });
    workloads.set(JSON.stringify(workload), {
      workload,
      ip,
      endpoint,
      namespaceLabels: namespace?.metadata.labels ?? {},
      ingress: isolating('ingress'),
      egress: isolating('egress'),
    });
  }
  return [...workloads.values()];
}

/**
 * Returns the workload of a pod. A Deployment's name is derived from the ReplicaSet's name, so the
 * user needs no permission to read either object.
 */
function workloadOf({ metadata }: Pod): ObjectRef {
  const { namespace = '', labels, ownerReferences } = metadata;
  const self = { apiVersion: 'v1', kind: 'Pod', name: metadata.name };
  const { apiVersion, kind, name } = ownerReferences?.find((one) => one.controller) ?? self;
  if (kind === 'Node') return { ...self, namespace };
  const suffix = `-${labels?.['pod-template-hash']}`;
  return kind === 'ReplicaSet' && name.endsWith(suffix)
    ? { apiVersion, kind: 'Deployment', namespace, name: name.slice(0, -suffix.length) }
    : { apiVersion, kind, namespace, name };
}
