/**
 * Finds cluster IPs: in the range of `--service-cidr`, and then in further ServiceCIDRs. These are
 * read only for an address that the first range cannot supply.
 */

import { blocksToAvoid } from '../../contracts/cluster-addresses.ts';
import { sleep } from '../../lib/async.ts';
import { canonicalIp, cidrContains, familyOf, parseIp, parseRange } from '../../lib/ip.ts';
import { findCondition, hasCondition } from '../../resources/common/conditions.ts';
import type { ServiceCIDR } from '../../resources/generated/kinds.ts';
import { SERVICE_CIDRS, suppliesAddresses } from '../../resources/networking/service-ranges.ts';
import type { Check } from '../../store/types.ts';
import { barrier } from '../objects/freshness.ts';
import {
  type AddressPool,
  addressPool,
  furtherPool,
  takeAny,
  takeNamed,
  takePreferred,
} from './allocator.ts';
import { objectsOf } from './look-up.ts';
import type { AdmissionRequest } from './types.ts';

type Block = {
  readonly cidr: string;
  readonly range: ServiceCIDR;
  /** No address is allocated from a range after its deletion has begun. */
  readonly check: Check;
};

/**
 * Number of consecutive addresses tried in each range on the first pass. If all are taken, the
 * range is searched in full only after the other ranges have had their first pass.
 */
const QUICK_TRIES = 64;
/**
 * How `awaitRanges` polls for a new ServiceCIDR's Ready condition, which the controller sets within
 * milliseconds.
 */
const VERDICT_WAIT = { stepMs: 20, steps: 100 };

/** Allocates a free address of the family of `fixed`, the cluster's range; undefined if there is none. */
export function takeAnyAddress(request: AdmissionRequest, fixed: string): string | undefined {
  const own = addressPool(fixed);
  const quick = drawFrom(request, { ...own, triesMax: QUICK_TRIES }, 'sparing');
  if (quick !== undefined) return quick;
  const further = furtherBlocks(request, fixed).filter(({ range }) => suppliesAddresses(range));
  const drawFurther = (limit: Pick<AddressPool, 'triesMax'>, mode: Mode) => {
    for (const { cidr, check } of further) {
      const pool = furtherPool(cidr);
      const address = pool && drawFrom(request, { ...pool, ...limit }, mode);
      if (address === undefined) continue;
      request.checks.push(check);
      return address;
    }
    return undefined;
  };
  return (
    drawFurther({ triesMax: QUICK_TRIES }, 'sparing') ??
    drawFrom(request, own, 'all') ??
    drawFurther({}, 'all')
  );
}

/** Allocates `address`, which has the family of `fixed`, or returns why it cannot. */
export function takeAddress(
  request: AdmissionRequest,
  fixed: string,
  address: string,
): string | undefined {
  if (!supplies(fixed, address)) {
    const blocks = furtherBlocks(request, fixed);
    const ready = blocks.filter(({ range }) => suppliesAddresses(range));
    const source = ready.find(({ cidr }) => supplies(cidr, address));
    if (source === undefined) {
      const valid = [fixed, ...ready.map(({ cidr }) => cidr)].join(', ');
      const unready = blocks.find(({ cidr }) => supplies(cidr, address))?.range;
      return unready === undefined
        ? `the provided IP (${address}) is not in the valid range. The range of valid IPs is ${valid}`
        : `ServiceCIDR ${unready.metadata.name} is not ready: ${whyNotReady(unready)}`;
    }
    request.checks.push(source.check);
  }
  const taken = takeNamed(request, 'cluster-ip', canonicalIp(address));
  return taken === 'ok' ? undefined : 'provided IP is already allocated';
}

/**
 * Resolves when the ServiceCIDRs that hold `addresses` have their Ready condition, or after two
 * seconds. One manifest may create a ServiceCIDR and, right after it, the first Service that uses
 * it.
 */
export async function awaitRanges(
  request: AdmissionRequest,
  addresses: readonly string[],
): Promise<void> {
  const { verbs, context } = request;
  const isUndecided = (address: string) =>
    furtherBlocks(request, address).some(
      ({ cidr, range }) => cidrContains(cidr, address) && !hasCondition(range, 'Ready'),
    );
  await barrier(request);
  for (let step = 0; step < VERDICT_WAIT.steps && addresses.some(isUndecided); step++) {
    await sleep(VERDICT_WAIT.stepMs, verbs.clock, context.signal);
  }
}

/**
 * `sparing` skips addresses that machines on the local network may be using, and the low band that
 * is kept for addresses that users choose. `all` uses these too once nothing else is free.
 */
type Mode = 'sparing' | 'all';

function drawFrom(request: AdmissionRequest, pool: AddressPool, mode: Mode): string | undefined {
  const blocks = blocksToAvoid(request.verbs.settings.clusterAddresses(), pool.cidr);
  const avoided = blocks.map(({ first, size }) => ({
    first: Number(first - pool.range.first),
    last: Number(first - pool.range.first + size) - 1,
  }));
  const offset = (mode === 'all' ? takeAny : takePreferred)(request, { ...pool, avoided });
  return offset === undefined ? undefined : pool.format(offset);
}

/** The CIDRs of all ServiceCIDRs that have the same IP family as `other`, except `other` itself. */
function furtherBlocks({ verbs }: AdmissionRequest, other: string): Block[] {
  return objectsOf(verbs, SERVICE_CIDRS).flatMap(({ key, revision, object }) => {
    const range = object as ServiceCIDR;
    const check = { key, is: 'at', revision } as const;
    return (range.spec?.cidrs ?? [])
      .filter((cidr) => cidr !== other && familyOf(cidr) === familyOf(other))
      .map((cidr) => ({ cidr, range, check }));
  });
}

/** A range supplies neither its first address nor, in IPv4, its last. */
function supplies(cidr: string, address: string): boolean {
  const [range, value] = [parseRange(cidr), parseIp(address)];
  if (range === undefined || value === undefined) return false;
  const end = range.first + range.size - (range.family === 'IPv4' ? 1n : 0n);
  return range.family === familyOf(address) && range.first < value && value < end;
}

function whyNotReady(range: ServiceCIDR): string {
  if (range.metadata.deletionTimestamp !== undefined) return 'it is being deleted';
  return findCondition(range, 'Ready')?.message ?? 'it has no Ready condition yet';
}
