/** Decides from the objects of both clusters what moves, in which order, and what must wait. Pure. */

import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import { CLAIMS, isFinished, rankOf, type Saved, whyLeft } from '../../../extension/portable.ts';
import { sameMeaning } from '../../../resources/common/equality.ts';
import type { KindMap, PersistentVolumeClaim } from '../../../resources/generated/kinds.ts';
import { formerValuesOf, treatmentOf } from '../../../resources/imported-fields.ts';
import { awaitsImport } from '../../../resources/storage/imported-claims.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { Inventory, Unread } from '../clusters/inventory.ts';
import type { Both } from '../clusters/read-clusters.ts';
import {
  CRON_JOBS,
  DEFINITIONS,
  groupOf,
  HELM_CHARTS,
  JOBS,
  refOf,
} from '../clusters/resources.ts';
import { contentOf } from './content.ts';
import { type Copy, hasDiverged, isHeld, outcomeOf, ownRecord, updateOf } from './copy.ts';
import { type CutOver, planCutOver } from './cut-over.ts';
import { deletedJobsOf } from './deleted-jobs.ts';
import { type Fate, fatesIn } from './fate.ts';
import { finalStatusOf } from './finished-runs.ts';
import { renameHooks } from './generated-hooks.ts';
import { isGuard } from './guards.ts';
import { recordOf } from './record.ts';
import { patched, switchOf } from './switches.ts';
import { changesOf, type Verdict, verdictOf } from './verdict.ts';
import { warningsIn } from './warnings.ts';

/**
 * What the report says about one object of the old cluster. It has none of the object's content.
 */
export type Entry = ObjectRef & {
  readonly fate: Verdict['fate'] | Exclude<Fate['fate'], 'moves'>;
  readonly reason?: string;
  /** With the fate `changed`: the fields in which the copy differs from the original. */
  readonly fields?: readonly string[];
  /** It stays stopped in Skein for now. */
  readonly isHeld?: true;
  /** It runs in Skein, or is about to, while its original runs too. */
  readonly runsInBoth?: true;
  readonly warnings: readonly string[];
};

export type Step = { readonly entry: Entry; readonly copy: Copy; readonly live?: KubeObject };

export type Plan = Pick<CutOver, 'claims' | 'stops' | 'isQuiet' | 'generations'> & {
  readonly entries: readonly Entry[];
  /** In the order of writing. */
  readonly steps: readonly Step[];
  /** What could not be listed. `isLoss` is true if Skein could have imported such objects. */
  readonly unread: readonly (Unread & { readonly isLoss: boolean })[];
  /** Copies in Skein whose originals are gone. */
  readonly vanished: readonly (ObjectRef & { readonly isStopped: boolean })[];
};

const DIVERGED =
  'it has changed in both clusters, and keeps what it has in Skein; repeat the other change there';

const RENAMED = "the last run of a hook with generateName, and gets Skein's name for that hook";

export function planImport(read: Both<Inventory>): Plan {
  const { source, formerNames } = renameHooks(read.source);
  const { target } = read;
  const clusters = { source, target };
  const [fateOf, warningsOf] = [fatesIn(clusters), warningsIn(clusters)];
  const orphans = orphansOf(clusters);
  // A pod without a controller can only be stopped by deleting it. So a held copy whose original is
  // gone stays in the plan, in order to be started.
  const pods = orphans.filter(
    ({ resource, object }) => resource === 'pods' && recordOf(object, source.id)?.held,
  );
  const fates = [...source.objects, ...pods].map((saved) => ({ saved, ...fateOf(saved) }));
  const moving = fates.filter(({ fate }) => fate === 'moves').map(({ saved }) => saved);
  const movingUids = new Set(moving.map(({ object }) => object.metadata.uid));
  const cutOver = planCutOver(
    clusters,
    moving.filter((saved) => !isFinished(saved)),
  );
  const entries: Entry[] = [];
  const steps: Step[] = [];
  for (const one of fates) {
    const { saved } = one;
    const told = { ...refOf(saved), warnings: deletedJobsOf(saved, read.source) };
    if (one.fate !== 'moves') {
      entries.push({ ...told, fate: one.fate, reason: one.reason });
      continue;
    }
    const draft: Copy = {
      from: source.id,
      original: saved,
      content: patched(contentOf(saved), one.change?.patch),
      status: statusOf(saved, clusters),
      formerValues: [],
      mustWait: cutOver.mustWait(saved),
    };
    const { copy, fields } = compared(draft, movingUids);
    const live = target.counterpart(saved);
    if (live !== undefined && ownRecord(copy, live) === undefined) {
      entries.push({ ...told, ...ofTaken(copy, live) });
      continue;
    }
    const warnings = [
      ...told.warnings,
      ...(isFinished(saved) ? [] : warningsOf(saved, live ? asItWillRun(copy, live) : saved)),
      ...(isFinished(saved) ? [] : cutOver.warningsOf(saved)),
      ...(live && hasDiverged(copy, live) ? [DIVERGED] : []),
    ];
    const entry: Entry = {
      ...told,
      ...(formerNames.has(saved)
        ? verdictOf(['metadata.name', ...fields], `it was ${formerNames.get(saved)}, ${RENAMED}`)
        : verdictOf(fields, one.change?.reason)),
      ...ofSwitch(copy, live),
      warnings,
    };
    entries.push(entry);
    steps.push({ entry, copy, ...(live && { live }) });
  }
  const { claims, stops, isQuiet, generations } = cutOver;
  return {
    entries,
    claims,
    stops,
    isQuiet,
    generations,
    steps: steps.sort((a, b) => compare(a.copy.original, b.copy.original)),
    unread: source.unread.map((one) => ({ ...one, isLoss: isLoss(one, clusters) })),
    vanished: orphans
      .filter((saved) => !pods.includes(saved))
      .map((saved) => ({ ...refOf(saved), isStopped: isUnreleased(saved, source.id) })),
  };
}

