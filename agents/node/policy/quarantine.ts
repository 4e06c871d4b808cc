/**
 * Fails closed: while the kernel refuses the policy table, pods that a policy isolates get no new
 * connections in the isolated directions. The quarantine's own tables use only features that every
 * working node has: the families `ip` and `ip6`, plain sets and conntrack.
 */

import { messageOf } from '../../../src/lib/errors.ts';
import { canonicalIp, familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import type { Fragment, NftElement, NftTable } from '../common/nftables/table.ts';
import {
  removeTables,
  TableSyncer,
  type TableSyncerDeps,
} from '../common/nftables/table-syncer.ts';
import { NEIGHBOUR_DISCOVERY, SYNTAX } from './base.ts';
import type { LocalIsolation } from './model.ts';
import { DIRECTIONS } from './policy.ts';

export const QUARANTINE_TABLES = {
  IPv4: { family: 'ip', name: 'skein-quarantine' },
  IPv6: { family: 'ip6', name: 'skein-quarantine' },
} as const satisfies Record<IpFamily, NftTable>;

type QuarantineDeps = TableSyncerDeps & { readonly ruleHealth: RuleHealth };

/** Calls must not overlap, and none rejects. */
export class Quarantine {
  readonly #deps: QuarantineDeps;
  readonly #families: readonly IpFamily[];
  readonly #syncers = new Map<IpFamily, TableSyncer>();
  /** A previous process may have left the tables. */
  #mayExist = true;
  /** The addresses of the pods that no policy isolates, while the others are cut off. */
  #free: ReadonlySet<string> = new Set();

  constructor(deps: QuarantineDeps, clusterCidrs: readonly string[]) {
    this.#deps = deps;
    this.#families = clusterCidrs.map(familyOf);
  }

  /** True if the quarantine is in force, and the pod with `ips` is known not to be isolated. */
  spares(ips: readonly string[]): boolean {
    return ips.length > 0 && ips.every((ip) => this.#free.has(canonicalIp(ip)));
  }

  /** Takes all `pods` of this node, and cuts off those that a policy isolates. */
  async impose(pods: readonly LocalIsolation[]): Promise<void> {
    this.#mayExist = true;
    let holds = true;
    for (const family of this.#families) {
      const syncer =
        this.#syncers.get(family) ?? new TableSyncer(this.#deps, QUARANTINE_TABLES[family]);
      this.#syncers.set(family, syncer);
      await syncer.verify();
      holds = (await syncer.apply(new Map([['all', quarantineFragment(family, pods)]]))) && holds;
    }
    const free = pods.filter(({ directions }) => directions.length === 0);
    if (holds) this.#free = new Set(free.flatMap(({ ips }) => ips));
  }

  /**
   * Forgets which pods are not isolated. Call it before each sync, so that no pod may start because
   * of what an earlier sync has found.
   */
  doubt(): void {
    this.#free = new Set();
  }

  /** Removes the tables. Returns false if they may still be there. */
  async lift(): Promise<boolean> {
    if (!this.#mayExist) return true;
    const { nftables, ruleHealth, log } = this.#deps;
    const tables = Object.values(QUARANTINE_TABLES);
    this.#syncers.clear();
    try {
      await removeTables(nftables, tables);
    } catch (error) {
      log.error({ error }, 'the quarantine of isolated pods could not be lifted');
      ruleHealth.refused(QUARANTINE_TABLES.IPv4, messageOf(error));
      return false;
    }
    for (const table of tables) ruleHealth.settled(table);
    this.#mayExist = false;
    return true;
  }
}

/** The content of one family's table. Pure. */
export function quarantineFragment(family: IpFamily, pods: readonly LocalIsolation[]): Fragment {
  const { ip, type } = SYNTAX[family];
  const elements = pods.flatMap(({ ips, link, directions }): NftElement[] => [
    ...directions.flatMap((set) =>
      ips
        .filter((address) => familyOf(address) === family)
        .map((key) => ({ set: `no_${set}`, key })),
    ),
    // Block the pod's link too. Without the policy table no rule checks source addresses, so the
    // pod could forge another one.
    ...(link !== undefined && directions.includes('egress') ? [{ set: 'links', key: link }] : []),
  ]);
  const egress = [
    'ct state established,related accept',
    ...(family === 'IPv6' ? [NEIGHBOUR_DISCOVERY] : []),
    `${ip} saddr @no_egress drop`,
    'iifname @links drop',
  ];
  return {
    sets: [
      ...DIRECTIONS.map((to) => ({ name: `no_${to}`, definition: `{ type ${type}; }` })),
      { name: 'links', definition: '{ type ifname; }' },
    ],
    chains: [
      {
        name: 'forwarded',
        hook: 'type filter hook forward priority -3',
        rules: [...egress, `${ip} daddr @no_ingress drop`],
      },
      { name: 'to_host', hook: 'type filter hook input priority -3', rules: egress },
    ],
    elements,
  };
}
