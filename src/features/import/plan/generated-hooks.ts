/**
 * Argo CD gives each run of a hook with `generateName` a new name, and Skein gives all runs one
 * name. So the newest run moves under Skein's name, where it counts as that hook's run. Pure.
 */

import { generatedNameOf } from '../../../../agents/common/manifests/hook-name.ts';
import { placementOf } from '../../../../agents/common/manifests/hooks.ts';
import { isFinished, type Saved } from '../../../extension/portable.ts';
import { JOB_NAME_LABELS } from '../../../resources/batch/job-indexes.ts';
import type { Job } from '../../../resources/generated/kinds.ts';
import { type Inventory, inventoryOf } from '../clusters/inventory.ts';
import { JOBS, keyOf } from '../clusters/resources.ts';
import { patched } from './switches.ts';

export type Renaming = {
  /** The old cluster, as if its runs had Skein's names. */
  readonly source: Inventory;
  /** The former name of each object of `source` that has a new name. */
  readonly formerNames: ReadonlyMap<Saved, string>;
};

export function renameHooks(source: Inventory): Renaming {
  const createdAt = ({ object }: Saved) => object.metadata.creationTimestamp ?? '';
  const runs = source.objects
    .filter(isFinished)
    .sort((a, b) => createdAt(a).localeCompare(createdAt(b)));
  const newest = new Map<string, readonly [Saved, Saved]>();
  for (const run of runs) {
    const name = skeinsNameOf(run);
    const next = name === undefined ? undefined : renamed(run, name);
    if (next && !source.counterpart(next)) newest.set(keyOf(next), [run, next]);
  }
  const successors = new Map(newest.values());
  const objects = source.objects.map((saved) => successors.get(saved) ?? saved);
  return {
    source: inventoryOf({ ...source, objects }),
    formerNames: new Map([...successors].map(([run, next]) => [next, run.object.metadata.name])),
  };
}

function skeinsNameOf({ object: { apiVersion = '', kind = '', metadata } }: Saved) {
  if (!metadata.generateName || metadata.ownerReferences?.length) return undefined;
  try {
    const placement = placementOf({ apiVersion, kind }, metadata.annotations ?? {});
    return placement.hook && generatedNameOf(metadata.generateName, placement);
  } catch {
    // Skein refuses a manifest with such annotations, and so never runs this hook.
    return undefined;
  }
}

function renamed({ resource, object }: Saved, name: string): Saved {
  if (resource !== JOBS) return { resource, object: patched(object, { metadata: { name } }) };
  const named = (present: object = {}) =>
    Object.fromEntries(JOB_NAME_LABELS.filter((key) => key in present).map((key) => [key, name]));
  const labels = named((object as Job).spec.template.metadata?.labels);
  const metadata = { name, labels: named(object.metadata.labels) };
  return {
    resource,
    object: patched(object, { metadata, spec: { template: { metadata: { labels } } } }),
  };
}
