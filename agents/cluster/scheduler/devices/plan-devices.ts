/** Plans the allocations of a pod's ResourceClaims on each node. Pure. Messages are upstream's. */

import {
  alternativesOf,
  appliesTo,
  CONSUMERS_MAX,
  type DeviceReference,
  deviceId,
  isReservedForPod,
  RESULTS_MAX,
} from '../../../../src/resources/common/device-claims.ts';
import type {
  AllocationResult,
  DeviceClass,
  DeviceTaint,
  Node,
  NodeSelector,
  Pod,
  ResourceClaim,
} from '../../../common/kinds.ts';
import { matchesNodeSelector } from '../../../common/node-selectors.ts';
import { barringTaint, tolerationsOf } from '../../common/device-taints.ts';
import { Matcher } from './matcher.ts';
import { type ClaimView, resourceClaimsOf } from './pod-claims.ts';
import { devicesOf, type SliceView } from './pools.ts';
import { type Choice, type Demand, searchDevices } from './search.ts';

/** The cluster's devices, including assumed allocations. */
export interface DeviceView extends SliceView, ClaimView {
  readonly nowMs: number;
  deviceClass(name: string): DeviceClass | undefined;
  isTaken(id: string): boolean;
  /** All taints of an allocated device. */
  taintsOf(device: DeviceReference): readonly DeviceTaint[];
}

/** Each claim of a pod with its allocation, existing or new. */
export type DevicePlan = readonly {
  readonly claim: ResourceClaim;
  readonly allocation: AllocationResult;
}[];

export type DevicePlans = {
  /** A reason that excludes every node. */
  readonly refusal?: string;
  /** By node: its plan, or why it has none. */
  readonly byNode: ReadonlyMap<string, DevicePlan | string>;
  /** Allocated claims that exclude a node or have a tainted device, and that no other pod uses. */
  readonly movable: readonly ResourceClaim[];
};

const REASONS = {
  none: 'cannot allocate all claims',
  'too-long': 'timed out trying to allocate devices',
  elsewhere: 'resourceclaim not available on the node',
};

/**
 * Plans for each of `nodes`, or returns why the pod must wait for a claim. It may be interrupted at
 * each `yield`.
 */
export function* planDevices(
  pod: Pod,
  nodes: readonly Node[],
  view: DeviceView,
): Generator<void, DevicePlans | string> {
  const claims = resourceClaimsOf(pod, view);
  if (typeof claims === 'string') return claims;
  if (claims.some((claim) => hasNoRoomFor(claim, pod))) return refused('resourceclaim in use');
  const isOwn = ({ status }: ResourceClaim) =>
    (status?.reservedFor ?? []).every(({ uid }) => uid === pod.metadata.uid);
  for (const claim of claims) {
    const why = taintRefusal(claim, view);
    if (why !== undefined) return { ...refused(why), movable: [claim].filter(isOwn) };
  }
  const requests = requestsOf(
    claims.filter(({ status }) => status?.allocation === undefined),
    view,
  );
  if (typeof requests === 'string') return refused(requests);
  const byNode = new Map<string, DevicePlan | string>();
  const matcher = new Matcher();
  const { isTaken, nowMs } = view;
  for (const node of nodes) {
    yield;
    if (claims.some((claim) => excludes(claim, node))) {
      byNode.set(node.metadata.name, REASONS.elsewhere);
      continue;
    }
    const devices = requests.length === 0 ? [] : devicesOf(node, view);
    const result = yield* searchDevices({ requests, devices, matcher, isTaken, nowMs });
    if (result.kind === 'failed') return refused(result.error);
    const plan = result.kind === 'found' ? planOf(claims, result.choices) : REASONS[result.kind];
    byNode.set(node.metadata.name, plan);
  }
  const movable = claims.filter(
    (claim) => isOwn(claim) && nodes.some((node) => excludes(claim, node)),
  );
  return { byNode, movable };
}

function refused(refusal: string): DevicePlans {
  return { refusal, byNode: new Map(), movable: [] };
}

function excludes({ status }: ResourceClaim, node: Node): boolean {
  const selector = status?.allocation?.nodeSelector;
  return selector !== undefined && !matchesNodeSelector(selector, node);
}

/**
 * Refuses an allocated claim whose device has an untolerated taint. Otherwise new pods would keep a
 * shared claim on the tainted device for ever, or would be evicted at once.
 */
