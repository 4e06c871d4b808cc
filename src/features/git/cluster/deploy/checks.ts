/**
 * The checks that a commit must pass before any of it is applied: the account's rights, a dry run,
 * and the confirmation of a large removal.
 */

import { namesOf } from '../../../../../agents/common/manifests/large-removal.ts';
import { heldFault, planRemoval } from '../../../../../agents/common/manifests/pruner.ts';
import type { Trouble } from '../../../../extension/releases/health.ts';
import {
  confirmationsOf,
  isConfirmed,
  removalToken,
} from '../../../../resources/common/removal.ts';
import type { GitRepository, GitStatus } from '../../kinds/git-repository.ts';
import type { Delivery, DeliveryComponents } from './delivery.ts';

type Change = DeliveryComponents & {
  readonly repository: GitRepository;
  readonly status: GitStatus;
  readonly commit: string;
  readonly signal: AbortSignal;
};

/**
 * Returns the keys of the delivery's objects that the account may write, and a trouble if there are
 * others. The account must learn nothing about those other objects, not even their owner, and must
 * not be able to keep their owner from pruning them.
 */
export async function claimKeys(
  { grant, timeBudget }: DeliveryComponents,
  delivery: Delivery,
): Promise<{ readonly writable: Set<string>; readonly trouble?: Trouble }> {
  const writable = new Set<string>();
  const denied: string[] = [];
  for (const key of (await delivery.byKey()).keys()) {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    if (await grant.objectApi.findByKey(key)?.allows(delivery.verb)) writable.add(key);
    else denied.push(key);
  }
  if (denied.length === 0) return { writable };
  const message = `the ServiceAccount ${grant.account} may not ${delivery.verb} ${namesOf(denied)}`;
  const remedy = `grant it create, ${delivery.verb} and delete there, or push a corrected commit`;
  return { writable, trouble: { reason: 'Forbidden', message, remedy } };
}

/** Returns what the API would refuse, or the removal that needs a confirmation. */
export async function whyRefused(change: Change, delivery: Delivery): Promise<Trouble | undefined> {
  const { repository, status, commit, grant, timeBudget, owner, signal } = change;
  const { trouble, losses = [] } = await delivery.rehearse(signal);
  if (trouble) return trouble;
  const { objects = [], obsolete = [] } = status;
  const after = await delivery.byKey();
  const { large } = objects.every((key) => after.has(key))
    ? { large: undefined }
    : await planRemoval(
        { objectApi: grant.objectApi, timeBudget },
        { before: [...obsolete, ...objects], after, owner },
      );
  if (large === undefined && losses.length === 0) return undefined;
  // One token covers both the removed objects and the other losses, since the command that confirms
  // overwrites the annotation.
  const removed = large?.objects ?? [];
  const token =
    large && losses.length === 0 ? large.token : removalToken([...removed, ...losses], commit);
  const { namespace, name } = repository.metadata;
  if (isConfirmed(token, confirmationsOf(repository.metadata))) return undefined;
  const object = `gitrepositories.skein.io/${name} -n ${namespace}`;
  const { reason, problem, remedy } = heldFault({ token, objects: removed }, object);
  const message = [large ? problem : 'the change is held', ...losses].join('. ');
  return { reason, message, remedy };
}
