/** What the decisions about the copies of one volume take and return. Pure. */

import {
  type Copy,
  copyOn,
  type VolumeSpec,
  type VolumeStatus,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { isFailed, usableCopies } from '../../../../resources/storage/replicated/summary.ts';
import type { ScrubRequest } from '../../kinds/scrub.ts';
import type { ControllerTransition } from '../../kinds/transitions.ts';

/** A node as one volume sees it. Flags default to false. */
export type NodeFacts = {
  readonly name: string;
  /**
   * `not-ready`: the node is NotReady, but still runs its agents. `skein-down`: its Skein process
   * does not answer, but its host does.
   */
  readonly state: 'ready' | 'not-ready' | 'skein-down' | 'unreachable';
  /** The time since its Ready condition changed. */
  readonly stateMs: number;
  /** The node is unreachable, was seen alive before, and nothing suggests that it returns soon. */
  readonly isClearlyGone?: boolean;
  /** The leader has no current report of the node, whatever its Ready condition says. */
  readonly isSuspect?: boolean;
  /** Its free space, less what other volumes are about to allocate. */
  readonly freeBytes: number;
  readonly zone?: string | undefined;
  /** Why the node cannot take a copy. */
  readonly lacks?: string | undefined;
  readonly isCordoned?: boolean;
  /** The node is cordoned for a reboot. That ends in minutes, so its copies are not replaced. */
  readonly isRebooting?: boolean;
  readonly isUntrusted?: boolean;
  /** The node pays for its traffic. This matters because a copy receives every write. */
  readonly isMetered?: boolean;
  /** The allowedTopologies of the volume's StorageClass exclude the node. */
  readonly isExcluded?: boolean;
  /** The volume's pod could not run there. */
  readonly repelsPod?: boolean;
  /** The node has a copy of another volume of the same pod. */
  readonly hasSibling?: boolean;
  /** The number of other volumes' catch-ups that the node sends or receives. Default 0. */
  readonly rebuilds?: number;
};

/** A pod that uses the volume and is not finished. Flags default to false. */
export type PodFacts = {
  readonly name: string;
  /** Absent until it is scheduled. */
  readonly node?: string | undefined;
  readonly ageMs: number;
  readonly hasStarted?: boolean;
  readonly isTerminating?: boolean;
  /**
   * How long the pod tolerates an unreachable node; may be Infinity. Undefined if the pod only has
   * the cluster's default toleration.
   */
  readonly toleratesMs?: number | undefined;
  /** Why the pod must not be taken from a node that does not answer, even if it is terminating. */
  readonly heldBy?: string | undefined;
  /** The pod's node may still be able to write to another replicated volume of the pod. */
  readonly writesElsewhere?: boolean;
};

export type VolumeFacts = {
  readonly spec: VolumeSpec;
  readonly status: VolumeStatus;
  /** The id of the running cluster. */
  readonly cluster: string;
  readonly nowMs: number;
  /** The time since this leader's controllers started. */
  readonly leadingMs: number;
  /** The time since `progressMark` of the status changed. */
  readonly unchangedMs: number;
  /** The time since the volume last needed a primary (`Decision.isNeeded`). */
  readonly idleMs: number;
  /** The nodes by name; a Map fits this type. A node that is absent has been removed. */
  readonly nodes: { get(name: string): NodeFacts | undefined; values(): Iterable<NodeFacts> };
  readonly pods: readonly PodFacts[];
  /** The scheduler's choice for a claim that is being provisioned. */
  readonly selectedNode?: string | undefined;
  /** Where a pod that is unschedulable could run if its volumes were there. */
  readonly wantedNode?: string | undefined;
  /** The primary of `spec.source`, unless it is closing. */
  readonly sourceNode?: string | undefined;
  /** The volume is the source of a clone that is not seeded yet. Default false. */
  readonly isBeingCloned?: boolean;
  /** A backup or a restore needs the volume's files. Default false. */
  readonly isHeld?: boolean;
  /**
   * The volume may be deleted and created again as long as it is not provisioned, because it has no
   * data that could not be recreated. Default false.
   */
  readonly mayStartOver?: boolean;
  /**
   * Whether the cluster has reached the feature level that generations and scrubs need. Undefined
   * means that it never will, so the level is not polled.
   */
  readonly hasIntegrityLevel?: boolean | undefined;
};

/** An event for the volume's claim. */
export type Note = {
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
};

export type Action = { readonly note?: Note | undefined } & (
  | { readonly kind: 'write'; readonly change: ControllerTransition | ScrubRequest }
  | { readonly kind: 'delete-pods'; readonly pods: readonly string[]; readonly force: boolean }
  /** `reschedule` gives the claim back to the scheduler. `start-over` deletes the volume. */
  | { readonly kind: 'reschedule' | 'start-over' }
);

/** The facts, plus callbacks through which a decision reports what it is waiting for. */
export type Situation = VolumeFacts & {
  /**
   * True once `elapsedMs` has reached `limitMs`. Otherwise it schedules another decision for the
   * moment when the limit is reached.
   */
  isDue(elapsedMs: number, limitMs: number): boolean;
  /** Reports a lasting obstacle, which becomes a Warning event. */
  warn(reason: string, message: string): undefined;
};

/** A primary that reports a warning has this long to open the volume. */
const OPEN_MS_MAX = 15_000;

/** A text that changes with the primary's phase, and with each copy's state and progress. */
export function progressMark({ primary, copies }: VolumeStatus): string {
  const states = copies.map(({ node, state, progress }) => [node, state, progress]);
  return JSON.stringify([primary, states]);
}

/**
 * True if `node` can no longer complete a write: another node has opened the volume, or the volume
 * was closed cleanly.
 */
export function isFencedFrom({ primary, isDirty }: VolumeStatus, node: string): boolean {
  return primary?.node !== node && (primary?.key !== undefined || !isDirty);
}

/**
 * The time since `stamp`. If the stamp is in the future, because its writer's clock is ahead,
 * returns the time since the volume last changed instead.
 */
export function msSince({ nowMs, unchangedMs }: Situation, stamp: string): number {
  const ms = nowMs - Date.parse(stamp);
  return ms >= 0 ? ms : unchangedMs;
}

/** True if the node exists and is ready. */
export function isReady({ nodes }: VolumeFacts, node: string): boolean {
  return nodes.get(node)?.state === 'ready';
}

/** True if the node's agents do not answer, or it has been removed. */
export function isSilent({ nodes }: VolumeFacts, node: string): boolean {
  const state = nodes.get(node)?.state;
  return state !== 'ready' && state !== 'not-ready';
}

/** True for a copy in sync that has not failed and whose node is ready. */
export function isGood(facts: VolumeFacts, copy: Copy): boolean {
  return copy.state === 'InSync' && !isFailed(copy) && isReady(facts, copy.node);
}

/** The nodes that may become primary. */
export function usableNodes(facts: VolumeFacts): readonly string[] {
  return usableCopies(facts.status)
    .map(({ node }) => node)
    .filter((node) => isReady(facts, node));
}

/** The warning of a primary that keeps failing to open the volume; otherwise undefined. */
export function whyNotOpened({ status, nodes, unchangedMs, isDue }: Situation): string | undefined {
  const node = status.primary && nodes.get(status.primary.node);
  if (node?.state !== 'ready' || status.primary?.key !== undefined) return undefined;
  const why = copyOn(status, node.name)?.warning;
  return why && isDue(Math.min(unchangedMs, node.stateMs), OPEN_MS_MAX) ? why : undefined;
}

/** The node whose pods should get the volume. This is the primary as long as it has such a pod. */
export function nodeOfPods(facts: VolumeFacts): string | undefined {
  const primary = facts.status.primary?.node;
  if (primary !== undefined && facts.pods.some(({ node }) => node === primary)) return primary;
  const usable = usableNodes(facts);
  return best(
    facts.pods.filter(({ node }) => node !== undefined && isReady(facts, node)),
    ({ node = '', isTerminating, ageMs }) => [!isTerminating, usable.includes(node), ageMs],
  )?.node;
}

/** The first item with the highest rank. Ranks are compared element by element; true beats false. */
export function best<T>(
  items: Iterable<T>,
  rankOf: (item: T) => readonly (number | boolean | undefined)[],
): T | undefined {
  let top: { readonly item: T; readonly rank: readonly number[] } | undefined;
  for (const item of items) {
    const rank = rankOf(item).map((value) => Number(value ?? 0));
    const lead = rank.map((value, at) => value - (top?.rank[at] ?? 0)).find(Boolean) ?? 0;
    if (top === undefined || lead > 0) top = { item, rank };
  }
  return top?.item;
}

/** The action that makes a transition. */
export function write(change: ControllerTransition | ScrubRequest, note?: Note): Action {
  return { kind: 'write', change, note };
}

/** An event of the type Normal. */
export function normal(reason: string, message: string): Note {
  return { type: 'Normal', reason, message };
}

/** An event of the type Warning. */
export function warning(reason: string, message: string): Note {
  return { type: 'Warning', reason, message };
}
