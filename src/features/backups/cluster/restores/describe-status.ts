/** The phase and the conditions of a Restore. Pure. */

import { withTransitionTimes } from '../../../../../agents/cluster/common/transition-times.ts';
import { RESTORING } from '../../../../resources/storage/restored-claims.ts';
import type { Restore, RestoredVolume, RestoreStatus } from '../../kinds/restore.ts';
import type { Fault } from '../../protocol/restore-orders.ts';

export type Findings = {
  readonly faults: readonly Fault[];
  readonly isFinished: boolean;
  readonly now: string;
};

const NAMES_SHOWN_MAX = 10;

/** Adds the phase, conditions and completion time to `status`, the next status of `restore`. */
export function describeStatus(
  restore: Restore,
  status: RestoreStatus,
  { faults, isFinished, now }: Findings,
): RestoreStatus {
  const fault =
    faults[0] ??
    missingVolumes(status) ??
    refusedObjects(status) ??
    (isFinished ? tornVolumes(status) : undefined);
  const phase = isFinished ? (fault ? 'PartiallyFailed' : 'Completed') : 'Running';
  const progress = { reason: phase, message: progressOf(status) };
  const conditions = [
    { type: 'Healthy', status: fault ? 'False' : 'True', ...(fault ?? progress) },
    { type: 'Complete', status: phase === 'Completed' ? 'True' : 'False', ...progress },
  ].map((one) => ({ ...one, observedGeneration: Number(restore.metadata.generation ?? 1) }));
  return {
    ...status,
    ...withTransitionTimes({ conditions }, restore.status, now),
    ...(isFinished && { completionTime: now }),
    phase,
  };
}

function progressOf(status: RestoreStatus): string {
  const { run, objects, volumes, images = [] } = status;
  if (run === undefined) return 'looking for the run';
  if (volumes === undefined) return `reading run ${run.name} of ${run.time}`;
  const skipped = claimsIn(status, 'Skipped');
  const parts = [
    objects && `${objects.created} objects created`,
    objects?.kept && `${objects.kept} existing ones kept`,
    `${volumes.filter(({ state }) => state === 'Restored').length} of ${volumes.length} volumes filled`,
    skipped && `skipped ${skipped}`,
    images.length &&
      `${images.filter((one) => one.isLoaded).length} of ${images.length} images loaded`,
  ];
  return `run ${run.name} of ${run.time}: ${parts.filter(Boolean).join(', ')}`;
}

function missingVolumes(status: RestoreStatus): Fault | undefined {
  const claims = claimsIn(status, 'Missing');
  if (claims === '') return undefined;
  return {
    reason: 'VolumesMissing',
    message: `run ${status.run?.name} has no data for ${claims}, so no pod can mount them; restore each claim from another run, or use it as it is with kubectl annotate -n <namespace> pvc/<claim> ${RESTORING}-`,
  };
}

function tornVolumes({ run, volumes = [] }: RestoreStatus): Fault | undefined {
  const claims = claimsIn({ volumes: volumes.filter(({ part }) => part?.isTorn) }, 'Restored');
  if (claims === '') return undefined;
  return {
    reason: 'VolumesInconsistent',
    message: `the files of ${claims} changed while run ${run?.name} read them, or their copies differed; have the application check its data, or restore a complete run`,
  };
}

function refusedObjects({ objects }: RestoreStatus): Fault | undefined {
  if (!objects?.refused) return undefined;
  return {
    reason: 'ObjectsRefused',
    message: `the API has refused ${objects.refused} objects, first ${objects.refusals[0]}; remove the cause, delete this Restore, and restore again with --keep-existing`,
  };
}

function claimsIn({ volumes = [] }: RestoreStatus, state: RestoredVolume['state']): string {
  const names = volumes.flatMap((one) =>
    one.state === state ? `${one.namespace}/${one.claim}` : [],
  );
  const more = names.length - NAMES_SHOWN_MAX;
  return names.slice(0, NAMES_SHOWN_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}
