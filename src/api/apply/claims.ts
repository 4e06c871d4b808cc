/**
 * Decides which managedFields entries count when an apply removes fields. Pure.
 *
 * When a manifest that Skein keeps applied drops a field, the field must be removed from the
 * object. Upstream's rules prevent that in two cases. A key of a Secret's `stringData` is owned
 * under `stringData` but stored under `data`. And if Skein adopted an object that kubectl created,
 * kubectl remains a co-owner of every field for ever.
 */

import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { isKubectlManifest } from '../../resources/common/kubectl-managers.ts';
import { difference, union } from './field-set.ts';
import type { Entry } from './managers.ts';

/** The fields of `last` are removed, unless one of the `holders` has them. */
export type Claims = { readonly last: Entry; readonly holders: readonly Entry[] };

/**
 * The claims to use for pruning. The stored managedFields entries are not changed. For
 * `isManifest`, see `Configuration` in ../types.ts.
 */
export function* effectiveClaims(
  claims: Claims,
  { isSecret, isManifest }: { readonly isSecret: boolean; readonly isManifest: boolean },
): Steps<Claims> {
  const last = isSecret && isManifest ? yield* withStoredKeys(claims.last) : claims.last;
  const holders: Entry[] = [];
  for (const entry of claims.holders) {
    // Count a holder's `stringData` keys as held under `data` too. Otherwise a key that moves from
    // `data` to `stringData` would be removed as soon as it is set.
    const holder = isSecret ? yield* withStoredKeys(entry) : entry;
    if (isManifest && isKubectlManifest(holder) && holder.apiVersion === last.apiVersion)
      holders.push({ ...holder, fieldsV1: yield* difference(holder.fieldsV1, last.fieldsV1) });
    else holders.push(holder);
  }
  return { last, holders };
}

/** The entry of a Secret, with the keys of its `stringData` also under `data`. */
function* withStoredKeys(entry: Entry): Steps<Entry> {
  const keys = entry.fieldsV1['f:stringData'];
  if (keys === undefined) return entry;
  return { ...entry, fieldsV1: yield* union(entry.fieldsV1, { 'f:data': keys }) };
}
