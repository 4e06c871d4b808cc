/** Explains a PersistentVolume by its claim, its copies if it is replicated, or its deletion. */

import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { PersistentVolume } from '../../../resources/generated/kinds.ts';
import { causedBy, diagnose, type Finding, isFault, unknown } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { refTo, titleOf } from '../common/refs.ts';
import { genericExplainer } from '../generic.ts';
import { explainCopies, replicatedNameOf } from './copies.ts';
import { failedDeletion, releasedVolumes } from './failed-deletion.ts';

export const persistentVolumeExplainer: Explainer<PersistentVolume> = {
  // The overview shows a volume's other faults with the ReplicatedVolume or the claim.
  candidates: (world) => releasedVolumes(world).filter((one) => failedDeletion(one, world)),
  mayHaveProblem: () => true,
  *explain(volume, world) {
    const undeleted = failedDeletion(volume, world);
    if (undeleted) return diagnose(volume, undeleted);
    const name = replicatedNameOf(volume);
    const found = yield* explainCopies(name, `${titleOf(volume)} is replicated`, world);
    const ofClaim = found && isFault(found) ? undefined : yield* explainByClaim(volume, world);
    const finding = ofClaim?.severity === 'ok' ? (found ?? ofClaim) : (ofClaim ?? found);
    return finding ? diagnose(volume, finding) : yield* genericExplainer.explain(volume, world);
  },
};

/** A PersistentVolume has no conditions. What its node reports is explained with its claim. */
function* explainByClaim(volume: PersistentVolume, world: World): Steps<Finding | undefined> {
  const { phase, message = 'no reason is given' } = volume.status ?? {};
  const title = titleOf(volume);
  if (phase === 'Failed')
    return {
      severity: 'warning',
      reason: 'VolumeFailed',
      cause: `${title} has failed: ${message}`,
    };
  if (phase !== 'Bound') return undefined;
  const { namespace, name = '' } = volume.spec.claimRef ?? {};
  const root = yield* world.explain(refTo('PersistentVolumeClaim', namespace, name));
  if (root) return causedBy(root, `${title} is claimed`);
  return unknown('NotObserved', `${title} has a claim that is missing or hidden`);
}
