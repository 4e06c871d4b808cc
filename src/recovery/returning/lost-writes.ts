/** Decides which writes only the former member had, from its last state and the cluster's. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import type { Fork } from '../../membership/return-offer.ts';
import type { Node } from '../../resources/generated/kinds.ts';
import { INTERNAL_PREFIX, resourcePrefixOf } from '../../store/keys.ts';
import type { StoredObject, StoreReader } from '../../store/types.ts';

export type LostWrite = {
  readonly key: string;
  readonly change: 'created' | 'changed' | 'deleted';
  /** The object in the recovered cluster, compared with the time of the recovery. */
  readonly inCluster: 'absent' | 'unchanged' | 'changed';
  /** True for what the cluster makes again by itself: events, statuses, pods of controllers. */
  readonly routine: boolean;
  /** The former member's version; for a deletion, the cluster's. */
  readonly object: StoredObject;
};

/** The fields of an object that the comparison reads. An internal record has none of them. */
export type Manifest = {
  readonly kind?: string;
  readonly metadata?: {
    readonly uid?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly finalizers?: readonly string[];
    readonly ownerReferences?: readonly { readonly controller?: boolean }[];
    readonly deletionTimestamp?: string;
  };
  readonly status?: unknown;
};

type State = Pick<StoreReader, 'get' | 'view'>;
type States = { readonly former: State; readonly current: State };
type Position = { readonly index: number; readonly term: number };

const ROUTINE_RESOURCES = [
  '/core/events/',
  '/coordination.k8s.io/leases/',
  '/networking.k8s.io/ipaddresses/',
];
/** Objects that the cluster creates by itself, in every namespace or for the API server. */
const ROUTINE_KEYS =
  /^\/core\/(configmaps\/[^/]+\/kube-root-ca\.crt|serviceaccounts\/[^/]+\/default)$|\/endpoint(slice)?s\/default\/kubernetes$/;
/** The internal records that an operator's command writes. */
const OPERATOR_AREAS = /^\/skein\/(api|key-rotation|network|sealing|token-keys|workers)\//;
const CONTROLLER_LABEL = 'endpoints.kubernetes.io/managed-by';
/** Of a Node's taints and annotations, those with these prefixes count as written by the cluster. */
const AUTOMATIC_PREFIXES = [
  'node.kubernetes.io/',
  'csi.volume.kubernetes.io/',
  'skein.io/',
  'volumes.skein.io/',
  'copies.volumes.skein.io/',
];
/**
 * A controller sets this label some time after a Node's registration. The name is copied from
 * agents/common/node-role.ts, which this folder may not import.
 */
const ROLE_LABEL = 'node-restriction.kubernetes.io/skein-role';

/**
 * Returns a revision up to which both histories are certainly equal. `log` has the positions of the
 * former member's snapshot and of its entries, in order.
 */
export function commonRevision(fork: Fork, log: readonly Position[]): number {
  // By log matching (Raft 5.3), two logs with the same last term differ in length only.
  const isPrefix = log.at(-1)?.term === fork.term;
  const hasFork = log.some(({ index, term }) => term === fork.term && index >= fork.index);
  return isPrefix || hasFork ? fork.revision : fork.committedRevision;
}

/**
 * Like `commonRevision`, for when no fork was recorded and both histories have used the same
 * revision numbers. Returns the revision of the newest creation that both states have. Equal uids
 * show that it is the same creation, since no uid is generated twice.
 */
export function* sharedRevision({ former, current }: States): Steps<number> {
  const uidOf = (object: StoredObject) => (object.glance() as Manifest).metadata?.uid;
  let shared = 0;
  for (const object of former.view('/').values()) {
    yield;
    const now = current.get(object.key);
    if (object.createRevision <= shared || now?.createRevision !== object.createRevision) continue;
    const uid = uidOf(object);
    if (uid !== undefined && uid === uidOf(now)) shared = object.createRevision;
  }
  return shared;
}

/** Returns the writes of `former` after revision `common` that `current` lacks. */
export function* findLostWrites(
  states: States,
  { common, fork }: { readonly common: number; readonly fork: Pick<Fork, 'revision'> },
): Steps<LostWrite[]> {
  const { former, current } = states;
  const old = former.view('/');
  if (old.revision <= common) return [];
  const lost: LostWrite[] = [];
  const since = (object: StoredObject) =>
    object.revision > fork.revision ? 'changed' : 'unchanged';
  for (const object of old.values()) {
    if (endsStep()) yield;
    if (object.revision <= common) continue;
    const { key } = object;
    const now = current.get(key);
    if (now?.bytes.equals(object.bytes)) continue;
    const mine = object.glance() as Manifest;
    const isDeleting = mine.metadata?.deletionTimestamp !== undefined;
    if (isDeleting && now === undefined) continue;
    const isNew = object.createRevision > common;
    const isAlike = now !== undefined && saysTheSame(mine, now.glance() as Manifest);
    lost.push({
      key,
      change: isDeleting ? 'deleted' : isNew ? 'created' : 'changed',
      inCluster: now === undefined ? 'absent' : since(now),
      routine: isAlike || isRoutine(key, mine),
      object,
    });
    yield;
  }
  const known = Math.min(fork.revision, old.revision);
  for (const object of current.view('/').values()) {
    if (endsStep()) yield;
    const { key, createRevision } = object;
    if (createRevision > known || former.get(key) !== undefined) continue;
    const routine = isRoutine(key, object.glance() as Manifest);
    lost.push({ key, change: 'deleted', inCluster: since(object), routine, object });
    yield;
  }
  return lost;
}

function isRoutine(key: string, { metadata }: Manifest): boolean {
  if (key.startsWith(INTERNAL_PREFIX)) return !OPERATOR_AREAS.test(key);
  if (ROUTINE_RESOURCES.includes(resourcePrefixOf(key)) || ROUTINE_KEYS.test(key)) return true;
  const hasController = metadata?.ownerReferences?.some(({ controller }) => controller) ?? false;
  return hasController || metadata?.labels?.[CONTROLLER_LABEL] !== undefined;
}

const saysTheSame = (one: Manifest, other: Manifest): boolean =>
  isDeepStrictEqual(essenceOf(one), essenceOf(other));

/** An object without what the cluster writes into it. */
function essenceOf(object: Manifest): object {
  const { status: _, metadata, ...rest } = object;
  const { labels, annotations = {}, finalizers, deletionTimestamp } = metadata ?? {};
  const kept = { finalizers, isDeleting: deletionTimestamp !== undefined };
  if (object.kind !== 'Node') return { ...rest, ...kept, labels, annotations };
  // Each side has tainted the other's Node, and each agent annotates its own. A node that joins
  // again gets a new Node, to which controllers later add a role and perhaps another pod range.
  const { spec = {} } = rest as Pick<Node, 'spec'>;
  const { podCIDR: _range, podCIDRs: _ranges, taints = [], ...otherSpec } = spec;
  return {
    ...kept,
    ...otherSpec,
    taints: taints.filter(({ key }) => !isAutomatic(key)),
    labels: Object.entries(labels ?? {})
      .filter(([name]) => name !== ROLE_LABEL)
      .sort(),
    annotations: Object.entries(annotations)
      .filter(([name]) => !isAutomatic(name))
      .sort(),
  };
}

const isAutomatic = (name: string): boolean =>
  AUTOMATIC_PREFIXES.some((prefix) => name.startsWith(prefix));
