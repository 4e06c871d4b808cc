/** Conditions on the cluster after the end of all faults. */

import type { Pod } from '../../../agents/common/kinds.ts';
import { leaseOf } from '../../../src/resources/core/pod/fencing-lease.ts';
import { firstTwice } from './laws.ts';
import type { Machine } from './machine.ts';
import { DUD, WRITER } from './users.ts';
import { type ClusterView, controllerUid, isLive, isMember, isReady } from './view.ts';

export type Settled = {
  readonly view: ClusterView;
  /** The running machines; the others have failed for good. */
  readonly machines: readonly Machine[];
};

/** Returns the first condition that does not hold yet; undefined if all do. */
export function whatIsAmiss(settled: Settled): string | undefined {
  return (
    amissWithNodes(settled) ??
    amissWithPods(settled) ??
    amissWithReplicas(settled) ??
    amissWithEndpoints(settled) ??
    amissWithOwners(settled) ??
    amissWithContainers(settled)
  );
}

function amissWithNodes({ view, machines }: Settled): string | undefined {
  const living = new Set(machines.map(({ node }) => node));
  const nodes = view.list('nodes');
  const missing = machines.find(({ node }) =>
    nodes.every(({ metadata }) => metadata.name !== node),
  );
  if (missing !== undefined) return `${missing.node} has no Node`;
  for (const { metadata, spec, status } of nodes) {
    const { name } = metadata;
    const ready = status?.conditions?.find(({ type }) => type === 'Ready')?.status;
    if (living.has(name) !== (ready === 'True')) return `${name} is Ready=${ready}`;
    if (!living.has(name)) continue;
    if (spec.podCIDR === undefined) return `${name} has no pod subnet`;
    if ((spec.taints ?? []).length > 0) return `${name} has taints ${JSON.stringify(spec.taints)}`;
  }
  return undefined;
}

function amissWithPods({ view, machines }: Settled): string | undefined {
  const living = new Set(machines.map(({ node }) => node));
  const pods = view.list('pods');
  const isWriter = ({ metadata }: Pod) => metadata.labels?.['app'] === WRITER;
  // The volume of a pod on a failed machine stays in use, and its next pod waits.
  const isVolumeTaken = pods.some(
    (pod) => isWriter(pod) && pod.spec.nodeName && !living.has(pod.spec.nodeName),
  );
  for (const pod of pods) {
    if (isVolumeTaken && isWriter(pod) && !pod.spec.nodeName) continue;
    const { name, deletionTimestamp } = pod.metadata;
    const { nodeName = 'no node' } = pod.spec;
    // Without a fencing lease nobody knows that it has ended: its name stays taken.
    const waitsForNode = isWriter(pod) || (isMember(pod) && leaseOf(pod) === undefined);
    if (waitsForNode && !living.has(nodeName) && deletionTimestamp !== undefined) continue;
    if (deletionTimestamp !== undefined) return `pod ${name} on ${nodeName} does not go`;
    if (!living.has(nodeName)) return `pod ${name} is bound to ${nodeName}`;
    const { phase } = pod.status ?? {};
    const isDud = pod.metadata.labels?.['app'] === DUD;
    if (phase !== 'Running' || isReady(pod) === isDud) {
      return `pod ${name} on ${nodeName} is ${phase}, ready=${isReady(pod)}`;
    }
  }
  const twice = firstTwice(pods.map(({ status }) => status?.podIP));
  return twice === undefined ? undefined : `two pods have the address ${twice}`;
}

