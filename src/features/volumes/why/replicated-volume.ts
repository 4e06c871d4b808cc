/** Explains a ReplicatedVolume by the state of its copies. */

import type { Evidence, Remedy } from '../../../contracts/diagnostics.ts';
import { explainTooFewNodes, reportOf } from '../../../diagnostics/why/cluster/copies.ts';
import { shell } from '../../../diagnostics/why/common/commands.ts';
import {
  diagnose,
  type Finding,
  fine,
  isNew,
  unknown,
} from '../../../diagnostics/why/common/diagnosis.ts';
import type { Explainer, World } from '../../../diagnostics/why/common/explainer.ts';
import { warningsOf } from '../../../diagnostics/why/common/lookups.ts';
import { listOf, titleOf } from '../../../diagnostics/why/common/refs.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { unreachable } from '../../../lib/invariant.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { isDeleted } from '../../../resources/storage/deleted-volumes.ts';
import type { ReplicatedVolume } from '../../../resources/storage/replicated/replicated-volume.ts';
import {
  type CopyReport,
  describeScrub,
  isUsable,
  type VolumeReport,
} from '../../../resources/storage/replicated/report.ts';
import { copiesDiffer } from '../../../resources/storage/replicated/scrub.ts';
import { OBSTACLE_ANNOTATION } from '../../../resources/storage/replicated/summary.ts';

const FOLLOW = { text: "Watch the state of the volume's copies", command: 'skein volume list' };

export const replicatedVolumeExplainer: Explainer<ReplicatedVolume> = {
  mayHaveProblem: (volume, world) =>
    reportOf(volume, world).health !== 'Healthy' || findWarning(volume) !== undefined,
  *explain(volume, world) {
    if (isDeleted(volume, world.clusterId)) {
      const command = `skein volume undelete ${volume.metadata.name}`;
      const kept = fine('Deleted', `${titleOf(volume)} is deleted, and its data is still kept`);
      return diagnose(volume, { ...kept, remedies: [{ text: 'Bring it back', command }] });
    }
    const report = reportOf(volume, world);
    const finding = yield* evaluate(volume, report, world);
    const copies = report.copies.map(copyEvidence);
    const obstacle = reportedObstacle(volume);
    const reported = obstacle ? [{ text: `the controller reports: ${obstacle}` }] : [];
    const evidence = [
      ...copies,
      ...(report.scrub ? [{ text: describeScrub(report.scrub) }] : []),
      ...reported,
      ...(finding.evidence ?? []),
      ...warningsOf(world, volume),
    ];
    return diagnose(volume, { ...finding, evidence });
  },
};

/**
 * The remedies for a volume in doubt. If only one copy can be chosen, the suggested command names
 * it. That is safe, because the command shows what would be lost and asks for confirmation.
 */
function remediesInDoubt({ name, copies }: VolumeReport): Remedy[] {
  const choose = (...node: string[]) => shell('skein', 'volume', 'choose', name, ...node);
  const [only, ...others] = copies.filter(({ prospect }) => prospect?.kind !== 'impossible');
  if (only?.prospect?.kind !== 'possible' || others.length > 0) {
    return [
      {
        text: 'Let the nodes that have its copies join the cluster. Then compare the copies, and choose the copy to keep',
        command: choose(),
      },
    ];
  }
  return [
    { text: 'If another machine still has a copy, let it join first: that may be the newer one' },
    { text: `Otherwise go on with the copy on ${only.node}`, command: choose(only.node) },
  ];
}

function* evaluate(volume: ReplicatedVolume, report: VolumeReport, world: World): Steps<Finding> {
  const { name, health, copies } = report;
  const title = titleOf(volume);
  const command = shell('skein', 'volume', 'choose', name);
  if (volume.metadata.deletionTimestamp) return fine('Terminating', `${title} is being deleted`);
  switch (health) {
    case 'InDoubt':
      return {
        severity: 'error',
        reason: 'VolumeInDoubt',
        cause: report.hasDiverged
          ? `${title} is in doubt: a copy has writes of which the cluster has lost the record, as happens when a machine is rolled back to an older disk image`
          : `${title} is in doubt: after a restore or recovery the cluster cannot tell which copy is the newest`,
        remedies: remediesInDoubt(report),
      };
    case 'Unavailable':
      return {
        severity: 'critical',
        reason: 'VolumeUnavailable',
        cause: `${title} has no usable copy in sync: ${copies.map(describeState).join(', ')}`,
        remedies: [
          {
            text: 'Bring back the node or the disk of a copy in sync; if that is intact, nothing is lost',
          },
          {
            text: 'If that copy is gone for good, see which writes you would lose by choosing another copy',
            command,
          },
        ],
      };
    case 'Degraded':
      if (!copiesDiffer(report)) return yield* evaluateDegraded(title, report, world);
      return {
        severity: 'critical',
        reason: 'CopiesDiffer',
        cause: `${title} has a damaged copy: ${describeScrub(report.scrub)}`,
        remedies: [
          {
            text: 'Skein cannot tell which copy is right. Choose the copy to keep, and the other is repaired from it',
            command,
          },
        ],
      };
    case 'Provisioning':
      return yield* evaluateNew(volume, report, world);
    case 'Healthy': {
      const nodes = listOf(copies.filter(isUsable).map(({ node }) => node));
      const cause = `${title} has copies in sync on ${nodes}`;
      const silent = copies.filter(isUsable).find(({ node: name }) => {
        const node = world.client.informer('Node').get({ name });
        return node && findCondition(node, 'Ready')?.status === 'Unknown';
      });
      const doubt =
        silent && unknown('NodeSilent', `${cause}, but ${silent.node} does not report now`);
      return findWarning(volume) ?? doubt ?? fine('Healthy', cause);
    }
    default:
      return unreachable(health);
  }
}

