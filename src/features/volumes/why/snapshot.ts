/**
 * Explains a VolumeSnapshot. A snapshot has no conditions, and stays `readyToUse` even when its
 * copies are lost.
 */

import { explainCopies } from '../../../diagnostics/why/cluster/copies.ts';
import { kubectl } from '../../../diagnostics/why/common/commands.ts';
import {
  diagnose,
  type Finding,
  fine,
  isNew,
  unknown,
} from '../../../diagnostics/why/common/diagnosis.ts';
import type { Explainer, World } from '../../../diagnostics/why/common/explainer.ts';
import { refOf, titleOf } from '../../../diagnostics/why/common/refs.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { VolumeSnapshot } from '../kinds/snapshot.ts';

export const snapshotExplainer: Explainer<VolumeSnapshot> = {
  // Once a snapshot is taken, the overview reports its problems through its ReplicatedVolume.
  mayHaveProblem: ({ status }) => status?.error !== undefined,
  *explain(snapshot, world) {
    return diagnose(snapshot, yield* evaluate(snapshot, world));
  },
};

function* evaluate(snapshot: VolumeSnapshot, world: World): Steps<Finding> {
  const title = titleOf(snapshot);
  const { readyToUse, error } = snapshot.status ?? {};
  if (readyToUse) {
    const copies = yield* explainCopies(
      `snapshot-${snapshot.metadata.uid}`,
      `${title} was taken`,
      world,
    );
    return copies ?? fine('Taken', `${title} was taken, as its driver reports`);
  }
  if (!error) return unknown('NotObserved', `${title} is not ready to use yet`);
  return {
    severity: isNew(world, snapshot) ? 'unknown' : 'warning',
    reason: 'SnapshotFailed',
    cause: `${title} cannot be used: ${error.message ?? 'its driver gives no reason'}`,
    remedies: [{ text: 'Read its events', command: kubectl('describe', refOf(snapshot)) }],
  };
}