function amissWithReplicas({ view }: Settled): string | undefined {
  const owned = new Map<string, number>();
  for (const pod of view.list('pods')) {
    const owner = controllerUid(pod);
    if (owner !== undefined && isLive(pod)) owned.set(owner, (owned.get(owner) ?? 0) + 1);
  }
  for (const { metadata, spec, status } of view.list('replicasets')) {
    const has = owned.get(metadata.uid ?? '') ?? 0;
    const { replicas = 1 } = spec;
    if (has !== replicas) return `ReplicaSet ${metadata.name} has ${has} of ${replicas} pods`;
    const ready = view
      .list('pods')
      .filter((pod) => controllerUid(pod) === metadata.uid && isLive(pod) && isReady(pod)).length;
    if ((status?.readyReplicas ?? 0) !== ready) return `the status of ${metadata.name} is old`;
  }
  for (const { metadata, spec } of view.list('statefulsets')) {
    for (let ordinal = 0; ordinal < (spec.replicas ?? 1); ordinal++) {
      const name = `${metadata.name}-${ordinal}`;
      const pod = view.list('pods').find((one) => one.metadata.name === name);
      if (!(pod && isMember(pod))) return `StatefulSet ${metadata.name} has no pod ${name}`;
      // A pod of a deleted set with the same name may wait for a machine that has failed. As in
      // Kubernetes, the failed creation of that member also ends the creation of the later ones.
      if (controllerUid(pod) !== metadata.uid) break;
    }
  }
  for (const { metadata, spec, status } of view.list('deployments')) {
    // A Deployment whose pods never become ready does not finish its rollout.
    if (metadata.name === DUD) continue;
    const sets = view.list('replicasets').filter((set) => controllerUid(set) === metadata.uid);
    const has = sets.reduce((sum, set) => sum + (set.spec.replicas ?? 1), 0);
    const { replicas = 1 } = spec;
    if (has !== replicas) return `Deployment ${metadata.name} has ${has} of ${replicas} replicas`;
    if ((status?.updatedReplicas ?? 0) !== replicas) return `${metadata.name} is not rolled out`;
  }
  return undefined;
}

function amissWithEndpoints({ view }: Settled): string | undefined {
  for (const { metadata, spec } of view.list('services')) {
    const { name, namespace } = metadata;
    const selector = Object.entries(spec.selector ?? {});
    if (selector.length === 0) continue;
    const matches = (pod: Pod) =>
      pod.metadata.namespace === namespace &&
      selector.every(([label, value]) => pod.metadata.labels?.[label] === value);
    const wanted = listed(
      view
        .list('pods')
        .filter((pod) => matches(pod) && isLive(pod) && isReady(pod))
        .map(({ status }) => status?.podIP),
    );
    const slices = view
      .list('endpointslices')
      .filter((slice) => slice.metadata.labels?.['kubernetes.io/service-name'] === name);
    const serving = slices.flatMap(({ endpoints }) =>
      (endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false),
    );
    const runYielding = listed(serving.flatMap(({ addresses }) => addresses));
    if (runYielding !== wanted)
      return `slices of ${name} have ${runYielding}, its pods are ${wanted}`;
    const endpoints = view.list('endpoints').find((one) => one.metadata.name === name);
    const inEndpoints = listed(
      (endpoints?.subsets ?? []).flatMap(({ addresses }) => (addresses ?? []).map(({ ip }) => ip)),
    );
    if (inEndpoints !== wanted) return `endpoints ${name} have ${inEndpoints} instead of ${wanted}`;
  }
  return undefined;
}

const listed = (addresses: readonly (string | undefined)[]) => [...addresses].sort().join();

function amissWithOwners({ view }: Settled): string | undefined {
  const uids = view.uids();
  for (const { metadata } of view.all()) {
    // A terminating StatefulSet pod may wait for a failed machine; amissWithPods checks it.
    if (isMember({ metadata }) && metadata.deletionTimestamp !== undefined) continue;
    const lost = metadata.ownerReferences?.find(({ uid }) => !uids.has(uid));
    if (lost !== undefined) return `${metadata.name} outlives its owner ${lost.name}`;
  }
  return undefined;
}

function amissWithContainers({ view, machines }: Settled): string | undefined {
  for (const { node, containers, watchdogs } of machines) {
    const pods = view.list('pods').filter(({ spec }) => spec.nodeName === node);
    const uids = new Set(pods.map(({ metadata }) => metadata.uid));
    for (const uid of watchdogs?.records.keys() ?? []) {
      if (!uids.has(uid)) return `a fencing lease on ${node} has no pod: ${uid}`;
    }
    for (const { id, podUid } of containers.values()) {
      if (!uids.has(podUid)) return `container ${id.slice(-4)} on ${node} has no pod: ${podUid}`;
    }
    for (const { metadata } of pods) {
      const own = [...containers.values()].filter(({ podUid }) => podUid === metadata.uid);
      const running = own.filter(({ running }) => running);
      if (running.filter(({ isSandbox }) => isSandbox).length !== 1) {
        return `pod ${metadata.name} on ${node} has not one sandbox`;
      }
      if (running.length !== 2) return `pod ${metadata.name} on ${node} has not one container`;
    }
  }
  return undefined;
}
