/** Which claims await their data, which workloads wait for that, and what must stop first. Pure. */

import { CLAIMS, type Saved } from '../../../extension/portable.ts';
import type { PersistentVolumeClaim } from '../../../resources/generated/kinds.ts';
import { IMPORT_DATA } from '../../../resources/storage/imported-claims.ts';
import type { Inventory } from '../clusters/inventory.ts';
import type { Both } from '../clusters/read-clusters.ts';
import { CRON_JOBS, HELM_CHARTS } from '../clusters/resources.ts';
import { partOf, releaseOf } from './parts.ts';
import { RECORD, recordOf } from './record.ts';
import { sharedVolumeOf } from './storage.ts';
import { patched, switchOf } from './switches.ts';
import {
  infrastructureIn,
  isControlled,
  mountsAny,
  operatorsIn,
  podSpecOf,
  repairsRelease,
  speaksForCluster,
  stopArguments,
} from './writers.ts';

/** A claim of the old cluster that no workload in Skein may mount yet. */
export type PendingClaim = {
  readonly claim: PersistentVolumeClaim;
  /**
   * Where the claim's data comes from. `copied`: the import copies it. `shared`: it stays on a file
   * server. `none`: the claim has no volume. `taken`: Skein has a claim of this name that this
   * import did not create.
   */
  readonly data: 'copied' | 'shared' | 'none' | 'taken';
};

export type CutOver = {
  readonly claims: readonly PendingClaim[];
  /** The arguments of the kubectl commands that stop the old workloads, in order. */
  readonly stops: readonly (readonly string[])[];
  /** Nothing in the old cluster uses a claim, or can start something that does. */
  readonly isQuiet: boolean;
  /**
   * The uids and generations of the workloads that could write to a claim. If this text differs
   * between two plans that are both quiet, such a workload may have run in between.
   */
  readonly generations: string;
  mustWait(saved: Saved): boolean;
  warningsOf(saved: Saved): string[];
};

const STALE =
  'the old cluster uses it, but it is complete in Skein, so no run copies what is written there; to copy it anew, delete the claim in Skein';

/** `moving`: the objects that are copied. */
export function planCutOver(clusters: Both<Inventory>, moving: readonly Saved[]): CutOver {
  const { source, target } = clusters;
  const claims = moving
    .filter(({ resource }) => resource === CLAIMS)
    .map(({ object }) => object as PersistentVolumeClaim);
  const pending = claims.flatMap((claim) => pendingOf(claim, clusters));
  const isPending = pending.length > 0;
  const isOperator = operatorsIn(source, claims);
  const isInfrastructure = infrastructureIn(source);
  const isRunning = ({ resource, object }: Saved) =>
    switchOf(resource)?.isStopped(object) === false;
  const recordIn = (saved: Saved) => recordOf(target.counterpart(saved), source.id);
  const mayWrite = (saved: Saved) => isOperator(saved) || mountsAny(saved, claims);
  const harmsTwice = (saved: Saved) =>
    saved.resource === CRON_JOBS || mountsAny(saved, claims) || speaksForCluster(saved);
  // True for a workload that must not run in both clusters at once. That includes every
  // application, since no object shows whether it consumes a queue or writes to something outside.
  const takesTurns = (saved: Saved) =>
    podSpecOf(saved) !== undefined &&
    (harmsTwice(saved) || isOperator(saved) || !isInfrastructure(saved));
  const isWaiting = (saved: Saved) => {
    const object = target.counterpart(saved);
    return !object || (recordIn(saved)?.held && !isRunning({ ...saved, object }));
  };
  const awaited = moving.filter(
    (saved) =>
      isRunning(saved) && takesTurns(saved) && (isWaiting(saved) || mountsAny(saved, claims)),
  );
  const releases = new Set(awaited.map(releaseOf));

  const users = source.objects.filter((saved) => !partOf(saved));
  const writers = isPending
    ? [
        ...users.filter((saved) => isOperator(saved) || repairsRelease(saved)),
        ...users.filter((saved) => saved.resource !== 'pods' && mountsAny(saved, claims)),
        ...users.filter((saved) => saved.resource === 'pods' && mountsAny(saved, claims)),
      ]
    : [];
  const charts = users.filter((saved) => repairsRelease(saved) && releases.has(releaseOf(saved)));
  // The order of stopping: first whatever would restart other workloads, then the clients, and last
  // the workloads that mount claims and so serve the data.
  const turnOf = (saved: Saved) =>
    isOperator(saved) || repairsRelease(saved) ? 0 : mountsAny(saved, claims) ? 2 : 1;
  const stops = [...new Set([...writers, ...charts, ...awaited])]
    .sort((a, b) => turnOf(a) - turnOf(b))
    .map(stopArguments)
    .filter((command) => command !== undefined)
    .sort((a, b) => Number(a[0] === 'wait') - Number(b[0] === 'wait'));

  const isStale = (claim: PersistentVolumeClaim) =>
    !pending.some((one) => one.claim === claim) &&
    !sharedVolumeOf(claim, source) &&
    users.some((saved) => mountsAny(saved, [claim]) && stopArguments(saved));
  return {
    claims: pending,
    stops,
    isQuiet: writers.every((saved) => stopArguments(saved) === undefined),
    generations: writers
      .filter((saved) => !isControlled(saved))
      .map(({ object: { metadata } }) => `${metadata.uid} ${metadata.generation}`)
      .join(),
    mustWait(saved) {
      if (saved.resource === HELM_CHARTS) return isPending || releases.has(releaseOf(saved));
      return takesTurns(saved) && (isPending || isRunning(saved));
    },
    warningsOf(saved) {
      if (saved.resource === CLAIMS)
        return isStale(saved.object as PersistentVolumeClaim) ? [STALE] : [];
      const [control, live] = [switchOf(saved.resource), target.counterpart(saved)];
      if (control === undefined) return [];
      if (harmsTwice(saved) && isRunning(saved) && live && !control.isStopped(live))
        return ['it runs in both clusters, and no data is copied any more; stop one of the two'];
      const wasRunning = !control.isStopped(patched(saved.object, recordIn(saved)?.setting));
      return isPending && mayWrite(saved) && !wasRunning
        ? ['the import has never seen it run, so it stays stopped in Skein until you start it']
        : [];
    },
  };
}

function pendingOf(
  claim: PersistentVolumeClaim,
  { source, target }: Both<Inventory>,
): PendingClaim[] {
  const live = target.counterpart({ resource: CLAIMS, object: claim });
  const { annotations = {} } = live?.metadata ?? {};
  const isOwn = recordOf(live, source.id) !== undefined;
  // A user may mark a claim as complete after filling it by hand. A mark on a claim that was
  // imported from another cluster does not count, since that claim holds other data.
  if (annotations[IMPORT_DATA] === 'complete' && (isOwn || !(RECORD in annotations))) return [];
  if (live !== undefined && !isOwn) return [{ claim, data: 'taken' }];
  if (!claim.spec.volumeName) return [{ claim, data: 'none' }];
  return [{ claim, data: sharedVolumeOf(claim, source) ? 'shared' : 'copied' }];
}
