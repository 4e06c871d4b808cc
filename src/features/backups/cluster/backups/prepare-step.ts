/** Turns a step into a task for a node, from the cluster as it is now. */

import { hash } from 'node:crypto';
import { allUsersOf } from '../../../../../agents/cluster/common/volume-index.ts';
import type { PersistentVolumeClaim } from '../../../../../agents/common/kinds.ts';
import { getIfPresent } from '../../../../../agents/common/writes.ts';
import { formatKey, keyOf, parseKey } from '../../../../client/keys.ts';
import { holdReplicated, holdVolume, volumeRefOf } from '../../../../extension/volume-hold.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { unreachable } from '../../../../lib/invariant.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { quantityOf, unitsOf } from '../../../../resources/common/quantity.ts';
import type { BackupRun, Step } from '../../kinds/backup-run.ts';
import type { BackupSchedule } from '../../kinds/backup-schedule.ts';
import type {
  BackupReport,
  BackupTask,
  ClaimUser,
  RepositoryWork,
} from '../../protocol/backup-orders.ts';
import { credentialsIn, parseAccess } from '../../restic/access.ts';
import { partsOf, readsSnapshot, siblingOf } from './decide-run.ts';
import { hasPreHook, hooksOf } from './hooks.ts';
import { type Context, indexedRuns, runsBeingRestored } from './objects.ts';
import { snapshotName, takeSnapshot } from './snapshots.ts';

export type StepContext = Context & {
  readonly schedule: BackupSchedule;
  readonly run: BackupRun;
  readonly steps: readonly Step[];
  readonly step: Step;
};

/** `node` is set if the step waits for a node that does not answer. */
export type Waiting = { readonly kind: 'waiting'; readonly why: string; readonly node?: string };

export type Prepared =
  | { readonly kind: 'task'; readonly node: string; readonly task: BackupTask }
  | Waiting
  | BackupReport;

/** Rejects with config-invalid if the step cannot succeed. */
export async function prepareStep(context: StepContext): Promise<Prepared> {
  const { schedule, run, steps, step } = context;
  const { action, subject = '', failures = 0 } = step;
  switch (action) {
    case 'Open':
      return taskForWriter(context, {
        action,
        mayCreate: schedule.status?.knownRepository !== run.status?.repository,
      });
    case 'State':
      return taskForWriter(context, { action });
    case 'Verify':
      return taskForWriter(context, { action, claimBytes: enforcedSizes(context) });
    case 'PreHook':
      return preparePreHook(context);
    case 'Snapshot':
    case 'Volume':
      return prepareVolume(context);
    case 'PostHook': {
      const node = siblingOf(steps, step, 'PreHook')?.node ?? '';
      return taskFor(context, node, { action, window: windowOf(run, step) });
    }
    case 'Image': {
      const from = chooseNode(context, step.sources ?? []);
      return isUp(context, from)
        ? taskForWriter(context, { action, image: subject, from })
        : unanswered(from);
    }
    case 'Index':
      return taskForWriter(context, { action, parts: partsOf(steps) });
    case 'Prune': {
      const { retention, timeZone = 'UTC' } = schedule.spec;
      const inUse = runsBeingRestored(context.client);
      const indexed = indexedRuns(context.client, run.spec.schedule).map(
        (one) => one.metadata.name,
      );
      return taskForWriter(context, {
        action,
        retention,
        timeZone,
        inUse,
        indexed,
        isRepeated: failures > 0,
      });
    }
    default:
      return unreachable(action);
  }
}

/**
 * The id of a pod's hook window, the time between its pre hook and its post hook. Both steps get
 * the same id, which changes when their group is restarted.
 */
export function windowOf({ metadata }: BackupRun, { subject, round = 0 }: Step): string {
  return hash('sha256', `${metadata.uid} ${subject} ${round}`);
}

function preparePreHook(context: StepContext): Prepared {
  const { client, run, step } = context;
  const pod = client.informer('Pod').get(parseKey(step.subject ?? ''));
  if (pod?.status?.phase !== 'Running') return { kind: 'waiting', why: 'the pod no longer runs' };
  const task = { action: 'PreHook', window: windowOf(run, step), ...hooksOf(pod) } as const;
  return taskFor(context, pod.spec.nodeName ?? '', task);
}

async function prepareVolume(context: StepContext): Promise<Prepared> {
  const { client, run, steps, step } = context;
  const { subject: claim = '', volume: name = '' } = step;
  const persistent = client.informer('PersistentVolume').get({ name });
  const bound = client.informer('PersistentVolumeClaim').get(parseKey(claim));
  if (!persistent || !bound || persistent.spec.claimRef?.uid !== bound.metadata.uid) {
    throw new SkeinError('config-invalid', 'it was deleted during the run');
  }
  const snapshot = snapshotName(run, step);
  const hold = readsSnapshot(steps, step)
    ? await holdReplicated(client, snapshot, 'backup')
    : await holdVolume(client, persistent, 'backup');
  if (hold.kind !== 'held') return { kind: 'waiting', why: hold.why };
  const { node: from, volume } = hold;
  if (!isUp(context, from)) return unanswered(from);
  if (step.action === 'Snapshot')
    return takeSnapshot(client, run, { name: snapshot, source: volume.name });
  const means = readsSnapshot(steps, step) ? {} : meansOfConsistency(context, bound);
  return taskForWriter(context, { action: 'Volume', claim, volume, from, ...means });
}

