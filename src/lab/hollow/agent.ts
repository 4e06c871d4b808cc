/** Stands in for the pod agent: registers the Node, and takes its pods through their phases. */

import { deleteIfPresent } from '../../../agents/common/writes.ts';
import type { NodeFacts } from '../../../agents/node/pods/node-object/facts.ts';
import { newNode } from '../../../agents/node/pods/node-object/node-object.ts';
import { statusPatch } from '../../../agents/node/pods/status/status-patch.ts';
import { isAlreadyExists } from '../../client/errors.ts';
import { formatKey, parseKey } from '../../client/keys.ts';
import { OWN_KEY, type ReconcilerOptions, runReconciler } from '../../client/reconciler.ts';
import { nthAddress } from '../../lib/ip.ts';
import { VERSION } from '../../lib/version.ts';
import { ZONE_LABEL } from '../../membership/members.ts';
import type { Node, Pod } from '../../resources/generated/kinds.ts';
import { decidePhase, hasEnded, statusIn } from './pod-status.ts';
import { HOLLOW_KEY, type HollowSpec } from './protocol.ts';

export type AgentSpec = HollowSpec & {
  /** The Node's `kubeletVersion`. */
  readonly version: string;
  /** Keeps off the pods that do not tolerate hollow nodes. */
  readonly isTainted: boolean;
};

export type AgentComponents = Pick<
  ReconcilerOptions,
  'client' | 'clock' | 'logger' | 'random' | 'signal'
>;

const GIB = 1024 ** 3;
/** This many pods fit into a /24, together with the addresses of the tunnel and the gateway. */
const PODS_MAX = 250;
const FIRST_POD_OFFSET = 2;
/** The reconciler's key for registering the Node. It cannot collide with a pod's key. */
const NODE_KEY = '/';
const MACHINE: NodeFacts = {
  cpus: 32,
  memoryBytes: 128 * GIB,
  diskBytes: 512 * GIB,
  hugePages: {},
  pidsMax: 4_194_304,
  oomScoreMin: 0,
  appArmor: false,
  architecture: 'amd64',
  machineId: '',
  bootId: '',
  systemUuid: '',
  kernelVersion: 'hollow',
  osImage: 'hollow',
};
/** A simulated pod may ask for a user namespace. */
const RUNTIME = { handlers: [''], recursiveReadOnly: [], userNamespaces: [''] };

/** Runs the agent, and resolves when the signal has stopped it. */
export function runAgent(components: AgentComponents, spec: AgentSpec): Promise<void> {
  const agent = new Agent(components, spec);
  const pods = components.client.informer('Pod');
  const isOwn = ({ metadata }: Node) => metadata.name === spec.name;
  const reconciler = runReconciler({
    ...components,
    name: 'hollow',
    watches: [
      { kind: 'Pod', keys: OWN_KEY },
      {
        kind: 'Node',
        keys: (node) => (isOwn(node) ? [NODE_KEY, ...pods.keys().map(formatKey)] : []),
      },
    ],
    async reconcile(key) {
      await (key === NODE_KEY ? agent.register() : agent.syncPod(key));
      return { kind: 'done' };
    },
  });
  reconciler.add(NODE_KEY);
  return reconciler.stopped;
}

/** The Node as the agent registers it. */
export function hollowNode(spec: AgentSpec, nowMs: number): Node {
  const { name, address, zone, version, isTainted } = spec;
  const node = newNode(
    {
      nodeName: name,
      hostIPs: [address],
      version,
      podsMax: PODS_MAX,
      nodeLabels: { [HOLLOW_KEY]: 'true', [ZONE_LABEL]: zone },
      reserved: { kubeReserved: {}, systemReserved: {}, eviction: {} },
    },
    {
      facts: MACHINE,
      runtimeVersion: `hollow://${VERSION}`,
      runtime: RUNTIME,
      images: [],
      pressures: [],
    },
    nowMs,
  );
  const taints = isTainted ? [{ key: HOLLOW_KEY, value: 'true', effect: 'NoSchedule' }] : [];
  return { ...node, spec: { taints } };
}

class Agent {
  readonly #components: AgentComponents;
  readonly #spec: AgentSpec;
  /** The addresses that were chosen for pods whose status is being written. */
  readonly #chosen = new Set<string>();

  constructor(components: AgentComponents, spec: AgentSpec) {
    this.#components = components;
    this.#spec = spec;
  }

  async register(): Promise<void> {
    const { client, clock } = this.#components;
    if (client.informer('Node').get({ name: this.#spec.name }) !== undefined) return;
    await client.create('Node', hollowNode(this.#spec, clock.nowMs())).catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
    });
  }

  async syncPod(key: string): Promise<void> {
    const { client } = this.#components;
    const { name } = this.#spec;
    const pod = client.informer('Pod').get(parseKey(key));
    const node = client.informer('Node').get({ name });
    if (pod?.spec.nodeName !== name || node === undefined) return;
    // Write nothing while the Node's status is Unknown: the node counts as lost, so its pods would
    // only be marked as not ready again.
    if (node.status?.conditions?.some(({ status }) => status === 'Unknown')) return;
    if (!hasEnded(pod)) return this.#advance(pod, node);
    const { deletionTimestamp, deletionGracePeriodSeconds } = pod.metadata;
    if (deletionTimestamp === undefined || deletionGracePeriodSeconds === 0) return;
    await deleteIfPresent(client, 'Pod', pod, { gracePeriodSeconds: 0 });
  }

  async #advance(pod: Pod, node: Node): Promise<void> {
    const { client, clock } = this.#components;
    const phase = decidePhase(pod);
    if (phase === 'Pending') return;
    const podIPs = pod.status?.podIPs?.map(({ ip }) => ip) ?? this.#chooseAddresses(pod, node);
    if (phase === 'Running' && podIPs.length === 0) return;
    const facts = { hostIP: this.#spec.address, podIPs, nowMs: clock.nowMs() };
    const body = statusPatch(pod.metadata.uid ?? '', pod.status, statusIn(phase, pod, facts));
    if (body === undefined) return;
    const [first = ''] = podIPs;
    this.#chosen.add(first);
    await client
      .patch('Pod', pod.metadata, { type: 'strategic', body }, { subresource: 'status' })
      .finally(() => this.#chosen.delete(first));
  }

  /** Chooses the pod's IP addresses. Returns none while the node has no podCIDR. */
  #chooseAddresses({ spec }: Pod, node: Node): string[] {
    if (spec.hostNetwork) return [this.#spec.address];
    const cidrs = node.spec.podCIDRs ?? [];
    const [primary] = cidrs;
    if (primary === undefined) return [];
    const pods = this.#components.client.informer('Pod').list();
    const taken = new Set(pods.map((pod) => !hasEnded(pod) && pod.status?.podIP));
    for (let offset = FIRST_POD_OFFSET; offset < FIRST_POD_OFFSET + PODS_MAX; offset++) {
      const address = nthAddress(primary, offset);
      if (taken.has(address) || this.#chosen.has(address)) continue;
      return cidrs.map((cidr) => nthAddress(cidr, offset));
    }
    throw new Error(`${primary} has no free address`);
  }
}