function* evaluateDegraded(title: string, report: VolumeReport, world: World): Steps<Finding> {
  const { copies, sizeBytes } = report;
  const effect = `${title} has only one usable copy, on ${copies.find(isUsable)?.node}`;
  const others = copies.filter((copy) => !isUsable(copy));
  const holders = copies.filter(({ isNodeUp }) => isNodeUp).map(({ node }) => node);
  const tooFew = yield* explainTooFewNodes(effect, { sizeBytes, holders }, world);
  const repairs = others.flatMap(({ node, state, isNodeUp }) => {
    if (!isNodeUp) return { text: `Bring ${node} back; its copy catches up by itself` };
    if (state === 'CatchingUp') return [];
    return { text: `On ${node}, check the disk and the pod network`, command: 'skein doctor' };
  });
  return {
    severity: 'warning',
    reason: 'VolumeDegraded',
    cause: tooFew?.cause ?? [effect, ...others.map(describeState)].join('; '),
    evidence: tooFew?.evidence ?? [],
    remedies: [...repairs, ...(tooFew?.remedies ?? [FOLLOW])],
  };
}

function* evaluateNew(
  volume: ReplicatedVolume,
  report: VolumeReport,
  world: World,
): Steps<Finding> {
  const { copies, sizeBytes } = report;
  const effect = `${titleOf(volume)} is not ready yet`;
  const holders = copies.filter(({ isNodeUp }) => isNodeUp).map(({ node }) => node);
  const mayBeSmaller = volume.spec.source === undefined;
  const tooFew = yield* explainTooFewNodes(effect, { sizeBytes, holders, mayBeSmaller }, world);
  const fault = tooFew ?? findWarning(volume);
  if (fault) return { ...fault, severity: 'error' };
  const obstacle = reportedObstacle(volume);
  const cause = `${effect}: ${obstacle || copies.map(describeState).join(', ') || 'it has no copy'}`;
  const isBusy = copies.some(
    ({ state, isNodeUp }) => isNodeUp && (state === 'Creating' || state === 'CatchingUp'),
  );
  if (!obstacle && (isBusy || isNew(world, volume))) return fine('Provisioning', cause);
  return { severity: 'error', reason: 'ProvisioningStalled', cause, remedies: [FOLLOW] };
}

function reportedObstacle({ metadata }: ReplicatedVolume): string | undefined {
  return metadata.annotations?.[OBSTACLE_ANNOTATION];
}

function findWarning(volume: ReplicatedVolume): Finding | undefined {
  const copy = volume.status?.copies.find(({ warning }) => warning !== undefined);
  if (copy === undefined) return findFailedScrub(volume);
  return {
    severity: 'warning',
    reason: 'CopyFailing',
    cause: `${titleOf(volume)} has a problem on node ${copy.node}: ${copy.warning}`,
    remedies: [
      {
        text: `Fix the cause on ${copy.node}. The node then tries again by itself`,
        command: 'skein doctor',
      },
    ],
  };
}

function findFailedScrub(volume: ReplicatedVolume): Finding | undefined {
  const scrub = volume.status?.scrub;
  if (scrub?.failure === undefined) return undefined;
  const command = shell('skein', 'volume', 'scrub', volume.metadata.name);
  return {
    severity: 'warning',
    reason: 'ScrubFailed',
    cause: `${titleOf(volume)} is unchecked: ${describeScrub(scrub)}`,
    remedies: [{ text: 'Fix that, and compare the copies again', command }],
  };
}

function describeState({ node, state, progress }: CopyReport): string {
  return `the copy on ${node} is ${state}${progress === undefined ? '' : ` (${progress}%)`}`;
}

function copyEvidence(copy: CopyReport): Evidence {
  return { text: [describeState(copy), ...copy.notes].join('; ') };
}
