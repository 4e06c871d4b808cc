/**
 * Explains data that nodes still keep although its PersistentVolume is gone, in the places where a
 * user may be looking for that data.
 */

import { listDeleted } from '../../../../agents/cluster/persistent-volumes/list-deleted.ts';
import { localVolumesOf, recordPathOf } from '../../../../agents/common/local-volume-report.ts';
import { keyOf } from '../../../client/keys.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type {
  PersistentVolumeClaim as Claim,
  Node,
  StatefulSet,
} from '../../../resources/generated/kinds.ts';
import {
  type DeletedVolume,
  hasAdoptedVolume,
  timeInUse,
} from '../../../resources/storage/deleted-volumes.ts';
import { awaitedRestore, RESTORED_BY } from '../../../resources/storage/restored-claims.ts';
import { kubectl, shell } from '../common/commands.ts';
import type { Finding } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { mayReadAll, readable } from '../common/lookups.ts';
import { listOf, refOf, titleOf } from '../common/refs.ts';

export const CLAIM_RECREATED = 'ClaimRecreated';

/**
 * On a claim: the comma-separated volumes of earlier claims of the same name whose data the user no
 * longer wants.
 */
const SUPERSEDES = 'skein.io/supersedes';
const OFFERS_MAX = 5;

/** The kept volumes by the key of their last claim. Listed once for each question. */
const listed = new WeakMap<World, ReadonlyMap<string, DeletedVolume[]>>();

/** False if `keptFor` is known to find nothing. */
export function mayHaveKept(claim: Claim, world: World): boolean {
  return listed.get(world)?.has(keyOf(claim)) ?? true;
}

/**
 * Returns the kept volumes of earlier claims with this name, the oldest first. The namespace may
 * have had another owner then, so the user must be allowed to read all Nodes and PersistentVolumes.
 */
export function* keptFor(claim: Claim, world: World): Steps<readonly DeletedVolume[]> {
  if (!listed.has(world)) {
    const isAllowed = mayReadAll(world, 'Node') && mayReadAll(world, 'PersistentVolume');
    const all = isAllowed ? yield* listDeleted(world.client) : [];
    const byClaim = Map.groupBy(all.reverse(), (one) => one.claim);
    listed.set(world, byClaim);
  }
  return listed.get(world)?.get(keyOf(claim)) ?? [];
}

/** The warning about a claim that has begun empty while the data of its predecessor is `kept`. */
export function* explainRecreated(
  claim: Claim,
  kept: readonly DeletedVolume[],
  world: World,
): Steps<Finding | undefined> {
  const dismissed = claim.metadata.annotations?.[SUPERSEDES]?.split(',') ?? [];
  const missed = kept.filter(
    ({ name }) => name !== claim.spec.volumeName && !dismissed.includes(name),
  );
  if (missed[0] === undefined || (yield* isIntended(claim, world))) return undefined;
  const { keptUntil } = missed[0];
  const names = kept.map(({ name }) => name).join();
  return {
    severity: 'warning',
    reason: CLAIM_RECREATED,
    cause: `${titleOf(claim)} was created anew without its former data, which is kept${keptUntil && ` until ${keptUntil} unless its space is needed`}`,
    remedies: [
      ...undeletions(missed),
      {
        text: 'Or go on without that data',
        command: kubectl('annotate --overwrite', refOf(claim), `${SUPERSEDES}=${names}`),
      },
    ],
  };
}

/** The warning about local volumes whose PersistentVolumes the cluster has lost. */
export function explainOrphans(node: Node): Finding | undefined {
  const { name: host } = node.metadata;
  const orphans = localVolumesOf(node)?.deleted.filter((one) => one.orphanedIn) ?? [];
  if (orphans.length === 0) return undefined;
  const named = orphans.slice(0, OFFERS_MAX);
  const records = named.map(({ orphanedIn = '', name }) => recordPathOf(orphanedIn, name));
  return {
    severity: 'warning',
    reason: 'OrphanedVolumes',
    cause: `Node ${host} keeps local volumes of which the cluster has no record: ${listOf(orphans.map(({ claim, name }) => claim || name))}`,
    remedies: [
      ...undeletions(named.map((one) => ({ ...one, nodes: [host] }))),
      {
        text: `Or, on ${host}, delete the node's records of these volumes; their directories stay until you remove them`,
        command: shell('rm', '--', ...records),
      },
    ],
  };
}

/**
 * Returns the remedies that bring `volumes` back. Each remedy names the nodes, since it relies only
 * on what they report.
 */
export function undeletions(volumes: readonly Omit<DeletedVolume, 'source'>[]): Remedy[] {
  return volumes.slice(0, OFFERS_MAX).map((one) => ({
    text: `Bring back the data that ${one.claim || 'a claim'} had on ${one.nodes.join(' and ')} ${timeInUse(one)}`,
    command: shell('skein', 'volume', 'undelete', one.name, '--replace'),
  }));
}

/** True if somebody has chosen the claim's content, or has declared it disposable. */
function* isIntended(claim: Claim, world: World): Steps<boolean> {
  const { namespace, name, annotations = {} } = claim.metadata;
  if (hasAdoptedVolume(claim) || claim.spec.dataSource || claim.spec.dataSourceRef) return true;
  if (awaitedRestore(claim) || annotations[RESTORED_BY] || annotations['helm.sh/hook']) return true;
  return (yield* readable(world, 'StatefulSet', namespace)).some((set) => discards(set, name));
}

function discards({ metadata, spec }: StatefulSet, claim: string): boolean {
  const policies = Object.values(spec.persistentVolumeClaimRetentionPolicy ?? {});
  const stem = /^(.*)-\d+$/.exec(claim)?.[1];
  const isOwn = spec.volumeClaimTemplates?.some(
    (template) => `${template.metadata?.name}-${metadata.name}` === stem,
  );
  return isOwn === true && policies.includes('Delete');
}
