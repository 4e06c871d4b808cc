/** Adds a PodRange for `skein network add-range`, and tells how full the pod ranges are. */

import { API_SERVER, identityOf } from '../../agents/common/identity.ts';
import { listPodRanges, POD_RANGE_KIND } from '../../agents/common/pod-ranges.ts';
import { overlapping, type SiteNetwork } from '../../agents/node/network/site-networks.ts';
import { ApiError } from '../api/status.ts';
import { isAlreadyExists } from '../client/errors.ts';
import type { Client, KindMap, KindName } from '../client/types.ts';
import type { Consensus } from '../consensus/types.ts';
import { POD_RANGES_LEVEL } from '../consensus/versions.ts';
import type { PodRangeUsage } from '../control/types.ts';
import { SkeinError } from '../lib/errors.ts';
import type { Node } from '../resources/generated/kinds.ts';
import {
  capacityOf,
  nodesIn,
  POD_RANGES,
  type PodRange,
  podCidrsOf,
  whyNoPodRange,
} from '../resources/networking/pod-range.ts';
import { type CidrSettings, cidrsOf } from '../settings/cluster-cidrs.ts';
import { listNewest, resourcePrefix } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

export type PodRangeComponents = {
  readonly client: Client;
  readonly consensus: Pick<Consensus, 'levels'>;
  /** The networks that this host knows of. */
  readonly site: readonly SiteNetwork[];
};

export const POD_RANGES_PREFIX = resourcePrefix(POD_RANGES.group, POD_RANGES.plural);

/** Returns why the cluster cannot take a PodRange yet; undefined if it can. */
export function whyNoPodRanges(consensus: Pick<Consensus, 'levels'>): string | undefined {
  const { level } = consensus.levels();
  if (level >= POD_RANGES_LEVEL) return undefined;
  return `further pod ranges need feature level ${POD_RANGES_LEVEL}, and the cluster is at ${level}; the level rises 30 s after all nodes run this release`;
}

/**
 * Defines the kind, adds the range, and resolves with the name of its PodRange. Idempotent. Rejects
 * with config-invalid if the range is refused.
 */
export async function addPodRange(
  { client, consensus, site }: PodRangeComponents,
  cidr: string,
): Promise<string> {
  const tooEarly = whyNoPodRanges(consensus);
  if (tooEarly !== undefined) throw refusal(tooEarly);
  const malformed = whyNoPodRange(cidr);
  if (malformed !== undefined) throw refusal(`the range "${cidr}" ${malformed}`);
  const { user, groups } = identityOf(API_SERVER);
  const admin = client.as(user, groups);
  const find = () => listPodRanges(admin).find(({ spec }) => spec?.cidr === cidr)?.metadata;
  const [network] = overlapping(site, cidr);
  if (network !== undefined && find() === undefined) {
    const what = `this host's ${network.kind} ${network.cidr}`;
    throw refusal(`the range ${cidr} overlaps ${what}; choose an unused range`);
  }
  const name = cidr.replace(/[^0-9a-f]+/g, '-');
  if (find() === undefined) {
    const { POD_RANGE } = await import('../resources/networking/pod-range-kind.ts');
    const { apiVersion, kind } = POD_RANGE;
    await create(admin, 'CustomResourceDefinition', POD_RANGE.definition());
    await create(admin, POD_RANGE_KIND, { apiVersion, kind, metadata: { name }, spec: { cidr } });
  }
  const added = find();
  if (added === undefined) throw refusal(`PodRange ${name} exists with another range; delete it`);
  if (added.deletionTimestamp) throw refusal(`PodRange ${added.name} is being deleted; try later`);
  return added.name;
}

/** All ranges of pod IPs in the local replica: those of `cluster`, then the added ones. */
export function readPodCidrs(store: Pick<StoreReader, 'list'>, cluster: CidrSettings): string[] {
  return podCidrsOf(cidrsOf(cluster).clusterCidrs, read<PodRange>(store, POD_RANGES_PREFIX));
}

/** For each range, the nodes that have a subnet of it and the number that it has room for. */
export function podRangeUsage(
  store: Pick<StoreReader, 'list'>,
  cluster: CidrSettings,
): PodRangeUsage[] {
  const nodes = read<Node>(store, resourcePrefix('', 'nodes'));
  return readPodCidrs(store, cluster).map((cidr) => ({
    cidr,
    nodes: nodesIn(cidr, nodes).length,
    nodesMax: capacityOf(cidr),
  }));
}

function read<T>(store: Pick<StoreReader, 'list'>, prefix: string): T[] {
  return listNewest(store, prefix).map(({ object }) => object as T);
}

async function create<K extends KindName>(client: Client, kind: K, object: KindMap[K]) {
  try {
    await client.create(kind, object);
  } catch (error) {
    if (isAlreadyExists(error)) return;
    throw error instanceof ApiError && error.status.code < 500 ? refusal(error.message) : error;
  }
}

const refusal = (text: string): SkeinError => new SkeinError('config-invalid', text);