/**
 * Returns the names of the fields in which the copy will differ from its original, and the copy
 * with the former values of those fields. An owner that is not among `movingUids` stays behind.
 */
function compared(draft: Copy, movingUids: ReadonlySet<string | undefined>) {
  const { resource, object } = draft.original;
  const control = switchOf(resource);
  // The marks with which the import's commands stop a DaemonSet or pod are not the user's fields.
  const started = control?.isStopped(object) ? patched(object, control.settingOf(object)) : object;
  const changes = changesOf({ resource, object: started }, outcomeOf(draft));
  const losesOwner = object.metadata.ownerReferences?.some(({ uid }) => !movingUids.has(uid));
  const fields = changes.map(({ path }) => path.join('.'));
  // An original that was imported itself passes its former values on. A user may resume a Job.
  const kind = { group: groupOf(resource), kind: object.kind ?? '' };
  const formerValues = [...formerValuesOf(kind, object), ...changes].filter(
    ({ path }) => treatmentOf(kind, path) !== undefined && path.join('.') !== 'spec.suspend',
  );
  return {
    copy: { ...draft, formerValues },
    fields: losesOwner ? [...fields, 'metadata.ownerReferences'] : fields,
  };
}

/** The object with the user's edits in Skein and this run's update, as it will be once started. */
function asItWillRun(copy: Copy, live: KubeObject): Saved {
  const { resource, object } = copy.original;
  const setting = switchOf(resource)?.settingOf(object);
  return { resource, object: patched(live, updateOf(copy, live), setting) };
}

function ofSwitch(copy: Copy, live: KubeObject | undefined): Pick<Entry, 'isHeld' | 'runsInBoth'> {
  if (isHeld(copy, live)) return { isHeld: true };
  const { resource, object } = copy.original;
  const control = resource === HELM_CHARTS ? undefined : switchOf(resource);
  if (control === undefined || control.isStopped(object) || isFinished(copy.original)) return {};
  return live && control.isStopped(patched(live, updateOf(copy, live))) ? {} : { runsInBoth: true };
}

function ofTaken(copy: Copy, live: KubeObject): Pick<Entry, 'fate' | 'reason'> {
  const present = contentOf({ resource: copy.original.resource, object: live });
  return sameMeaning(present, copy.content)
    ? { fate: 'left', reason: 'Skein has the same already' }
    : { fate: 'unsupported', reason: 'Skein has another of this name, which is not overwritten' };
}

/**
 * The status to copy, if any. Without it, an operator would repeat work that the status records as
 * done, a CronJob would repeat its last run, and a finished Job or pod would run again.
 */
function statusOf(saved: Saved, { source, target }: Both<Inventory>) {
  const { resource, object } = saved;
  if (isFinished(saved)) return finalStatusOf(saved);
  if (resource === CRON_JOBS) {
    const { lastScheduleTime } = (object as KindMap['CronJob']).status ?? {};
    return lastScheduleTime ? { lastScheduleTime } : undefined;
  }
  const definition = source.find<KindMap['CustomResourceDefinition']>(DEFINITIONS, resource);
  const live = target.find(DEFINITIONS, resource);
  // Copy no status for the kinds that Skein itself has defined: its own controllers write that.
  const isCopied = live ? recordOf(live, source.id) : !target.versions.has(resource);
  const version = definition?.spec.versions?.find(({ name }) =>
    object.apiVersion?.endsWith(`/${name}`),
  );
  return isCopied && version?.subresources?.status
    ? (object as { status?: object }).status
    : undefined;
}

/**
 * The copies in Skein whose originals are gone. Objects that a controller has created are left out:
 * a Deployment passes its annotations on to its ReplicaSets, so they look like copies too.
 */
function orphansOf({ source, target }: Both<Inventory>): Saved[] {
  const unread = new Set(source.unread.map(({ resource }) => resource));
  return target.objects.filter(
    (saved) =>
      recordOf(saved.object, source.id) &&
      !source.counterpart(saved) &&
      !unread.has(saved.resource) &&
      whyLeft(saved) === undefined,
  );
}

function isUnreleased({ resource, object }: Saved, from: string): boolean {
  if (resource === CLAIMS) return awaitsImport(object as PersistentVolumeClaim);
  if (resource === JOBS) return (object as KindMap['Job']).spec.suspend === true;
  return recordOf(object, from)?.held === true;
}

function isLoss({ resource }: Unread, { source, target }: Both<Inventory>): boolean {
  const isVersion = [...target.versions.values()].some((all) => all.includes(resource));
  return isVersion || target.versions.has(resource) || !!source.find(DEFINITIONS, resource);
}

/** Services come early, so that their node ports are taken before anything allocates one. */
function stageOf(saved: Saved): number {
  const { resource, object } = saved;
  const early = [DEFINITIONS, 'namespaces', 'services'].indexOf(resource);
  if (early >= 0) return early;
  if (isGuard(saved)) return 7;
  if (resource === HELM_CHARTS) return 6;
  if (switchOf(resource)) return 5;
  return object.metadata.namespace ? 4 : 3;
}

const compare = (a: Saved, b: Saved): number => stageOf(a) - stageOf(b) || rankOf(a) - rankOf(b);
