/** Numbers of placed pods by zone, kept up to date so that no decision adds them up over all nodes. */

import { controllerOf } from '../../common/owners.ts';
import type { NodeInfo, PodTest } from './node-info.ts';
import type { PlacedInfo } from './requests.ts';

/** Zones without such a pod are absent, and so are nodes without a zone. */
export type ByZone = ReadonlyMap<string, number>;

type Tally = { readonly holds: PodTest['holds']; readonly counts: Map<string, number> };

const NONE: ByZone = new Map();
/** The most cached counts. Each is updated for every pod that is added or removed. */
const TALLIES_MAX = 16;

export class ZoneCounts {
  readonly #nodes: () => Iterable<NodeInfo>;
  readonly #ofController = new Map<string, Map<string, number>>();
  /** The cached counts by the key of their PodTest, oldest first. */
  readonly #tallies = new Map<string, Tally>();

  /** @param nodes returns the nodes that hold the pods passed to `count`. */
  constructor(nodes: () => Iterable<NodeInfo>) {
    this.#nodes = nodes;
  }

  /** The pods of a controller, without terminating ones. */
  ofController(uid: string): ByZone {
    return this.#ofController.get(uid) ?? NONE;
  }

  /**
   * The number of pods in each zone that pass the test. As with `NodeInfo.count`, the result is
   * cached and kept up to date, so only the first call scans pods.
   */
  passing(test: PodTest & { readonly key: string }): ByZone {
    const known = this.#tallies.get(test.key);
    if (known !== undefined) return known.counts;
    const counts = new Map<string, number>();
    for (const node of this.#nodes()) {
      if (node.zone !== undefined) add(counts, node.zone, node.count(test));
    }
    const tallies = this.#tallies.set(test.key, { holds: test.holds, counts });
    if (tallies.size > TALLIES_MAX) tallies.delete(tallies.keys().next().value ?? '');
    return counts;
  }

  /** Notes that a pod has come to `zone`, or has left it. */
  count(info: PlacedInfo, zone: string | undefined, sign: 1 | -1): void {
    if (zone === undefined) return;
    for (const { holds, counts } of this.#tallies.values()) {
      if (holds(info)) add(counts, zone, sign);
    }
    const owner = controllerOf(info.pod);
    if (owner === undefined || info.pod.metadata.deletionTimestamp !== undefined) return;
    const counts = this.#ofController.get(owner.uid) ?? new Map<string, number>();
    add(counts, zone, sign);
    if (counts.size > 0) this.#ofController.set(owner.uid, counts);
    else this.#ofController.delete(owner.uid);
  }
}

function add(counts: Map<string, number>, zone: string, pods: number): void {
  const sum = (counts.get(zone) ?? 0) + pods;
  if (sum > 0) counts.set(zone, sum);
  else counts.delete(zone);
}
