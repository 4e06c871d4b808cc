/**
 * The report on a replicated volume for operators: the state of its copies, and which data would be
 * lost by choosing or losing a copy. Pure.
 */

import {
  COPIES_WANTED,
  type Copy,
  copiesInSync,
  copyOn,
  DIVERGED,
  isInDoubt,
  type ReplicatedVolume,
  type Scrub,
  type VolumeSpec,
  type VolumeStatus,
} from './replicated-volume.ts';
import { copiesDiffer, isDisputed } from './scrub.ts';
import {
  type CopyState,
  copyState,
  failureOf,
  faultOf,
  isFailed,
  type SummaryContext,
  type VolumeHealth,
  volumeHealth,
  WENT_BACK,
} from './summary.ts';

/** What `skein volume choose` would do with a copy. A risky choice needs `--force`. */
export type Prospect =
  | { readonly kind: 'impossible'; readonly why: string }
  | { readonly kind: 'risky'; readonly why: string; readonly loses: string }
  | { readonly kind: 'possible'; readonly loses: string };

export type CopyReport = Pick<Copy, 'node' | 'since' | 'progress' | 'found'> & {
  readonly state: CopyState;
  readonly isNodeUp: boolean;
  /** Further facts about the copy, each worded as a clause. */
  readonly notes: readonly string[];
  /** The effect of choosing this copy. Absent while no copy needs to be chosen. */
  readonly prospect?: Prospect;
};

export type VolumeReport = Pick<VolumeSpec, 'owner' | 'sizeBytes'> & {
  readonly name: string;
  readonly resourceVersion: string;
  readonly health: VolumeHealth;
  readonly copies: readonly CopyReport[];
  /** True if the volume is in doubt because its copies have separate histories. Default false. */
  readonly hasDiverged?: boolean;
  /** Absent before the volume's first scrub (comparison of its copies). */
  readonly scrub?: Scrub | undefined;
};

const HALF_CAUGHT_UP = 'only partly caught up, and so not a valid file system';
const CLONED = 'it was filled from the primary after the scrub, and shares any damage of that copy';
const DIFFERING = 'the blocks that differ, if this is the damaged copy';

/** The answer of `skein volume list -o json` for one volume. */
export function reportVolume(volume: ReplicatedVolume, context: SummaryContext): VolumeReport {
  const { metadata, spec, status } = volume;
  const health = volumeHealth(status, context);
  const scrub = status?.scrub;
  const copies = status?.copies.map((copy): CopyReport => {
    const { node, since, progress, found } = copy;
    const isNodeUp = context.isNodeUp?.(node) ?? true;
    const notes = health === 'InDoubt' ? notesInDoubt(copy) : notesOf(copy, status);
    const assess = health === 'InDoubt' ? prospectInDoubt : prospectAfterLoss;
    return {
      node,
      state: copyState(status, copy, context),
      since,
      progress,
      found,
      isNodeUp,
      notes: isNodeUp ? notes : ['its node is down or not in the cluster', ...notes],
      ...(needsChoice({ health, scrub }) && {
        prospect: withFaults(assess(copy, status), copy, isNodeUp),
      }),
    };
  });
  const { name, resourceVersion = '' } = metadata;
  const { owner, sizeBytes } = spec;
  return {
    name,
    resourceVersion,
    owner,
    sizeBytes,
    health,
    copies: copies ?? [],
    ...(scrub && { scrub }),
    ...(status?.cluster === DIVERGED && { hasDiverged: true }),
  };
}

/** True if an operator may choose a copy of a volume in this state. */
export function needsChoice({ health, scrub }: Pick<VolumeReport, 'health' | 'scrub'>): boolean {
  return health === 'InDoubt' || health === 'Unavailable' || copiesDiffer({ scrub });
}

/** True for a copy in sync that works. */
export function isUsable({ state }: CopyReport): boolean {
  return state === 'Primary' || state === 'InSync';
}

/** Why the copies cannot be compared now, with the remedy; undefined if they can. */
export function refuseScrub({ name, health, copies, scrub }: VolumeReport): string | undefined {
  if (copiesDiffer({ scrub })) {
    return `${name}: ${describeScrub(scrub)}, so you have to choose the copy to keep; see: skein volume choose ${name}`;
  }
  if (copies.filter(isUsable).length >= COPIES_WANTED) return undefined;
  return `${name} is ${health}, and a scrub needs two copies in sync; see: skein why replicatedvolume/${name}`;
}

/** What the last scrub found and when, as a clause. */
export function describeScrub({ last, failure }: Scrub = {}): string {
  if (last?.differingBytes) {
    const amount = `${Math.ceil(last.differingBytes / 1024)} KiB`;
    return `the scrub of ${last.at} found that the copies on ${last.nodes.join(' and ')} differ within ${amount}`;
  }
  if (failure) return `the scrub of ${failure.at} failed: ${failure.error}`;
  return last ? `the scrub of ${last.at} found the copies equal` : 'it has not been scrubbed yet';
}

