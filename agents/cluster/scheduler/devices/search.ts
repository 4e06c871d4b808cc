/**
 * Chooses devices for the requests of several claims on one node: depth-first, with subrequests and
 * devices in their order, so the first solution is the preferred one. Of devices that no request or
 * constraint can tell apart, only one is tried at each position. Pure.
 */

import {
  type Alternative,
  appliesTo,
  RESULTS_MAX,
} from '../../../../src/resources/common/device-claims.ts';
import type { DeviceClass, DeviceConstraint, ResourceClaim } from '../../../common/kinds.ts';
import { barringTaint } from '../../common/device-taints.ts';
import type { Matcher } from './matcher.ts';
import { attributeOf, type PoolDevice } from './pools.ts';

/** An alternative of a request, with its claim and class. */
export type Demand = Alternative & {
  readonly claim: ResourceClaim;
  readonly deviceClass: DeviceClass;
};

export type Choice = { readonly demand: Demand; readonly device: PoolDevice };

export type SearchInput = {
  /** The alternatives of each request. */
  readonly requests: readonly (readonly Demand[])[];
  readonly devices: Iterable<PoolDevice>;
  readonly isTaken: (id: string) => boolean;
  readonly matcher: Matcher;
  readonly nowMs: number;
};

export type SearchResult =
  | { readonly kind: 'found'; readonly choices: readonly Choice[] }
  | { readonly kind: 'none' | 'too-long' }
  | { readonly kind: 'failed'; readonly error: string };

/** A device that matches a demand, or on which its selectors fail. */
type Candidate = Choice & {
  /** A selector's error. It is reported only if the search reaches this device. */
  readonly error: string | undefined;
  readonly isTaken: boolean;
  /**
   * Whether the device has a taint that the demand does not tolerate. Such a device still counts
   * among the devices that the allocation mode All requires.
   */
  readonly isBarred: boolean;
  /** The device's attribute for each constraint on the demand. */
  readonly values: ReadonlyMap<DeviceConstraint, string | undefined>;
};

type Steps = Generator<void, SearchResult>;

const NONE = { kind: 'none' } as const;
const TOO_LONG = { kind: 'too-long' } as const;
const UNITS_PER_CANDIDATE = 0.05;
/** The most devices chosen for one pod; bounds the depth of the recursion. */
const CHOICES_MAX = 512;

/** Runs the search; it may be interrupted at each `yield`. */
export function searchDevices(input: SearchInput): Steps {
  return new Search(input).run();
}

class Search {
  readonly #input: SearchInput;
  readonly #candidates = new Map<Demand, Candidate[]>();
  /** A signature per device. Interchangeable devices have equal signatures. */
  readonly #signatures = new Map<PoolDevice, string>();
  readonly #chosen: Candidate[] = [];

  constructor(input: SearchInput) {
    this.#input = input;
    for (const demand of input.requests.flat()) this.#candidates.set(demand, []);
  }

  *run(): Steps {
    const { devices, matcher, nowMs } = this.#input;
    matcher.budget.beginNode();
    for (const device of devices) {
      const isTaken = this.#input.isTaken(device.id);
      const signature: unknown[] = [isTaken];
      for (const [demand, candidates] of this.#candidates) {
        if (!this.#maySpend()) return TOO_LONG;
        const { deviceClass, selectors = [], tolerations = [] } = demand;
        const match = yield* matcher.match(
          [...(deviceClass.spec.selectors ?? []), ...selectors],
          device,
        );
        signature.push(match);
        if ('matches' in match && !match.matches) continue;
        const values = constrainedValues({ demand, device });
        const error = 'error' in match ? match.error : undefined;
        const isBarred = barringTaint(device.taints, tolerations, nowMs) !== undefined;
        candidates.push({ demand, device, error, isTaken, isBarred, values });
        signature.push(isBarred, ...values.values());
        yield;
      }
      this.#signatures.set(device, JSON.stringify(signature));
    }
    return yield* this.#satisfy(0);
  }

  /** Satisfies the requests from `index` on. */
  *#satisfy(index: number): Steps {
    const demands = this.#input.requests[index];
    if (demands === undefined) return { kind: 'found', choices: this.#chosen };
    const rest = () => this.#satisfy(index + 1);
    for (const demand of demands) {
      const candidates = this.#candidates.get(demand) ?? [];
      const isAll = demand.allocationMode === 'All';
      if (isAll && candidates.some(({ device }) => !device.isPoolComplete)) continue;
      const count = isAll ? candidates.length : Number(demand.count);
      const held = this.#chosen.filter((choice) => choice.demand.claim === demand.claim).length;
      if (count === 0 || held + count > RESULTS_MAX) continue;
      const result = yield* this.#choose(candidates, count, rest);
      if (result.kind !== 'none') return result;
    }
    return NONE;
  }

  /** Chooses `count` of the candidates so that `rest` succeeds. */
  *#choose(candidates: readonly Candidate[], count: number, rest: () => Steps): Steps {
    if (count === 0) return yield* rest();
    const tried = new Set<unknown>();
    for (const [index, candidate] of candidates.entries()) {
      if (candidates.length - index < count) break;
      if (!this.#maySpend() || this.#chosen.length === CHOICES_MAX) return TOO_LONG;
      const { device, error } = candidate;
      const holders = this.#chosen.filter((choice) => choice.device === device);
      if (!isAvailable(candidate, holders)) continue;
      if (error !== undefined) return failureOf(candidate);
      const signature = holders.length === 0 ? this.#signatures.get(device) : device;
      if (tried.has(signature) || !this.#meetsConstraints(candidate)) continue;
      tried.add(signature);
      yield;
      this.#chosen.push(candidate);
      const result = yield* this.#choose(candidates.slice(index + 1), count - 1, rest);
      if (result.kind !== 'none') return result;
      this.#chosen.pop();
    }
    return NONE;
  }

  #meetsConstraints({ values }: Candidate): boolean {
    return [...values].every(([constraint, value]) => {
      const first = this.#chosen.find((choice) => choice.values.has(constraint));
      return value !== undefined && value === (first?.values.get(constraint) ?? value);
    });
  }

  #maySpend(): boolean {
    const { budget } = this.#input.matcher;
    budget.spend(UNITS_PER_CANDIDATE);
    return !budget.isExceeded;
  }
}

/** Admin access neither needs a free device nor takes it. No claim has a device twice. */
function isAvailable(
  { demand, isTaken, isBarred }: Candidate,
  holders: readonly Choice[],
): boolean {
  if (isBarred || holders.some((holder) => holder.demand.claim === demand.claim)) return false;
  return demand.adminAccess || (!isTaken && holders.every((holder) => holder.demand.adminAccess));
}

function constrainedValues({ demand, device }: Choice): Candidate['values'] {
  const { constraints = [] } = demand.claim.spec.devices ?? {};
  const applying = constraints.filter(({ requests }) => appliesTo(requests, demand.name));
  return new Map(applying.map((one) => [one, attributeOf(device, one.matchAttribute ?? '')]));
}

function failureOf({ demand, device, error }: Candidate): SearchResult {
  const place = `claim ${demand.claim.metadata.name}, request ${demand.name}, device ${device.id}`;
  return { kind: 'failed', error: `${place}: CEL runtime error: ${error}` };
}
