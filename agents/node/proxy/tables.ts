/** The proxy's tables in the kernel, one per IP family, and the changes that wait for them. */

import {
  type ClusterAddresses,
  serviceRangesOf,
} from '../../../src/contracts/cluster-addresses.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import type { Fragment } from '../common/nftables/table.ts';
import { TableSyncer, type TableSyncerDeps } from '../common/nftables/table-syncer.ts';
import {
  baseFragment,
  type ClusterRanges,
  nodesFragment,
  nodesScript,
  tableOf,
} from './ruleset.ts';
import { type SharedRanges, sharedRangesOf } from './shared-range.ts';

type Table = { readonly syncer: TableSyncer; pending: Map<string, Fragment | undefined> };

/** Calls of `apply` and `verify` must not overlap. */
export class ProxyTables {
  readonly families: readonly IpFamily[];
  readonly #deps: TableSyncerDeps;
  readonly #ranges: ClusterRanges;
  readonly #routesServices: boolean;
  readonly #tables = new Map<IpFamily, Table>();

  constructor(deps: TableSyncerDeps, ranges: ClusterRanges, routesServices = true) {
    const { clusterCidrs } = ranges;
    this.#deps = deps;
    this.#ranges = ranges;
    this.#routesServices = routesServices;
    this.families = clusterCidrs.map(familyOf);
    for (const cidr of clusterCidrs) {
      this.#tables.set(familyOf(cidr), {
        syncer: new TableSyncer(deps, tableOf(familyOf(cidr))),
        pending: new Map(),
      });
    }
  }

  /** False until every table is built, and while a rebuild is pending. */
  get inPlace(): boolean {
    return [...this.#tables.values()].every(({ syncer }) => syncer.inPlace);
  }

  /** Stages the rules that follow from the cluster's addresses, and returns its shared ranges. */
  stageCluster(
    cluster: ClusterAddresses,
    podCidrs: readonly string[],
    nodeName: string,
  ): SharedRanges {
    const all = [...new Set([...this.#ranges.serviceCidrs, ...serviceRangesOf(cluster)])];
    // Without ranges no cluster IP is refused: another proxy may translate it after our hooks.
    const serviceCidrs = this.#routesServices ? all : [];
    const shared = sharedRangesOf(cluster, serviceCidrs);
    for (const [family, ofFamily] of Map.groupBy(podCidrs, familyOf)) {
      this.stage(family, 'base', baseFragment(ofFamily, serviceCidrs, shared.has(family)));
      this.stage(family, 'nodes', nodesFragment(family, cluster, nodeName));
    }
    return shared;
  }

  /** Sets or removes an owner's fragment for the next `apply`. */
  stage(family: IpFamily, owner: string, fragment: Fragment | undefined): void {
    this.#tables.get(family)?.pending.set(owner, fragment);
  }

  /** Applies the staged changes, a transaction per table. Returns false if one failed. */
  async apply(): Promise<boolean> {
    for (const table of this.#tables.values()) {
      const changes = table.pending;
      table.pending = new Map();
      await table.syncer.apply(changes);
    }
    return this.inPlace;
  }

  /** Looks for changes by others, which the next `apply` repairs. */
  async verify(): Promise<void> {
    for (const { syncer } of this.#tables.values()) await syncer.verify();
  }

  /**
   * Exempts the nodes' ports in the tables of a previous process, if there are any. It runs before
   * the informers sync, because they could never sync if an old rule captured the mesh's port.
   * Never rejects.
   */
  async protect(cluster: ClusterAddresses, nodeName: string): Promise<void> {
    const { nftables, log } = this.#deps;
    try {
      const { nftables: objects } = await nftables.list('chains');
      for (const family of this.families) {
        const table = tableOf(family);
        const present = objects
          .filter(
            ({ chain }) => chain?.['family'] === table.family && chain['table'] === table.name,
          )
          .map(({ chain }) => String(chain?.['name']));
        const nodes = nodesFragment(family, cluster, nodeName);
        const script = nodesScript(family, nodes, new Set(present));
        if (script !== undefined) await nftables.run(script);
      }
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'the previous service rules may block the mesh port');
    }
  }
}
