/**
 * Adds a second address family to a running cluster. The new ranges are one record in the
 * replicated state; every node copies it to its cluster.json, and uses it from its next start on.
 * A cluster that keeps the ranges of its creation has no such record.
 */

import type { Consensus } from '../consensus/types.ts';
import { IPV6_LEVEL } from '../consensus/versions.ts';
import { type NodeAddresses, rivalOfServiceRange } from '../contracts/cluster-addresses.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { runYielding } from '../lib/event-loop/time-budget.ts';
import { cidrContains, familyOf } from '../lib/ip.ts';
import type { ServiceCIDR } from '../resources/generated/kinds.ts';
import { findExternalIp, serviceCidrsOf } from '../resources/networking/service-ranges.ts';
import {
  type CidrSettings,
  checkCidrs,
  cidrList,
  cidrsOf,
  freeRange,
} from '../settings/cluster-cidrs.ts';
import { flagOf } from '../settings/settings.ts';
import { internalKey, resourcePrefix } from '../store/keys.ts';
import type { Store, StoreReader } from '../store/types.ts';
import { readMembers } from './members.ts';
import { SERVICE_CIDRS_PREFIX } from './service-ranges.ts';

export type SecondFamilyComponents = {
  readonly store: Store;
  readonly clock: Clock;
  readonly consensus: Pick<Consensus, 'levels'>;
  /** The ranges with which this node started. */
  readonly cluster: CidrSettings;
  readonly nodes: readonly NodeAddresses[];
  /** The blocks that the site uses, which default ranges avoid. Default none. */
  readonly used?: readonly string[];
};

/** The ranges of the new family, unchecked. Default: that family's defaults. */
export type FamilyRequest = Partial<Record<keyof CidrSettings, unknown>>;

export const NETWORK_PREFIX = '/skein/network/';
const RECORD_KEY = internalKey('network', 'cidrs');
const CIDR_KEYS = ['clusterCidr', 'serviceCidr'] as const;

/**
 * Returns the cluster's ranges. They may include one more address family than the `known` ranges.
 */
export function currentCidrs(store: Pick<StoreReader, 'get'>, known: CidrSettings): CidrSettings {
  const { clusterCidr, serviceCidr } = (store.get(RECORD_KEY)?.object ?? known) as CidrSettings;
  return { clusterCidr, serviceCidr };
}

/** Calls `listener` now, and when the ranges change. Returns the function that stops it. */
export function followCidrs(store: StoreReader, listener: () => void): () => void {
  const started = store.watch(NETWORK_PREFIX, undefined, listener);
  listener();
  return () => {
    if (started.kind === 'watching') started.watch.close();
  };
}

/** Returns the advice for a node that started before the cluster gained its second family. */
export function restartAdvice(store: StoreReader, started: CidrSettings): string | undefined {
  const { clusterCidr } = currentCidrs(store, started);
  if (clusterCidr === started.clusterCidr) return undefined;
  return `the cluster has a second address family (${clusterCidr}); restart Skein on this node to use it`;
}

/**
 * Throws config-invalid for settings with other ranges than the cluster's, which would split the
 * network. The primary range alone is accepted: a unit file may be older than the second family.
 */
export function refuseOtherCidrs(
  cluster: CidrSettings,
  config: CidrSettings,
  given: ReadonlySet<string>,
): void {
  for (const key of CIDR_KEYS) {
    if (!given.has(key) || `${cluster[key]},`.startsWith(`${config[key]},`)) continue;
    const remedy = config[key].startsWith(`${cluster[key]},`)
      ? '; start without the second range, and add it with: skein network add-family'
      : '';
    throw refusal(
      `${key}: the cluster uses ${cluster[key]}, which was settled when it was made; ${config[key]} cannot be used${remedy}`,
    );
  }
}

/**
 * Adds the family that the cluster lacks, and returns all ranges. Idempotent. Rejects with
 * config-invalid for unusable ranges, and while a member's release has no IPv6.
 */
