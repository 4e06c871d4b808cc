/** Mutants of the code on top of the Raft group: agents, the API client, the node. */

import type { Mutant } from '../mutants.ts';
import { type Outage, withOutage } from './swarm.ts';

type Change = readonly [file: string, find: string, replace: string];

const mutant = (name: string, ...changes: readonly Change[]): Mutant => ({
  name,
  edits: changes.map(([file, find, replace]) => ({ file, find, replace })),
  world: 'cluster',
});
const agent = (name: string, ...changes: readonly Change[]): Mutant =>
  mutant(name, ...changes.map(([file, ...texts]) => [`agents/${file}`, ...texts] as const));
/** Only two pods that run at once count as its detection. */
const fencing = (name: string, outage: Partial<Outage>, change: Change): Mutant => ({
  ...agent(`fencing lease: ${name}`, change),
  adjustCluster: withOutage(outage),
  skip: ['patience', 'quiescence'],
});
/** The toleration outlasts the outage, and only the laws of stand-ins count as detection. */
const standIns = (
  name: string,
  outage: Partial<Outage>,
  ...changes: readonly Change[]
): Mutant => ({
  ...agent(`stand-ins: ${name}`, ...changes),
  adjustCluster: withOutage(outage, 40),
  skip: ['patience', 'quiescence'],
});
const KEEPER = 'node/pods/fencing/lease-keeper.ts';
const REVOCATIONS = 'cluster/node-lifecycle/revocations.ts';

/** All mutants; each must be detected by some checker within a few seeds. */
export const clusterMutants: readonly Mutant[] = [
  agent('agents write without their fence', [
    'cluster/common/controller.ts',
    'deps.client.fenced(CLUSTER_FENCE, scope.term)',
    'deps.client',
  ]),
  agent('pods of a silent node are evicted at once', [
    'cluster/node-lifecycle/decide-node-lifecycle.ts',
    'const dueMs = Math.max(leastMs, fromMs + seconds * 1000 - options.nowMs);',
    'const dueMs = Math.max(0, fromMs - options.nowMs);',
  ]),
  agent('a ReplicaSet does not count unscheduled pods', [
    'cluster/replicaset/replicaset-controller.ts',
    'const active = owned.filter(isPodActive);',
    "const active = owned.filter((pod) => isPodActive(pod) && (pod.spec.nodeName ?? '') !== '');",
  ]),
  agent('a pod subnet is allocated without checking the others', [
    'cluster/node-ipam/node-ipam-controller.ts',
    'const taken = informer.list().flatMap((one) => this.#takenBy(one));',
    'const taken = [];',
  ]),
  agent('a recovered node keeps its taints', [
    'cluster/node-lifecycle/decide-node-lifecycle.ts',
    '!MANAGED_TAINTS.includes(taint.key) ||',
    'taint.effect !== undefined ||',
  ]),
  agent('terminating pods on a dead node are not force-deleted', [
    'cluster/node-lifecycle/decide-node-lifecycle.ts',
    '(leaving && !force)',
    'leaving',
  ]),
  agent('StatefulSet pods on an unreachable node are force-deleted', [
    'cluster/node-lifecycle/decide-node-lifecycle.ts',
    '(has(TAINT_UNREACHABLE) && !options.mustEnd)',
    'has(TAINT_UNREACHABLE)',
  ]),
  fencing('the leader does not wait for its expiry', { kind: 'kill' }, [
    REVOCATIONS,
    'lease.seconds * 1000 * CLOCK_RATE_MAX + KILL_MARGIN_MS',
    '0',
  ]),
  fencing('the leader relies on one that no node has armed', { olds: 1 }, [
    REVOCATIONS,
    'const lease = leaseOf(pod);',
    "const lease = leaseOf(pod) ?? (pod.metadata.annotations?.['skein.io/fencing-lease-seconds'] && { state: 'Armed', seconds: 5, instance: nodeInstance(node) });",
  ]),
  fencing('renewed without a quorum', { kind: 'partition' }, [
    KEEPER,
    'await readBarrier({ deadlineMs: BARRIER_DEADLINE_MS });',
    '',
  ]),
  fencing('renewed while it is revoked', { kind: 'no heartbeats' }, [
    KEEPER,
    "if (stored?.state === 'Revoked') await writeArmed(pod);",
    '',
  ]),
  fencing("expires by a timer of the node's process", { kind: 'pause' }, [
    KEEPER,
    'watchdogs.setDeadline(lease.pod, deadlineMs);',
    'watchdogs.setDeadline(lease.pod, Infinity); lease.timer?.cancel(); lease.timer = clock.after(seconds * 1000, () => watchdogs.setDeadline(lease.pod, 0));',
  ]),
  fencing('not enforced after a reboot', { kind: 'reboot' }, [
    KEEPER,
    "recorded()) this.#add(pod, 'expired');",
    "recorded()) this.#add(pod, 'requested');",
  ]),
  fencing('containers restart after its expiry', { kind: 'partition' }, [
    'node/pods/fencing/fenced-runtime.ts',
    "keeper.mayRun(labels[LABEL.podUid] ?? '')",
    'true',
  ]),
  standIns(
    'they start while only the process is down',
    { kind: 'kill' },
    ['common/stand-ins.ts', 'return !isHostUp(node) &&', 'return !isNodeReady(node) &&'],
    [
      'cluster/replicaset/decide-place.ts',
      'canServe(nodeOf(pod) ?? {})',
      '!isAway(nodeOf(pod) ?? { spec: {} })',
    ],
  ),
  standIns('they start while most nodes are lost', { kind: 'most silent' }, [
    'common/stand-ins.ts',
    'return 2 * nodes',
    'return 0 * nodes',
  ]),
  standIns('one ends before its original is ready', { kind: 'reboot' }, [
    'cluster/replicaset/decide-place.ts',
    'if (availableInMs(first) === 0) {',
    'if (first) {',
  ]),
  standIns('a pod with a single-node volume gets one', { kind: 'partition' }, [
    'common/single-writer.ts',
    "return modes.some((mode) => mode.startsWith('ReadWriteOnce'))",
    'return false',
  ]),
  agent('EndpointSlices report every pod as ready', [
    'cluster/endpoint-slices/decide-endpoint-slices.ts',
    'const serving = isPodReady(pod);',
    'const serving = true;',
  ]),
  agent('orphans are not collected', [
    'cluster/garbage-collector/garbage-collector-controller.ts',
    'await this.#clientOf(item.kind).delete({ namespace, name }, options);',
    '',
  ]),
  agent('the proxy ignores deletions', [
    'node/proxy/desired.ts',
    'for (const { family, id } of this.#routed.get(key) ?? []) tables.stage(family, id, undefined);',
    '',
  ]),
  agent('the proxy ignores changes of EndpointSlices', [
    'node/proxy/desired.ts',
    'mark(servicesOfSlice(event.object), this.#dirtyEndpoints);',
    'return;',
  ]),
  agent('the pod agent does not remove pods that were deleted', [
    'node/pods/supervisor/supervisor.ts',
    'if (!this.#actors.byUid.has(uid)) return;\n    this.#context.pipe(',
    'if (uid !== "") return;\n    this.#context.pipe(',
  ]),
  mutant('a Service does not reserve its address', [
    'src/api/admission/allocator.ts',
    "if (request.verbs.store.get(key) !== undefined || isPlanned(request, key)) return 'taken';",
    "if (key !== '') return 'ok';",
  ]),
  mutant('singletons start without a claim', [
    'src/actors/singleton.ts',
    'await claimFence(this.#fence, term, signal);',
    '',
  ]),
];
