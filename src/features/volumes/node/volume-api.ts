/** What the keeper of one volume needs of the cluster. */

import { isHostUp } from '../../../../agents/common/host-state.ts';
import { volumeSpaceOf } from '../../../../agents/common/volume-space.ts';
import { type ApiError, isConflict, isNotFound } from '../../../client/errors.ts';
import type { Client } from '../../../client/types.ts';
import type { Clock } from '../../../lib/clock.ts';
import { cidrAddress } from '../../../lib/ip.ts';
import {
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { type Transition, transition } from '../kinds/transitions.ts';

export type VolumeApiDeps = {
  readonly client: Client;
  readonly clock: Clock;
  readonly nodeName: string;
  readonly clusterId: string;
};

export class VolumeApi {
  readonly node: string;
  readonly cluster: string;
  readonly #deps: VolumeApiDeps;
  readonly #key: { readonly name: string };

  constructor(deps: VolumeApiDeps, name: string) {
    this.node = deps.nodeName;
    this.cluster = deps.clusterId;
    this.#deps = deps;
    this.#key = { name };
  }

  /** The informer's version of the volume, which may be old, but was committed. */
  cached(): ReplicatedVolume | undefined {
    return this.#deps.client.informer(REPLICATED_VOLUMES).get(this.#key);
  }

  /** A linearizable read. Undefined if the volume does not exist. */
  async read(): Promise<ReplicatedVolume | undefined> {
    try {
      return await this.#deps.client.get(REPLICATED_VOLUMES, this.#key);
    } catch (error) {
      // The API also answers NotFound while the kind is not served. Only a NotFound that names this
      // volume means that it is gone; anything else must not lead to deleting the data.
      const isGone =
        isNotFound(error) && (error as ApiError).status.details?.name === this.#key.name;
      if (isGone) return undefined;
      throw error;
    }
  }

  /** Applies `change` to exactly this version of the volume. */
  async write(
    volume: ReplicatedVolume | undefined,
    change: Transition,
  ): Promise<'written' | 'refused' | 'conflict'> {
    const context = { cluster: this.cluster, now: this.now() };
    const status = volume?.status && transition(volume.status, change, context);
    if (!volume || !status) return 'refused';
    try {
      await this.#deps.client.updateStatus(REPLICATED_VOLUMES, { ...volume, status });
      return 'written';
    } catch (error) {
      if (isConflict(error) || isNotFound(error)) return 'conflict';
      throw error;
    }
  }

  now(): string {
    return new Date(this.#deps.clock.nowMs()).toISOString();
  }

  isHostUp(name: string): boolean {
    const node = this.#deps.client.informer('Node').get({ name });
    return node !== undefined && isHostUp(node);
  }

  /**
   * False while a node of an older release, whose receivers lack `ability`, could get a copy. The
   * feature level cannot tell, because it rises regardless of the workers' versions.
   */
  doAllReceivers(ability: 'writesThrough' | 'repliesAtOnce'): boolean {
    const spaces = this.#deps.client.informer('Node').scan().map(volumeSpaceOf);
    return spaces.every((space) => space === undefined || space[ability]);
  }

  /**
   * This node's address in the pod network. Unlike the host's address, it is reachable through NAT
   * and does not change with a DHCP lease.
   */
  address(): string {
    const cidr = this.#deps.client.informer('Node').get({ name: this.node })?.spec?.podCIDR;
    if (!cidr) throw new Error('the node has no podCIDR yet');
    return cidrAddress(cidr);
  }
}