export async function addFamily(
  components: SecondFamilyComponents,
  request: FamilyRequest,
): Promise<CidrSettings> {
  const { store, cluster, nodes, used = [] } = components;
  await store.readBarrier();
  const before = currentCidrs(store, cluster);
  const wanted = withSecondFamily(before, request, used);
  if (cidrsOf(before).clusterCidrs.length === 1) {
    refuseOlderMembers(components);
    refuseNodeAddresses(wanted, nodes);
    await refuseUsedBlocks(components, wanted);
    const value = Buffer.from(JSON.stringify(wanted));
    const { kind } = await store.transact({
      checks: [{ key: RECORD_KEY, is: 'absent' }],
      operations: [{ op: 'put', key: RECORD_KEY, value, revisionOffset: -1 }],
    });
    if (kind === 'committed') return wanted;
  }
  const current = currentCidrs(store, cluster);
  if (CIDR_KEYS.every((key) => current[key] === wanted[key])) return current;
  throw refusal(
    `the cluster has both families already (pods ${current.clusterCidr}, Services ${current.serviceCidr}), and its ranges cannot be changed`,
  );
}

/** The primary ranges of `current`, followed by the requested ones. */
function withSecondFamily(
  current: CidrSettings,
  request: FamilyRequest,
  used: readonly string[],
): CidrSettings {
  const extend = (key: keyof CidrSettings): string => {
    const [primary = ''] = current[key].split(',');
    const family = familyOf(primary) === 'IPv4' ? 'IPv6' : 'IPv4';
    const added = String(request[key] ?? freeRange(key, family, used));
    if (added.includes(',') || familyOf(added) !== family) {
      throw refusal(
        `${flagOf(key)}: expected one ${family} range to add to ${primary}, got "${added}"`,
      );
    }
    try {
      return `${primary},${cidrList(key)(added)}`;
    } catch (error) {
      throw refusal(`${flagOf(key)}: ${messageOf(error)}, got "${added}"`);
    }
  };
  return checkCidrs({ clusterCidr: extend('clusterCidr'), serviceCidr: extend('serviceCidr') });
}

function refuseOlderMembers({ store, consensus }: SecondFamilyComponents): void {
  const { level, members } = consensus.levels();
  if (level >= IPV6_LEVEL) return;
  const behind = readMembers(store)
    .filter(({ peer }) => (members.get(peer)?.max ?? 0) < IPV6_LEVEL)
    .map(({ node }) => node)
    .sort();
  const first = behind.length === 0 ? '' : `upgrade, start or remove ${behind.join(', ')}; `;
  throw refusal(
    `a second address family needs feature level ${IPV6_LEVEL}, and the cluster is at ${level}: ${first}the level rises 30 s after all nodes run this release`,
  );
}

/**
 * Refuses a new range that contains a node's address. The routes to pods or Services would make
 * that node unreachable for the others.
 */
function refuseNodeAddresses(wanted: CidrSettings, nodes: readonly NodeAddresses[]): void {
  for (const key of CIDR_KEYS) {
    const [, added = ''] = wanted[key].split(',');
    const node = nodes.find(({ addresses }) => addresses.some((one) => cidrContains(added, one)));
    if (node === undefined) continue;
    throw refusal(
      `${flagOf(key)}: ${added} contains an address of node ${node.name}; choose an unused range`,
    );
  }
}

/**
 * Refuses the new family if an existing ServiceCIDR has a block of that family which overlaps
 * addresses in use. The ServiceCIDR became ready without a check of that block, and would stay
 * ready when the block comes into use.
 */
async function refuseUsedBlocks(
  { store, clock, nodes }: SecondFamilyComponents,
  wanted: CidrSettings,
): Promise<void> {
  const added = cidrsOf(wanted).serviceCidrs.slice(1);
  const services = store.view(resourcePrefix('', 'services'));
  for (const { object } of store.view(SERVICE_CIDRS_PREFIX).values()) {
    const range = object as ServiceCIDR;
    for (const cidr of serviceCidrsOf(added, [range]).slice(added.length)) {
      const rival =
        rivalOfServiceRange({ nodes, ranges: [] }, cidr) ??
        (await runYielding(findExternalIp(services.values(), cidr), clock));
      if (rival === undefined) continue;
      throw refusal(
        `ServiceCIDR ${range.metadata.name}: ${cidr} would come into use, and overlaps ${rival}; delete it, after creating one without this block if Services have its addresses`,
      );
    }
  }
}

const refusal = (text: string): SkeinError => new SkeinError('config-invalid', text);
