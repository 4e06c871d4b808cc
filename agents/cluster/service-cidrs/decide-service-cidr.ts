/** Decides the Ready condition and the finalizer of a ServiceCIDR. Pure. */

import {
  type ClusterAddresses,
  rivalOfServiceRange,
} from '../../../src/contracts/cluster-addresses.ts';
import type { Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { cidrContains } from '../../../src/lib/ip.ts';
import {
  blocksOf,
  clusterIpsOf,
  externalIpsOf,
  OVERLAP,
  suppliesAddresses,
} from '../../../src/resources/networking/service-ranges.ts';
import type { Node, Service, ServiceCIDR } from '../../common/kinds.ts';
import { isWorker } from '../../common/node-role.ts';

export type View = {
  /** The ranges of `--service-cidr`. */
  readonly fixed: readonly string[];
  readonly ranges: readonly ServiceCIDR[];
  readonly nodes: readonly Node[];
  readonly services: () => Iterable<Service>;
  readonly cluster: ClusterAddresses;
  /** True once the feature level allows ranges beyond those of `--service-cidr`. */
  readonly hasLevel: boolean;
};

type Condition = { readonly status: string; readonly reason: string; readonly message: string };

export type Verdict = {
  readonly ready: Condition;
  /** A problem to report although the range stays ready. Default none. */
  readonly warning?: Condition;
  /** `keep` leaves the finalizer as it is: a range that is not ready may still have Services. */
  readonly finalizer: 'add' | 'keep' | 'remove';
};

/**
 * The reason of the Ready condition while some node runs a release that cannot route ranges beyond
 * `--service-cidr`.
 */
export const UPGRADE_PENDING = 'UpgradePending';

const READY = { status: 'True', reason: 'Ready', message: 'Kubernetes Service CIDR is ready' };

/** Reads all Services, unless the range is the cluster's own. */
export function* decideServiceCidr(range: ServiceCIDR, view: View): Steps<Verdict> {
  const { fixed, hasLevel } = view;
  const blocks = blocksOf(range, fixed);
  const further = blocks.filter((cidr) => !fixed.includes(cidr));
  if (range.metadata.deletionTimestamp !== undefined) {
    const user = yield* findUser(further, view);
    if (user !== undefined) return notReady('Terminating', `${user} still has an address of it`);
    return { ...notReady('Terminating', 'the range is being deleted'), finalizer: 'remove' };
  }
  if (blocks.length === 0) {
    const remedy = 'add the family with "skein network add-family"';
    return notReady('UnsupportedFamily', `the cluster has no addresses of this family; ${remedy}`);
  }
  // Add the finalizer only once the feature level is reached: a leader of an earlier release would
  // never remove it.
  if (further.length === 0) return { ready: READY, finalizer: hasLevel ? 'add' : 'keep' };
  // Check for overlap with the cluster's other ranges even if the range is already ready. When the
  // cluster gains an address family, blocks that were unused so far come into use.
  for (const cidr of further) {
    const rival = rivalOfServiceRange({ ...view.cluster, nodes: [] }, cidr);
    if (rival) return { ready: overlap(cidr, rival), finalizer: 'keep' };
  }
  const obstacle = yield* findObstacle(further, view);
  if (obstacle === undefined) return { ready: READY, finalizer: 'add' };
  if (!suppliesAddresses(range)) return { ready: obstacle, finalizer: 'keep' };
  // A range that is already ready stays ready. Nodes report their addresses and features
  // themselves, and no node's report may take a range out of service.
  const message = `${READY.message}, but ${obstacle.message}`;
  return { ready: { ...READY, message }, finalizer: 'add', warning: obstacle };
}

/** True if the verdict on `range` may depend on this Service. */
export function dependsOn(range: ServiceCIDR, service: Service): boolean {
  const isDeleted = range.metadata.deletionTimestamp !== undefined;
  const addresses = isDeleted ? clusterIpsOf(service) : externalIpsOf(service);
  return addresses.some((ip) => isIn(range.spec?.cidrs ?? [], ip));
}

/**
 * True for a worker of release 0.4.0, which declares no features. This needs its own check, because
 * the feature level does not wait for workers.
 */
export function isOldWorker(node: Node): boolean {
  return isWorker(node) && !node.status?.declaredFeatures?.length;
}

/** Finds an obstacle that keeps a new range from becoming ready. A ready range stays ready. */
function* findObstacle(further: readonly string[], view: View): Steps<Condition | undefined> {
  for (const cidr of further) {
    const rival = rivalOfServiceRange(view.cluster, cidr) ?? (yield* findExternal(cidr, view));
    if (rival) return overlap(cidr, rival);
  }
  if (!view.hasLevel) {
    const message =
      'further ranges need the feature level of this release, which the cluster reaches by itself when every node runs it';
    return { status: 'False', reason: UPGRADE_PENDING, message };
  }
  const old = view.nodes.find(isOldWorker);
  if (old === undefined) return undefined;
  const message = `the worker ${old.metadata.name} runs a release that knows only --service-cidr; upgrade or remove it`;
  return { status: 'False', reason: UPGRADE_PENDING, message };
}

function overlap(cidr: string, rival: string): Condition {
  const message = `${cidr} overlaps ${rival}; choose an unused range`;
  return { status: 'False', reason: OVERLAP, message };
}

function notReady(reason: string, message: string): Verdict {
  return { ready: { status: 'False', reason, message }, finalizer: 'keep' };
}

/** Names a Service with an address in `blocks` that no remaining range holds. */
function* findUser(blocks: readonly string[], view: View): Steps<string | undefined> {
  if (blocks.length === 0) return undefined;
  const { fixed, ranges } = view;
  const others = ranges.filter(suppliesAddresses).flatMap((one) => blocksOf(one, fixed));
  const needs = (ip: string) => isIn(blocks, ip) && !isIn(fixed, ip) && !isIn(others, ip);
  for (const service of view.services()) {
    if (clusterIpsOf(service).some(needs)) return titleOf(service);
    yield;
  }
  return undefined;
}

/**
 * Describes a Service's external address inside `cidr`, if there is one. Nodes do not serve an
 * external address that lies in a range of cluster IPs.
 */
function* findExternal(cidr: string, view: View): Steps<string | undefined> {
  for (const service of view.services()) {
    const external = externalIpsOf(service).find((ip) => cidrContains(cidr, ip));
    if (external !== undefined) return `the address ${external} of ${titleOf(service)}`;
    yield;
  }
  return undefined;
}

const isIn = (blocks: readonly string[], ip: string): boolean =>
  blocks.some((cidr) => cidrContains(cidr, ip));

const titleOf = ({ metadata }: Service): string => `Service ${metadata.namespace}/${metadata.name}`;
