/** Runs the scheduler's own filters for a pod, on the snapshot that every member maintains. */

import { addVolumeIndexes } from '../../../../agents/cluster/common/volume-index.ts';
import { viewFor } from '../../../../agents/cluster/scheduler/cluster-view.ts';
import type { NodeInfo } from '../../../../agents/cluster/scheduler/node-info.ts';
import { FILTERS } from '../../../../agents/cluster/scheduler/plugins/filters.ts';
import { ReadySnapshot } from '../../../../agents/cluster/scheduler/ready-snapshot.ts';
import type { PodInfo } from '../../../../agents/cluster/scheduler/requests.ts';
import type { StorageView } from '../../../../agents/cluster/scheduler/storage.ts';
import {
  addStorageIndexes,
  storageView,
} from '../../../../agents/cluster/scheduler/volume-binder.ts';
import { controllerOf } from '../../../../agents/common/owners.ts';
import { isAway, originalNameOf } from '../../../../agents/common/stand-ins.ts';
import { TAINT_UNSCHEDULABLE } from '../../../../agents/common/taints.ts';
import { endsStep, type Steps } from '../../../lib/event-loop/time-budget.ts';
import type { World } from '../common/explainer.ts';
import { oncePerWorld } from '../common/lookups.ts';

export type Refusal = { readonly filter: string; readonly reason: string };

/** All that keeps a pod from a node; the scheduler itself stops at the first refusal. */
export type Verdict = { readonly node: NodeInfo; readonly refusals: readonly Refusal[] };

/**
 * Filters by which a pod says where it belongs. Nodes that pass them count as closest to fitting,
 * so the obstacle on those nodes is reported as the root cause.
 */
const INTENT = new Set(['NodeAffinity', 'VolumeBinding']);
const INTENT_WEIGHT = 100;
/** A stand-in exists because a node is away, so its obstacle is to be found on the other nodes. */
const AWAY_WEIGHT = 50;

/** Caches verdicts within one question, since the replicas of a workload all get the same ones. */
const knownVerdicts = oncePerWorld(() => new Map<string, readonly Verdict[]>());

/** The verdict of each node, the one that is closest to fitting first. */
export function* evaluateNodes(info: PodInfo, world: World): Steps<readonly Verdict[]> {
  const owner = controllerOf(info.pod);
  const isReplica = /^(Replica|Job)/.test(owner?.kind ?? '') && info.claims.length === 0;
  const key = isReplica && owner ? `${owner.uid} ${isStandIn(info)}` : info.uid;
  const known = knownVerdicts(world);
  const verdicts = known.get(key) ?? (yield* runFilters(info, world));
  // Keep only the last result. Replicas are explained one after another, and a result is large: it
  // has an entry for each node.
  known.clear();
  known.set(key, verdicts);
  return verdicts;
}

/** The replica's claims, volumes and classes, as the scheduler reads them. */
export function storageOf({ client }: World): StorageView {
  addVolumeIndexes(client);
  addStorageIndexes(client);
  return storageView(client);
}

function* runFilters(info: PodInfo, world: World): Steps<readonly Verdict[]> {
  const { client } = world;
  const { snapshot } = ReadySnapshot.of(client);
  // The snapshot changes between the steps, so the view keeps the nodes of this moment and does not
  // rely on `hasAntiAffinity`.
  const view = viewFor(info, { client, snapshot, storage: storageOf(world) });
  const nodes = [...view.nodes()];
  const cluster = { ...view, nodes: () => nodes, hasAntiAffinity: true };
  const verdicts = nodes.map((node) => {
    const distance = isStandIn(info) && isAway(node.node) ? AWAY_WEIGHT : 0;
    return { node, refusals: [] as Refusal[], distance };
  });
  for (const { name: filter, begin } of FILTERS) {
    const refusalsOf = begin(info, cluster);
    yield;
    if (!refusalsOf) continue;
    for (const verdict of verdicts) {
      for (const { reason } of refusalsOf(verdict.node)) {
        // A cordon is both a field and a taint. Report it only once.
        if (reason.includes(TAINT_UNSCHEDULABLE) && verdict.node.node.spec.unschedulable) continue;
        verdict.refusals[INTENT.has(filter) ? 'unshift' : 'push']({ filter, reason });
        verdict.distance += INTENT.has(filter) ? INTENT_WEIGHT : 1;
      }
      if (endsStep()) yield;
    }
  }
  return verdicts.sort((a, b) => a.distance - b.distance);
}

const isStandIn = ({ pod }: PodInfo): boolean => originalNameOf(pod) !== undefined;
