/** The site's networks against the cluster's ranges: a new cluster avoids them, a running one follows those that overlap. */

import { hasOwnCni } from '../../agents/node/network/cni.ts';
import {
  concernsRanges,
  describeOverlaps,
  overlapping,
  readSiteNetworks,
  type SiteNetwork,
} from '../../agents/node/network/site-networks.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import { hostCidr } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { type CidrSettings, cidrsOf, freeCidrs } from '../settings/cluster-cidrs.ts';
import type { NodeConfig } from '../settings/settings.ts';

export type SiteOverlapsComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  /** Default: the host's. */
  readonly read?: () => Promise<readonly SiteNetwork[]>;
};

/** Changes within this time are read together. */
const BATCH_MS = 100;
/** A change of name servers causes no message of the kernel. */
const REREAD_MS = 300_000;

/**
 * The ranges that a cluster made on this host gets. Another CNI plugin's configuration may name the
 * default range of pods, so that stays. Without `ip` the defaults stay; the start reports its absence.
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

/** The ranges that no network of the host should overlap. Another CNI plugin routes pods its own way. */
export async function guardedRanges(cluster: CidrSettings, cniConfDir: string): Promise<string[]> {
  const { clusterCidrs, serviceCidrs } = cidrsOf(cluster);
  return [...((await hasOwnCni(cniConfDir)) ? [] : clusterCidrs), ...serviceCidrs];
}

export class SiteOverlaps {
  readonly #components: SiteOverlapsComponents;
  readonly #ranges: readonly string[];
  #cidrs: readonly string[] = [];
  #problems: readonly string[] = [];
  #changed: (() => void) | undefined;
  #next: { readonly timer: Timer; readonly delayMs: number } | undefined;

  constructor(components: SiteOverlapsComponents, ranges: readonly string[]) {
    this.#components = components;
    this.#ranges = ranges;
  }

  /** The overlapping networks and addresses; the same list until they change. */
  get cidrs(): readonly string[] {
    return this.#cidrs;
  }

  /** `cause; remedy` for each range that is overlapped. */
  get problems(): readonly string[] {
    return this.#problems;
  }

  /** Reads the host's networks. Never rejects. */
  async refresh(): Promise<void> {
    const { log, read = readSiteNetworks } = this.#components;
    try {
      const networks = await read();
      const found = this.#ranges.flatMap((range) => overlapping(networks, range));
      const cidrs = [...new Set(found.map(({ cidr }) => cidr))];
      if (cidrs.join() === this.#cidrs.join()) return;
      this.#cidrs = cidrs;
      this.#problems = describeOverlaps(networks, this.#ranges);
      this.#changed?.();
    } catch (error) {
      log.warn({ error: messageOf(error) }, "the host's networks could not be read");
    }
  }

  /** Keeps up with the host, and calls `changed` after each change, until the result is called. */
  follow(changed: () => void): () => void {
    this.#changed = changed;
    this.#schedule(REREAD_MS);
    return () => {
      this.#changed = undefined;
      this.#next?.timer.cancel();
      this.#next = undefined;
    };
  }

  /** Takes a line of `ip monitor`, or undefined if some were missed. */
  see(line: string | undefined): void {
    if (line === undefined || concernsRanges(line, this.#ranges)) this.#schedule(BATCH_MS);
  }

  #schedule(delayMs: number): void {
    if (this.#changed === undefined || this.#next?.delayMs === delayMs) return;
    this.#next?.timer.cancel();
    const timer = this.#components.clock.after(delayMs, () => {
      this.#next = undefined;
      this.#schedule(REREAD_MS);
      void this.refresh();
    });
    this.#next = { timer, delayMs };
  }
}
