/**
 * ControllerRevisions of DaemonSets and StatefulSets: their former templates, for rollouts and
 * rollbacks. A template that is reused gets its old revision under a new number.
 */

import { isAlreadyExists } from '../../../src/client/errors.ts';
import type { Client } from '../../../src/client/types.ts';
import { type Int64, parseJson, toBigInt } from '../../../src/lib/exact-json.ts';
import { compareInt64, nextCount } from '../../../src/resources/common/int64.ts';
import { matchesLabelSelector } from '../../../src/resources/common/labels.ts';
import type {
  ControllerRevision,
  DaemonSet,
  LabelSelector,
  PodTemplateSpec,
  StatefulSet,
} from '../../common/kinds.ts';
import {
  controllerOf,
  controllerReference,
  decideClaim,
  type PodOwner,
} from '../../common/owners.ts';
import { canonicalJson, deleteIfPresent } from '../../common/writes.ts';
import { mayAdopt } from './claim-pods.ts';
import { claimable, ownedBy } from './owner-index.ts';
import { REVISION_LABEL } from './pods.ts';

/** Maximum of name collisions before creating a revision fails. */
const COLLISIONS_MAX = 16;

/** No vowels and no digits that resemble them, so that names never spell words. */
const ALPHABET = 'bcdfghjklmnpqrstvwxz2456789';

/** The revisions of `owner`, oldest first. Needs the owner index of ControllerRevisions. */
export function revisionsOf(client: Client, owner: PodOwner): readonly ControllerRevision[] {
  const revisions = ownedBy(client.informer('ControllerRevision'), owner).toArray();
  return [...revisions].sort((a, b) => compareInt64(toBigInt(a.revision), toBigInt(b.revision)));
}

type CurrentRevision = { readonly revision: ControllerRevision; readonly collisionCount: number };

/**
 * The revision of the workload's template, which becomes the newest: it is adopted, created or
 * renumbered if necessary.
 */
export async function currentRevision(
  client: Client,
  owner: PodOwner,
  { spec: { template, selector }, status }: DaemonSet | StatefulSet,
): Promise<CurrentRevision> {
  await adoptRevisions(client, owner, selector);
  const collisionCount = status?.collisionCount ?? 0;
  const present = revisionsOf(client, owner);
  const newest = present.at(-1);
  const data = dataOf(template);
  const text = canonicalJson(data);
  const known = present.findLast((revision) => canonicalJson(revision.data) === text);
  if (known !== undefined && known === newest) return { revision: known, collisionCount };
  const revision = nextCount(newest?.revision ?? 0);
  if (known === undefined) {
    return create(client, owner, { template, data, revision, collisions: collisionCount });
  }
  const raised = await client.update('ControllerRevision', { ...known, revision });
  return { revision: raised, collisionCount };
}

/**
 * Adopts the orphaned revisions that `selector` matches, the newest first. An orphan is left alone
 * if the owner has a revision of the same template: its pods are labelled with that revision, and
 * would be replaced if the orphan became the current one.
 */
async function adoptRevisions(
  client: Client,
  owner: PodOwner,
  selector: LabelSelector,
): Promise<void> {
  const orphans = [...claimable(client.informer('ControllerRevision'), owner, selector)].filter(
    (one) =>
      decideClaim(owner, one, matchesLabelSelector(selector, one.metadata.labels ?? {})) ===
      'adopt',
  );
  if (orphans.length === 0) return;
  const createdMs = ({ metadata }: ControllerRevision) =>
    Date.parse(metadata.creationTimestamp ?? '');
  const templates = new Set(revisionsOf(client, owner).map(({ data }) => canonicalJson(data)));
  const reference = controllerReference(owner, owner.apiVersion, owner.kind);
  for (const orphan of orphans.sort((a, b) => createdMs(b) - createdMs(a))) {
    const text = canonicalJson(orphan.data);
    if (templates.has(text)) continue;
    if (!(await mayAdopt(client, owner))) return;
    const ownerReferences = [...(orphan.metadata.ownerReferences ?? []), reference];
    const metadata = { ...orphan.metadata, ownerReferences };
    await client.update('ControllerRevision', { ...orphan, metadata });
    templates.add(text);
  }
}

/** Deletes the oldest revisions beyond `limit` that no pod uses. */
export async function deleteOldRevisions(
  client: Client,
  owner: PodOwner,
  { limit, used }: { readonly limit: number; readonly used: ReadonlySet<string> },
): Promise<void> {
  const idle = revisionsOf(client, owner).filter(({ metadata }) => !used.has(metadata.name));
  for (const revision of idle.slice(0, Math.max(0, idle.length - limit))) {
    await deleteIfPresent(client, 'ControllerRevision', revision);
  }
}

/** The pod template stored in a revision. */
export function templateOf({ data }: ControllerRevision): PodTemplateSpec {
  const { spec } = data as { spec: { template: PodTemplateSpec & { $patch?: string } } };
  const { $patch: _replace, ...template } = spec.template;
  return template;
}

type NewRevision = {
  readonly template: PodTemplateSpec;
  readonly data: unknown;
  readonly revision: Int64;
  /** The owner's name collisions so far. */
  readonly collisions: number;
};

async function create(
  client: Client,
  owner: PodOwner,
  { template, data, revision, collisions }: NewRevision,
): Promise<CurrentRevision> {
  const { name: ownerName, namespace = '', annotations } = owner.metadata;
  for (let collision = collisions; collision < collisions + COLLISIONS_MAX; collision++) {
    const hash = nameHash(canonicalJson(template), collision === 0 ? undefined : collision);
    const name = `${ownerName}-${hash}`;
    const labels = { ...template.metadata?.labels, [REVISION_LABEL]: hash };
    const ownerReferences = [controllerReference(owner, owner.apiVersion, owner.kind)];
    // `kubectl rollout history` reads kubernetes.io/change-cause from the revision.
    const metadata = {
      name,
      namespace,
      labels,
      ownerReferences,
      ...(annotations && { annotations }),
    };
    try {
      const created = await client.create('ControllerRevision', { metadata, data, revision });
      return { revision: created, collisionCount: collision };
    } catch (error) {
      if (!isAlreadyExists(error)) throw error;
      const found = await client.get('ControllerRevision', { namespace, name });
      const ours = controllerOf(found)?.uid === owner.metadata.uid;
      if (ours && canonicalJson(found.data) === canonicalJson(data)) {
        return { revision: found, collisionCount: collision };
      }
    }
  }
  throw new Error(`no name is left for a revision of ${ownerName}`);
}

/** The patch that restores the template, in the form that kubectl applies, with sorted keys as Go writes them. */
function dataOf(template: PodTemplateSpec): object {
  return parseJson(
    canonicalJson({ spec: { template: { ...template, $patch: 'replace' } } }),
  ) as object;
}

/** A hash of `text` for use in names; `collisionCount` yields another one if the name was taken. */
export function nameHash(text: string, collisionCount: number | undefined): string {
  const salt = collisionCount === undefined ? '' : `#${collisionCount}`;
  const digits = String(fnv32a(text + salt));
  return [...digits].map((digit) => ALPHABET[digit.charCodeAt(0) % ALPHABET.length]).join('');
}

function fnv32a(text: string): number {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(text, 'utf8')) {
    hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
  }
  return hash;
}
