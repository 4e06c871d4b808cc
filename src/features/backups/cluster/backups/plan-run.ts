/** Lists the steps of a run. Pure. */

import type {
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../../../agents/common/kinds.ts';
import { controllerOf } from '../../../../../agents/common/owners.ts';
import { keyOf } from '../../../../client/keys.ts';
import { volumeRefOf } from '../../../../extension/volume-hold.ts';
import type { Steps as Work } from '../../../../lib/event-loop/time-budget.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import { isScaledAway } from '../../../../resources/core/volumes/storage.ts';
import type { LabelSelector } from '../../../../resources/generated/kinds.ts';
import { awaitedRestore } from '../../../../resources/storage/restored-claims.ts';
import type { Action, Step } from '../../kinds/backup-run.ts';
import type { ScheduleSpec } from '../../kinds/backup-schedule.ts';
import type { LoadedImages } from '../../protocol/backup-orders.ts';

export type ChosenClaim = {
  readonly claim: PersistentVolumeClaim;
  /** The volume that the claim's `spec.volumeName` names. */
  readonly volume: PersistentVolume | undefined;
  /** The keys of the running pods that use the claim and have backup hooks. */
  readonly pods: readonly string[];
};

export type Findings = {
  readonly claims: readonly ChosenClaim[];
  readonly images: readonly LoadedImages[];
  readonly replicas: readonly string[];
  readonly verifies: boolean;
};

const EXCLUDE_LABEL = 'velero.io/exclude-from-backup';
/** This limit and the following ones keep a run's steps small enough for one BackupRun object. */
export const CLAIMS_MAX = 250;
const IMAGES_MAX = 250;
const HOOKED_PODS_MAX = 250;
const NAME_LENGTH_MAX = 253;

/**
 * True if the claim has data and the schedule selects it. Claims of ephemeral volumes are skipped,
 * because their data is deleted with their pod.
 */
export function isChosen(spec: ScheduleSpec, claim: PersistentVolumeClaim): boolean {
  return isWorthSaving(claim) && selects(spec, claim);
}

/**
 * True if the cluster has claims worth saving but the schedule selects none. An empty
 * `spec.volumes.namespaces` selects none on purpose, and gives false.
 */
export function* missesAllClaims(
  spec: ScheduleSpec,
  claims: Iterable<PersistentVolumeClaim>,
): Work<boolean> {
  if (spec.volumes.namespaces?.length === 0) return false;
  let missesAny = false;
  for (const claim of claims) {
    yield;
    if (selects(spec, claim)) return false;
    missesAny ||= isWorthSaving(claim);
  }
  return missesAny;
}

/**
 * Returns a namespace that the schedule lists but that does not exist. It counts as a typo, and is
 * returned, only if a namespace that the schedule does not list has claims worth saving.
 */
export function* findMistypedNamespace(
  { volumes: { namespaces = [] } }: ScheduleSpec,
  claims: Iterable<PersistentVolumeClaim>,
  exists: (namespace: string) => boolean,
): Work<string | undefined> {
  const missing = namespaces.find((name) => !exists(name));
  if (missing === undefined) return undefined;
  for (const claim of claims) {
    yield;
    if (isWorthSaving(claim) && !namespaces.includes(claim.metadata.namespace ?? ''))
      return missing;
  }
  return undefined;
}

function isWorthSaving(claim: PersistentVolumeClaim): boolean {
  if ((claim.status?.phase ?? 'Pending') === 'Pending' && !awaitedRestore(claim)) return false;
  const isEphemeral = controllerOf(claim)?.kind === 'Pod' && !isScaledAway(claim);
  return claim.metadata.labels?.[EXCLUDE_LABEL] !== 'true' && !isEphemeral;
}

function selects({ volumes }: ScheduleSpec, claim: PersistentVolumeClaim): boolean {
  const { namespace = '', labels } = claim.metadata;
  return (
    (volumes.namespaces?.includes(namespace) ?? true) &&
    matchesLabelSelector((volumes.selector ?? {}) as LabelSelector, labels)
  );
}

/** Lists the steps of a run. A claim or image that cannot be saved gets an already failed step. */
export function planRun(
  spec: ScheduleSpec,
  { claims, images, replicas, verifies }: Findings,
): Step[] {
  return [
    pending('Open'),
    pending('State'),
    ...claimSteps(spec, claims),
    ...imageSteps(images, replicas),
    pending('Index'),
    ...(verifies ? [pending('Verify')] : []),
    pending('Prune'),
  ];
}

function claimSteps(spec: ScheduleSpec, claims: readonly ChosenClaim[]): Step[] {
  const refused: Step[] = [];
  let groups: ChosenClaim[][] = [];
  let podsLeft = HOOKED_PODS_MAX;
  for (const one of claims.slice(0, CLAIMS_MAX)) {
    const why = whyRefused(one, podsLeft);
    if (why !== undefined) {
      refused.push({ ...failed('Volume', why), subject: keyOf(one.claim) });
      continue;
    }
    podsLeft -= one.pods.length;
    const tied = groups.filter((group) => podsOf(group).some((pod) => one.pods.includes(pod)));
    groups = [...groups.filter((group) => !tied.includes(group)), [...tied.flat(), one]];
  }
  if (claims.length > CLAIMS_MAX) {
    refused.push(
      failed('Volume', `a run saves only ${CLAIMS_MAX} claims; divide them among schedules`),
    );
  }
  return [...groups.flatMap((members, group) => groupSteps(spec, members, group)), ...refused];
}

function whyRefused({ claim, volume, pods }: ChosenClaim, podsLeft: number): string | undefined {
  const remedy = `label the claim ${EXCLUDE_LABEL}=true`;
  const restore = awaitedRestore(claim)?.slice(0, NAME_LENGTH_MAX);
  if (restore !== undefined)
    return `it waits for its data; see "skein why restore/${restore}", or if that is gone, restore the claim again or delete it`;
  // `spec.volumeName` is not enough: the claim's author can name any volume.
  if (!volume || volume.spec.claimRef?.uid !== claim.metadata.uid) {
    return `it has lost its volume; restore it, or ${remedy}`;
  }
  if (volumeRefOf(volume) === undefined) {
    return `Skein reads only volumes that it has provisioned; save this one in another way, and ${remedy}`;
  }
  if (pods.length <= podsLeft) return undefined;
  return `a run has hooks in only ${HOOKED_PODS_MAX} pods; divide the claims among schedules`;
}

function groupSteps(spec: ScheduleSpec, members: readonly ChosenClaim[], group: number): Step[] {
  const ofPods = (action: Action) =>
    podsOf(members).map((subject) => ({ ...pending(action), group, subject }));
  const ofClaims = (action: Action, claims: readonly ChosenClaim[]) =>
    claims.map(({ claim }) => ({
      ...pending(action),
      group,
      subject: keyOf(claim),
      volume: claim.spec.volumeName ?? '',
    }));
  const replicated = members.filter(
    ({ volume }) => volume && volumeRefOf(volume)?.kind === 'replicated',
  );
  return [
    ...ofPods('PreHook'),
    ...ofClaims('Snapshot', spec.volumes.snapshots ? replicated : []),
    ...ofClaims('Volume', members),
    ...ofPods('PostHook'),
  ];
}

/**
 * The steps that save images. Images are read only from replicas: workers are not trusted with
 * this, because a restore would distribute their image to all nodes.
 */
function imageSteps(answers: readonly LoadedImages[], replicas: readonly string[]): Step[] {
  const all = answers.flatMap((one) =>
    'images' in one ? one.images.map((image) => ({ ...image, node: one.node })) : [],
  );
  const byId = Map.groupBy(
    all.filter(({ node }) => replicas.includes(node)),
    ({ id }) => id,
  );
  const steps: Step[] = [...byId].slice(0, IMAGES_MAX).map(([subject, copies]) => ({
    ...pending('Image'),
    subject,
    names: [...new Set(copies.flatMap(({ names }) => names))],
    sources: copies.map(({ node }) => node),
  }));
  if (byId.size > IMAGES_MAX) {
    steps.push(failed('Image', `a run saves only ${IMAGES_MAX} images; use "skein image remove"`));
  }
  for (const one of answers) {
    if (!('error' in one) || !replicas.includes(one.node)) continue;
    const message = `the images of node ${one.node} are unknown (${one.error}); bring the node back, or remove it`;
    steps.push({ ...failed('Image', message), failures: 1 });
  }
  const known = new Set(steps.flatMap(({ names = [] }) => names));
  const [stray] = all
    .filter(({ node }) => !replicas.includes(node))
    .flatMap(({ node, names }) => names.flatMap((name) => (known.has(name) ? [] : { node, name })));
  if (stray === undefined) return steps;
  const message = `only the worker ${stray.node} has it; load it on a replica, or remove it`;
  return [...steps, { ...failed('Image', message), subject: stray.name }];
}

const podsOf = (group: readonly ChosenClaim[]): string[] => [
  ...new Set(group.flatMap(({ pods }) => pods)),
];
const pending = (action: Action): Step => ({ action, state: 'Pending' });
const failed = (action: Action, message: string): Step => ({ action, state: 'Failed', message });