/**
 * Chooses how the live files of a claim are made consistent. After successful pre hooks they
 * already are (`isPrepared`). Otherwise, if `spec.volumes.snapshots` is set, the node may freeze
 * the claim's `pods` briefly to make a copy.
 */
function meansOfConsistency(
  { client, schedule, steps }: StepContext,
  claim: PersistentVolumeClaim,
): { readonly isPrepared?: true; readonly pods?: readonly ClaimUser[] } {
  const users = [...allUsersOf(client.informer('Pod'), claim)];
  const hooked = new Set(users.filter(hasPreHook).map((pod) => keyOf(pod)));
  const hooks = steps.filter(
    ({ action, subject = '' }) => action === 'PreHook' && hooked.has(subject),
  );
  // A hook with `on-error: Continue` succeeds even if its command fails, but then has a message.
  if (hooks.length > 0 && hooks.every(({ message }) => !message)) return { isPrepared: true };
  if (!schedule.spec.volumes.snapshots) return {};
  return {
    pods: users.map(({ metadata: { namespace = '', name, uid = '' } }) => ({
      namespace,
      name,
      uid,
    })),
  };
}

/** The sizes of the run's claims that have a file system of their own. */
function enforcedSizes({ client, steps }: StepContext): Record<string, number> {
  const sizes = steps.flatMap(({ subject, volume: name = '' }) => {
    const volume = client.informer('PersistentVolume').get({ name });
    if (!volume || volumeRefOf(volume)?.kind === 'directory') return [];
    return [[subject, unitsOf(quantityOf(volume.spec.capacity?.['storage']))]];
  });
  return Object.fromEntries(sizes);
}

async function taskForWriter(context: StepContext, work: RepositoryWork): Promise<Prepared> {
  const { client, schedule, run } = context;
  const { repository, bytesPerSecond } = schedule.spec;
  const secret = await getIfPresent(client, 'Secret', repository.secretRef);
  // Wait instead of failing: a schedule and its Secret are often applied from one file, so the
  // Secret may be about to appear.
  if (!secret)
    return { kind: 'waiting', why: `create the Secret ${formatKey(repository.secretRef)}` };
  const site = client.informer('Namespace').get({ name: 'kube-system' })?.metadata.uid;
  if (!site) return { kind: 'waiting', why: 'the namespace kube-system is missing' };
  return taskFor(context, writerOf(context, work), {
    ...work,
    access: parseAccess(repository.url, credentialsIn(secret.data)),
    run: { site, schedule: schedule.metadata.name, run: run.metadata.name },
    limitKiBps: Math.floor(unitsOf(quantityOf(bytesPerSecond)) / 1024),
  });
}

/**
 * Chooses the writer, the replica that runs restic: `spec.repository.node`, or else the replica
 * that has the data. Otherwise the replica that opened the repository is preferred, since it has
 * restic's cache.
 */
function writerOf(context: StepContext, work: RepositoryWork): string {
  const replicas = context.nodes.replicas().toSorted();
  const { node } = context.schedule.spec.repository;
  if (node !== undefined) {
    if (replicas.includes(node)) return node;
    throw new SkeinError(
      'config-invalid',
      `spec.repository.node must be a replica: ${replicas.join(', ')}`,
    );
  }
  if ('from' in work && replicas.includes(work.from)) return work.from;
  const isOpener = (name: string) => Number(name === context.steps[0]?.node);
  return chooseNode(
    context,
    replicas.sort((a, b) => isOpener(b) - isOpener(a)),
  );
}

/** Keeps the node of the current attempt while it is up. Each retry takes the next candidate. */
function chooseNode(context: StepContext, candidates: readonly string[]): string {
  const { node, failures = 0 } = context.step;
  const up = candidates.filter((name) => isUp(context, name));
  return up.find((name) => name === node) ?? up[failures % up.length] ?? candidates[0] ?? '';
}

function taskFor(context: StepContext, node: string, task: BackupTask): Prepared {
  return isUp(context, node) ? { kind: 'task', node, task } : unanswered(node);
}

/** False only if the node is gone or silent. With Ready=False it can still read its disk. */
function isUp({ client }: Context, name: string): boolean {
  const node = client.informer('Node').get({ name });
  return node !== undefined && findCondition(node, 'Ready')?.status !== 'Unknown';
}

function unanswered(node: string): Waiting {
  return {
    kind: 'waiting',
    node,
    why: `node ${node} does not answer; see "skein why node/${node}"`,
  };
}
