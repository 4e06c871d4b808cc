/** The real API, binder, scheduler and controller of replicated volumes, with nodes that carry no data. */

import type { Test } from 'tap';
import type {
  PersistentVolumeClaim,
  Pod,
  StorageClass,
} from '../../../../../agents/common/kinds.ts';
import { TAINT_UNREACHABLE } from '../../../../../agents/common/taints.ts';
import { VOLUME_SPACE, type VolumeSpace } from '../../../../../agents/common/volume-space.ts';
import { isConflict, isNotFound } from '../../../../../src/client/errors.ts';
import type { KindMap, KindName } from '../../../../../src/client/types.ts';
import { volumesOf } from '../../../../../src/features/volumes/cluster/replicated/objects.ts';
import { createReplicatedVolumesController } from '../../../../../src/features/volumes/cluster/replicated/replicated-volumes-controller.ts';
import {
  type Transition,
  transition,
} from '../../../../../src/features/volumes/kinds/transitions.ts';
import { isoSeconds } from '../../../../../src/lib/iso-seconds.ts';
import {
  type Copy,
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
  type VolumeStatus,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { COPIES_ANNOTATION } from '../../../../../src/resources/storage/replicated/summary.ts';
import { FakeNodes, node, pod, TestCluster } from '../../../../agents/cluster/support.ts';
import { installVolumeDefinition } from '../../../../agents/cluster/volume-definitions/install.ts';

export const GI = 1024 ** 3;
const CLUSTER = 'here';
const CONTROLLERS = ['replicated-volumes', 'persistent-volumes', 'scheduler', 'storage-protection'];
const STEP_MS = 250;

/** Fields of the class, and options of the controller. */
type SiteOptions = Partial<StorageClass> & {
  /** Default: volumes get no generations. */
  readonly hasIntegrityLevel?: () => boolean;
  /** Default: the leader has had a link to every node. */
  readonly hasHadLink?: () => boolean;
};

export class Site {
  readonly cluster: TestCluster;
  readonly pods: FakeNodes;
  /** The nodes make no transition for which this is true. */
  withholds: (change: Transition, volume: ReplicatedVolume) => boolean = () => false;
  readonly #dead = new Set<string>();

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.pods = new FakeNodes(cluster);
  }

  /** Starts with nodes that have so many GiB free, and the class `replicated`. */
  static async start(
    t: Test,
    free: Record<string, number> = { a: 30, b: 20, c: 10 },
    { hasIntegrityLevel, hasHadLink = () => true, ...storageClass }: SiteOptions = {},
  ): Promise<Site> {
    const options = {
      clusterId: CLUSTER,
      hasHadLink,
      ...(hasIntegrityLevel && { hasIntegrityLevel }),
    };
    const cluster = await TestCluster.start({
      features: (deps) => [createReplicatedVolumesController(deps, options)],
    });
    const site = new Site(cluster);
    t.teardown(() => cluster.stop());
    await installVolumeDefinition(cluster.client);
    await cluster.client.create('StorageClass', {
      metadata: { name: 'replicated' },
      provisioner: REPLICATED_DRIVER,
      allowVolumeExpansion: true,
      ...storageClass,
    });
    for (const [name, gibibytes] of Object.entries(free)) {
      await site.pods.register(node(name));
      await site.setSpace(name, { freeBytes: gibibytes * GI });
    }
    await site.elect();
    await site.pass(5000);
    return site;
  }

  get client() {
    return this.cluster.client;
  }

  async elect(): Promise<void> {
    await this.cluster.lead(...CONTROLLERS);
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= STEP_MS) {
      for (const volume of this.volumes()) await this.#actAsNodes(volume);
      await this.cluster.pass(10);
      this.cluster.clock.advance(STEP_MS - 10);
    }
  }

  /** Lets virtual time pass until `holds`; throws with the events after `deadlineMs`. */
  async until(holds: () => unknown, deadlineMs = 40_000): Promise<void> {
    for (let left = deadlineMs; !holds(); left -= STEP_MS) {
      if (left <= 0) throw new Error(`not within ${deadlineMs} ms: ${holds}\n${this.events()}`);
      await this.pass(STEP_MS);
    }
  }

  async addClaim(name: string, spec: PersistentVolumeClaim['spec'] = {}): Promise<void> {
    await this.client.create('PersistentVolumeClaim', {
      metadata: { name, namespace: 'default' },
      spec: {
        storageClassName: 'replicated',
        accessModes: ['ReadWriteOnce'],
        ...sized('1Gi'),
        ...spec,
      },
    });
  }

  async addBoundClaim(name: string, spec: PersistentVolumeClaim['spec'] = {}): Promise<void> {
    await this.addClaim(name, spec);
    await this.until(() => this.isBound(name));
  }

  async addPod(
    name: string,
    claims: readonly string[],
    spec: Partial<Pod['spec']> = {},
  ): Promise<void> {
    const volumes = claims.map((claimName) => ({
      name: claimName,
      persistentVolumeClaim: { claimName },
    }));
    await this.client.create('Pod', pod(name, { volumes, ...spec }));
  }

  get<K extends KindName>(kind: K, name: string): KindMap[K] | undefined {
    return this.cluster.list(kind).find(({ metadata }) => metadata.name === name);
  }

  async patch(kind: KindName, name: string, body: object): Promise<void> {
    const options = 'status' in body ? ({ subresource: 'status' } as const) : {};
    await this.client.patch(kind, this.#keyOf(kind, name), { type: 'merge', body }, options);
  }

  async delete(kind: KindName, name: string): Promise<void> {
    await this.client.delete(kind, this.#keyOf(kind, name));
  }

  isBound(claim: string): boolean {
    return this.get('PersistentVolumeClaim', claim)?.status?.phase === 'Bound';
  }

  volumes(): readonly ReplicatedVolume[] {
    return volumesOf(this.client).list();
  }

  /** The volume that was made for the claim. */
  volume(claim: string): ReplicatedVolume | undefined {
    return this.volumes().find(({ spec }) => spec.owner.name === claim);
  }

  volumeName(claim: string): string {
    return this.volume(claim)?.metadata.name ?? '';
  }

  /** The annotation of the claim's PersistentVolume, sorted by node. */
  copies(claim: string): string | undefined {
    const name = this.get('PersistentVolumeClaim', claim)?.spec.volumeName ?? '';
    return this.get('PersistentVolume', name)
      ?.metadata.annotations?.[COPIES_ANNOTATION]?.split(',')
      .sort()
      .join();
  }

  /** The controller's events, one a line. */
  events(): string {
    return this.cluster
      .list('Event')
      .filter(({ source }) => source?.component === REPLICATED_DRIVER)
      .map(({ involvedObject, reason, message }) => `${involvedObject.name} ${reason}: ${message}`)
      .join('\n');
  }

  async setSpace(name: string, space: VolumeSpace): Promise<void> {
    await this.patch('Node', name, {
      metadata: { annotations: { [VOLUME_SPACE]: JSON.stringify(space) } },
    });
  }

  /** Stops the node, and writes what node-lifecycle would. */
  async kill(name: string, message = 'silent'): Promise<void> {
    this.#dead.add(name);
    this.pods.kill(name);
    await this.#setReady(name, 'Unknown', message);
  }

  async revive(name: string): Promise<void> {
    this.#dead.delete(name);
    this.pods.revive(name);
    await this.#setReady(name, 'True', 'ready');
  }

  /** Makes a transition on the claim's volume. */
  async change(claim: string, change: Transition): Promise<void> {
    const volume = this.volume(claim);
    if (!volume || !(await this.#write(volume, change)))
      throw new Error(`${change.kind} was refused`);
  }

  #keyOf(kind: KindName, name: string) {
    return { name, namespace: this.get(kind, name)?.metadata.namespace };
  }

  async #setReady(name: string, status: string, message: string): Promise<void> {
    const lastTransitionTime = isoSeconds(this.cluster.clock.nowMs());
    const reason = status === 'True' ? 'KubeletReady' : 'NodeStatusUnknown';
    await this.patch('Node', name, {
      status: { conditions: [{ type: 'Ready', status, reason, message, lastTransitionTime }] },
    });
    const taints = status === 'True' ? null : [{ key: TAINT_UNREACHABLE, effect: 'NoSchedule' }];
    await this.patch('Node', name, { spec: { taints } });
  }

  async #write(volume: ReplicatedVolume, change: Transition): Promise<boolean> {
    const now = isoSeconds(this.cluster.clock.nowMs());
    const status = volume.status && transition(volume.status, change, { cluster: CLUSTER, now });
    if (status) await this.client.updateStatus(REPLICATED_VOLUMES, { ...volume, status });
    return status !== undefined;
  }

  async #actAsNodes(volume: ReplicatedVolume): Promise<void> {
    const change = volume.status && this.#nextChange(volume, volume.status);
    if (change === undefined || this.withholds(change, volume)) return;
    await this.#write(volume, change).catch((error: unknown) => {
      if (!isConflict(error) && !isNotFound(error)) throw error;
    });
  }

  #nextChange({ spec }: ReplicatedVolume, status: VolumeStatus): Transition | undefined {
    const { sizeBytes } = spec;
    const { primary, copies, seededAt } = status;
    const node = seededAt ? primary?.node : copies[0]?.node;
    if (node === undefined || this.#dead.has(node)) return undefined;
    if (primary === undefined) {
      const source = volumesOf(this.client).get({ name: spec.source ?? '' })?.status?.primary;
      if (spec.source && !(source?.isMounted && source.node === node)) return undefined;
      return {
        kind: 'seed',
        node,
        diskId: node,
        sizeBytes,
        at: isoSeconds(this.cluster.clock.nowMs()),
      };
    }
    const { key } = primary;
    if (key === undefined) return { kind: 'open', node, key: `session${status.epoch}` };
    if (primary.isClosing) return { kind: 'close', key };
    if (status.fileSystemBytes < status.deviceBytes)
      return { kind: 'grown', key, sizeBytes: status.deviceBytes };
    if (!primary.isMounted) return { kind: 'mounted', key };
    const [linking] = copies.flatMap(
      (copy) => (copy.node !== node && this.#link(copy, key, sizeBytes)) || [],
    );
    return linking ?? { kind: 'grow-device', key, sizeBytes };
  }

  #link(copy: Copy, key: string, sizeBytes: number): Transition | undefined {
    const { node, link, state } = copy;
    if (this.#dead.has(node) || copy.problem || copy.failedAt) {
      return state === 'InSync'
        ? { kind: 'drop', key, link, reason: 'it does not answer' }
        : undefined;
    }
    const receiver = { key: `receiver${link}`, address: '10.244.0.1', port: 27_000, sizeBytes };
    if (copy.receiver?.sizeBytes !== sizeBytes)
      return { kind: 'announce', node, link, diskId: node, receiver };
    if (state === 'InSync') return undefined;
    if (!copy.progress) return { kind: 'progress', key, link, percent: 40 };
    return { kind: 'caught-up', key, link, receiverKey: receiver.key };
  }
}

/** The part of a claim's spec that requests `storage`. */
export function sized(storage: string) {
  return { resources: { requests: { storage } } };
}

/** The part of a pod's spec that makes the scheduler choose `name`. */
export function onlyOn(name: string) {
  return { nodeSelector: { 'kubernetes.io/hostname': name } };
}
