/**
 * Compares the site's networks with the cluster's ranges. A new cluster chooses ranges that avoid
 * those networks; a running cluster keeps track of the networks that overlap its ranges.
 */

import { hasOwnCni } from '../../agents/node/network/cni-directory.ts';
import {
  concernsRanges,
  describeOverlaps,
  overlapping,
  readSiteNetworks,
  type SiteNetwork,
} from '../../agents/node/network/site-networks.ts';
import { messageOf } from '../lib/errors.ts';
import { hostCidr } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { type CidrSettings, cidrsOf, freeCidrs } from '../settings/cluster-cidrs.ts';
import type { NodeConfig } from '../settings/settings.ts';

export type SiteOverlapsComponents = {
  readonly log: Logger;
  /** Default: the host's. */
  readonly read?: () => Promise<readonly SiteNetwork[]>;
};

/**
 * Returns the ranges for a cluster created on this host. If another CNI plugin is configured, the
 * pod range is left as it is, because the plugin's configuration may name the default range. If the
 * `ip` program is missing, the host's networks are not considered; the node's start reports the
 * missing program.
 */
export async function rangesOfNewCluster(
  config: CidrSettings & Pick<NodeConfig, 'advertiseAddress' | 'cniConfDir'>,
  given: ReadonlySet<string>,
): Promise<CidrSettings> {
  const networks = await readSiteNetworks().catch(() => []);
  const used = [...networks.map(({ cidr }) => cidr), ...config.advertiseAddress.map(hostCidr)];
  const kept = (await hasOwnCni(config.cniConfDir)) ? new Set([...given, 'clusterCidr']) : given;
  return freeCidrs(config, kept, used);
}

/**
 * Returns the ranges that no network of the host should overlap. The pod ranges are left out if
 * another CNI plugin is configured, since that plugin routes pods its own way.
 */
export async function guardedRanges(cluster: CidrSettings, cniConfDir: string): Promise<string[]> {
  const { clusterCidrs, serviceCidrs } = cidrsOf(cluster);
  return [...((await hasOwnCni(cniConfDir)) ? [] : clusterCidrs), ...serviceCidrs];
}

export class SiteOverlaps {
  readonly #components: SiteOverlapsComponents;
  readonly #fixed: readonly string[];
  #ranges: readonly string[];
  #cidrs: readonly string[] = [];
  #problems: readonly string[] = [];

  constructor(components: SiteOverlapsComponents, ranges: readonly string[]) {
    this.#components = components;
    this.#fixed = ranges;
    this.#ranges = ranges;
  }

  /** The overlapping networks and addresses; the same list until they change. */
  get cidrs(): readonly string[] {
    return this.#cidrs;
  }

  /** One message of the form `cause; remedy` for each cluster range that a network overlaps. */
  get problems(): readonly string[] {
    return this.#problems;
  }

  /**
   * Reads the host's networks, and compares them with the constructor's and the `added` ranges
   * (default none). Resolves with true after a change; never rejects.
   */
  async refresh(added: readonly string[] = []): Promise<boolean> {
    this.#ranges = [...this.#fixed, ...added];
    const { log, read = readSiteNetworks } = this.#components;
    try {
      const networks = await read();
      const found = this.#ranges.flatMap((range) => overlapping(networks, range));
      const cidrs = [...new Set(found.map(({ cidr }) => cidr))];
      if (cidrs.join() === this.#cidrs.join()) return false;
      this.#cidrs = cidrs;
      this.#problems = describeOverlaps(networks, this.#ranges);
      return true;
    } catch (error) {
      log.warn({ error: messageOf(error) }, "the host's networks could not be read");
      return false;
    }
  }

  /** True if this line of `ip monitor` may change the overlaps. */
  concerns(line: string): boolean {
    return concernsRanges(line, this.#ranges);
  }
}