function taintRefusal(claim: ResourceClaim, view: DeviceView): string | undefined {
  for (const result of claim.status?.allocation?.devices?.results ?? []) {
    const taint = barringTaint(view.taintsOf(result), tolerationsOf(claim, result), view.nowMs);
    if (taint === undefined) continue;
    return `resourceclaim "${claim.metadata.name}" has device ${deviceId(result)} with untolerated taint ${taint.key}`;
  }
  return undefined;
}

function hasNoRoomFor(claim: ResourceClaim, pod: Pod): boolean {
  const isFull = (claim.status?.reservedFor?.length ?? 0) >= CONSUMERS_MAX;
  return isFull && !isReservedForPod(claim, pod);
}

/** The alternatives of all requests, or why no node can satisfy them. */
function requestsOf(claims: readonly ResourceClaim[], view: DeviceView): Demand[][] | string {
  const requests: Demand[][] = [];
  for (const claim of claims) {
    let fewest = 0;
    for (const request of claim.spec.devices?.requests ?? []) {
      const demands: Demand[] = [];
      for (const alternative of alternativesOf(request)) {
        const { name, deviceClassName } = alternative;
        const deviceClass = view.deviceClass(deviceClassName);
        if (!deviceClass) return `request ${name}: device class ${deviceClassName} does not exist`;
        demands.push({ ...alternative, claim, deviceClass });
      }
      requests.push(demands);
      fewest += Math.min(...demands.map(({ count = 1 }) => Number(count)));
    }
    if (fewest > RESULTS_MAX) {
      return `claim ${claim.metadata.name}: number of requested devices ${fewest} exceeds the claim limit of ${RESULTS_MAX}`;
    }
  }
  return requests;
}

function planOf(claims: readonly ResourceClaim[], choices: readonly Choice[]): DevicePlan {
  const byClaim = Map.groupBy(choices, ({ demand }) => demand.claim);
  return claims.map((claim) => ({
    claim,
    allocation: claim.status?.allocation ?? allocationOf(claim, byClaim.get(claim) ?? []),
  }));
}

function allocationOf({ spec }: ResourceClaim, choices: readonly Choice[]): AllocationResult {
  const results = choices.map(({ demand, device: { slice, device } }) => ({
    request: demand.name,
    driver: slice.driver,
    pool: slice.pool.name,
    device: device.name,
    ...(demand.adminAccess && { adminAccess: true }),
    ...(demand.tolerations?.length && { tolerations: demand.tolerations }),
  }));
  const demands = [...new Set(choices.map(({ demand }) => demand))];
  const byClass = Map.groupBy(demands, ({ deviceClassName }) => deviceClassName);
  const fromClasses = [...byClass.values()].flatMap((users) => {
    const requests = users.map(({ name }) => name);
    const { config = [] } = users[0]?.deviceClass.spec ?? {};
    return config.map((entry) => ({ source: 'FromClass', requests, ...entry }));
  });
  const fromClaim = (spec.devices?.config ?? [])
    .filter(
      ({ requests }) => !requests?.length || demands.some(({ name }) => appliesTo(requests, name)),
    )
    .map((entry) => ({ source: 'FromClaim', ...entry }));
  const config = [...fromClasses, ...fromClaim];
  const nodeSelector = nodeSelectorOf(choices);
  return {
    devices: { ...(results.length > 0 && { results }), ...(config.length > 0 && { config }) },
    ...(nodeSelector && { nodeSelector }),
  };
}

/** Selects the nodes that reach all chosen devices; undefined if every node does. */
function nodeSelectorOf(choices: readonly Choice[]): NodeSelector | undefined {
  const slices = choices.map(({ device }) => device.slice);
  const name = slices.find(({ nodeName }) => nodeName)?.nodeName;
  if (name !== undefined) {
    const matchFields = [{ key: 'metadata.name', operator: 'In', values: [name] }];
    return { nodeSelectorTerms: [{ matchFields }] };
  }
  const terms = slices.flatMap(({ nodeSelector }) => nodeSelector?.nodeSelectorTerms ?? []);
  const merged = (['matchExpressions', 'matchFields'] as const).flatMap((field) => {
    const all = terms.flatMap((term) => term[field] ?? []);
    const distinct = new Map(all.map((one) => [JSON.stringify(one), one]));
    return all.length === 0 ? [] : [[field, [...distinct.values()]]];
  });
  return merged.length === 0 ? undefined : { nodeSelectorTerms: [Object.fromEntries(merged)] };
}
