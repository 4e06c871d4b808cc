/** Derives allocatable, pod cgroups and eviction options from the node's settings and size. */

import type { Clock } from '../../../../src/lib/clock.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { SlotsOptions } from '../../../../src/lib/slots.ts';
import { milliOf, unitsOf, ZERO } from '../../../../src/resources/common/quantity.ts';
import { createControlGroups, NO_CONTROL_GROUPS } from '../cgroups/groups.ts';
import { withPatience } from '../common/deadlines.ts';
import type { FieldContext } from '../common/downward-api.ts';
import type { OomSettings } from '../common/resources.ts';
import type { EvictionOptions } from '../eviction/eviction.ts';
import {
  hardDefaults,
  hardReservation,
  readThresholds,
  type Threshold,
} from '../eviction/thresholds.ts';
import type { ContainerRuntime, ControlGroups } from '../ports.ts';
import {
  allocatableOf,
  capacityOf,
  nodeGroupLimits,
  type Reservations,
  type ResourceTexts,
  runtimeReserveBytes,
} from './allocatable.ts';
import type { NodeFacts } from './facts.ts';

export type ResourceOptions = {
  /**
   * The parent of the pod cgroups; nodes that share a machine each need their own. Default none: no
   * pod cgroups.
   */
  readonly cgroupRoot?: string;
  /** The kubelet's podPidsLimit. Default unlimited. */
  readonly podPidsMax?: number;
  /** Subtracted from allocatable. Default none. */
  readonly kubeReserved?: ResourceTexts;
  readonly systemReserved?: ResourceTexts;
  /** Also subtracts what the runtime needs for `podsMax` pods. Default false. */
  readonly reservesForRuntime?: boolean;
  /** The kubelet's maxPods. Default 110. */
  readonly podsMax?: number;
  /** Thresholds like `memory.available<100Mi`. Default a kubelet's. */
  readonly evictionHard?: readonly string[];
  /** Default none. Each needs its grace period: `memory.available=1m30s`. */
  readonly evictionSoft?: readonly string[];
  readonly evictionSoftGracePeriod?: readonly string[];
  /** Amounts like `nodefs.available=500Mi`. Default none. */
  readonly evictionMinimumReclaim?: readonly string[];
  /** The kubelet's evictionPressureTransitionPeriod. Default 5 min. */
  readonly evictionPressureTransitionMs?: number;
  /** The maximum grace period of a soft eviction, in seconds. Default 0. */
  readonly evictionMaxPodGracePeriod?: number;
};

export type NodeResources = {
  readonly reserved: Reservations;
  readonly groups: ControlGroups;
  readonly eviction: EvictionOptions;
  /** How many containers may start at once, and how many sandboxes be removed. */
  readonly slots: SlotsOptions;
  readonly settings: OomSettings & { readonly allocatable: FieldContext['allocatable'] };
};

const TRANSITION_MS = 300_000;
const SLOTS_MAX = 8;
/** How long a slot may be held on a node that has all `SLOTS_MAX` slots. */
const SLOT_HELD_MS = 10_000;
const MEMORY_BYTES_PER_SLOT = 256 * 1024 * 1024;

/** `signal` aborts the lookup of the runtime's cgroup driver. */
export function nodeResources(
  components: {
    readonly runtime: Pick<ContainerRuntime, 'name' | 'info'>;
    readonly clock: Clock;
    readonly log: Logger;
    readonly signal: AbortSignal;
  },
  options: ResourceOptions,
  facts: NodeFacts,
): NodeResources {
  const { runtime, clock, log, signal } = components;
  const { cgroupRoot, podPidsMax = 0 } = options;
  const { memoryBytes, oomScoreMin } = facts;
  const eviction = evictionOptions(options);
  const reserved = reservations(options, eviction.thresholds, facts);
  const allocatable = allocatableOf(capacityOf(facts), reserved);
  const driver = async () =>
    (await withPatience('inspect', { clock, signal }, (inner) => runtime.info(inner))).groupDriver;
  const groupOptions = {
    node: nodeGroupLimits(facts, reserved),
    podPidsMax,
    hugePageSizes: Object.keys(facts.hugePages),
  };
  return {
    reserved,
    eviction,
    slots: slotsFor(memoryBytes),
    groups:
      cgroupRoot === undefined
        ? NO_CONTROL_GROUPS
        : createControlGroups(
            { driver, runtime: runtime.name, log },
            { ...groupOptions, root: cgroupRoot },
          ),
    settings: {
      memoryBytes,
      oomScoreMin,
      allocatable: {
        cpuMilli: milliOf(allocatable.get('cpu') ?? ZERO),
        memoryBytes: unitsOf(allocatable.get('memory') ?? ZERO),
        storageBytes: unitsOf(allocatable.get('ephemeral-storage') ?? ZERO),
      },
    },
  };
}

/**
 * Scales the number of concurrent starts to the machine's memory. Each start runs runc, which may
 * copy its own binary into memory. On a small board, eight at once take so much of the page cache
 * that none of them finishes. With fewer slots each may be held longer: if slow starts lost their
 * slots as early, more would run at once, and each would be slower still.
 */
export function slotsFor(memoryBytes: number): { slotsMax: number; heldMsMax: number } {
  const fitting = Math.floor(memoryBytes / MEMORY_BYTES_PER_SLOT);
  const slotsMax = Math.max(1, Math.min(SLOTS_MAX, fitting));
  return { slotsMax, heldMsMax: Math.round((SLOT_HELD_MS * SLOTS_MAX) / slotsMax) };
}

/** The settings of eviction, with defaults applied. */
export function evictionOptions(options: ResourceOptions): EvictionOptions {
  const {
    evictionHard: hard = hardDefaults(),
    evictionSoft: soft = [],
    evictionSoftGracePeriod: softGracePeriod = [],
    evictionMinimumReclaim: minimumReclaim = [],
    evictionPressureTransitionMs: transitionMs = TRANSITION_MS,
    evictionMaxPodGracePeriod: graceSecondsMax = 0,
  } = options;
  const thresholds = readThresholds({ hard, soft, softGracePeriod, minimumReclaim });
  return { thresholds, transitionMs, graceSecondsMax };
}

function reservations(
  options: ResourceOptions,
  thresholds: readonly Threshold[],
  facts: NodeFacts,
): Reservations {
  const { kubeReserved = {}, systemReserved = {}, podsMax } = options;
  const fixed = { kubeReserved, systemReserved };
  return {
    ...fixed,
    eviction: hardReservation(thresholds, facts),
    runtimeBytes: options.reservesForRuntime
      ? runtimeReserveBytes(facts.memoryBytes, fixed, podsMax)
      : 0,
  };
}