/** Why the copy on `node` may not be chosen, with the remedy; undefined if it may. */
export function refuseChoice(
  { name, health, copies, scrub }: VolumeReport,
  node: string,
  { force }: { readonly force: boolean },
): string | undefined {
  if (!needsChoice({ health, scrub })) return `${name} is ${health}, and needs no choice`;
  const prospect = copies.find((copy) => copy.node === node)?.prospect;
  if (prospect === undefined) {
    const nodes = copies.map((copy) => copy.node).join(', ') || 'no node';
    return `${name} has no copy on "${node}"; its copies are on ${nodes}`;
  }
  if (prospect.kind === 'impossible') {
    return `the copy on ${node} cannot be chosen: ${prospect.why}`;
  }
  if (prospect.kind === 'possible' || force) return undefined;
  return `the copy on ${node} is a risky choice: ${prospect.why}; --force chooses it all the same`;
}

/**
 * True if `node` has, or may have, acknowledged writes that no other node of the cluster has.
 * `hasNode` is false for a node that was removed.
 */
export function dependsOn(
  { metadata, status }: ReplicatedVolume,
  node: string,
  { cluster, hasNode }: { readonly cluster: string; readonly hasNode: (node: string) => boolean },
): boolean {
  const copy = copyOn(status, node);
  if (!status || !copy || metadata.deletionTimestamp) return false;
  if (isDisputed(status, copy)) return true;
  if (copy.problem) return false;
  if (isInDoubt(status, cluster)) return true;
  if (!status.isProvisioned || copy.state !== 'InSync') return false;
  return !copiesInSync(status).some((one) => one !== copy && !isFailed(one) && hasNode(one.node));
}

const wordFor = (isInSync: boolean): string => (isInSync ? 'in sync' : 'out of date');

function notesOf(copy: Copy, status: VolumeStatus): string[] {
  const { state, since, problem, failedAt, reason, warning } = copy;
  const recorded = `it has been ${wordFor(state === 'InSync')} since ${since}`;
  const cause = failedAt ? `${failureOf(copy)} at ${failedAt}` : reason;
  const origin = copiesDiffer(status) && !isDisputed(status, copy) ? CLONED : undefined;
  const notes = new Set([recorded, cause, problem, warning, origin]);
  return [...notes].filter((note) => note !== undefined);
}

function notesInDoubt({ state, since, problem, found }: Copy): string[] {
  const recorded = `the cluster last knew it as ${wordFor(state === 'InSync')}, since ${since}`;
  if (found === undefined) return [recorded, problem ?? 'its node has not reported it'];
  const { wasInSync, epoch, modifiedAt } = found;
  const reported = `its node last knew it as ${wordFor(wasInSync)}, at epoch ${epoch}`;
  return [recorded, reported, `its last write was at ${modifiedAt} or later`];
}

function prospectAfterLoss(copy: Copy, status: VolumeStatus): Prospect {
  const { state, since, diskId } = copy;
  if (diskId === undefined) return { kind: 'impossible', why: 'it has never got any data' };
  if (copy.problem === WENT_BACK) return { kind: 'possible', loses: 'all writes since that state' };
  if (state === 'InSync' && copiesDiffer(status)) {
    return { kind: 'possible', loses: DIFFERING };
  }
  if (state === 'InSync') return { kind: 'possible', loses: 'nothing, if its file is intact' };
  const writes = `all writes since ${since}`;
  return prospectBehind(copy, copiesDiffer(status) ? `${writes}, and ${DIFFERING}` : writes);
}

function prospectBehind({ progress }: Copy, loses: string): Prospect {
  if (progress === undefined) return { kind: 'possible', loses };
  return { kind: 'risky', why: `it is ${HALF_CAUGHT_UP}`, loses };
}

function prospectInDoubt(copy: Copy, status: VolumeStatus): Prospect {
  const { found, node, problem } = copy;
  if (found === undefined) {
    const why = problem ?? `its node has not reported it; let the machine join as ${node}`;
    return { kind: 'impossible', why };
  }
  const loses = 'all writes since it fell behind';
  // The status may be from a backup and show no catch-up, although one has begun since.
  if (!found.wasInSync) return { kind: 'risky', why: `it may be ${HALF_CAUGHT_UP}`, loses };
  if (status.cluster === DIVERGED) {
    // The epochs of two histories cannot be compared.
    return { kind: 'possible', loses: 'whatever was written only to the other copies' };
  }
  // The copy's node believes that it is in sync, but a node that is down does not learn that its
  // copy was dropped. If the status has a later epoch than the node saw, trust the status.
  if (copy.state === 'OutOfDate' && found.epoch < copy.link) return prospectBehind(copy, loses);
  const risks = status.copies.flatMap((other) => {
    if (other.found === undefined) return `whatever only ${other.node} has, which is unknown`;
    const isAhead = other.found.epoch > found.epoch;
    return isAhead ? `whatever was written after epoch ${found.epoch} on ${other.node}` : [];
  });
  return { kind: 'possible', loses: risks.join(', and ') || 'no write that is known' };
}

function withFaults(prospect: Prospect, copy: Copy, isNodeUp: boolean): Prospect {
  const why = faultOf(copy) ?? (isNodeUp ? undefined : 'its node is down');
  if (prospect.kind !== 'possible' || why === undefined) return prospect;
  return { ...prospect, kind: 'risky', why };
}
