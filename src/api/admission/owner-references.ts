/**
 * OwnerReferencesPermissionEnforcement: an ownerReference lets the garbage collector delete the
 * object, and blockOwnerDeletion delays the deletion of the owner. This plugin requires the
 * permissions to do so directly.
 */

import { sameMeaning } from '../../resources/common/equality.ts';
import type { OwnerReference } from '../../resources/types.ts';
import { type Decision, decide, undecided } from '../auth/authorizer.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';
import { refuse } from './types.ts';

export const ownerReferences: AdmissionPlugin = {
  name: 'OwnerReferencesPermissionEnforcement',
  handles: (_target, operation) => operation !== 'delete',
  validate: review,
  // The status of many kinds can be written together with their metadata.
  validateSubresource: (request) => (request.own === undefined ? review(request) : undefined),
};

async function review(request: AdmissionRequest): Promise<void> {
  const { target, object, old } = request;
  const owners = object.metadata.ownerReferences ?? [];
  const before = old?.metadata.ownerReferences ?? [];
  if (sameMeaning(owners, before)) return;
  // The creator of an object may choose its owners.
  if (old !== undefined) {
    const { group, plural } = target.kind;
    const self = await mayDelete(request, { group, plural, name: object.metadata.name });
    if (!self.allowed) {
      refuse(request, `cannot set an ownerRef on a resource you can't delete: ${self.reason}`);
    }
  }
  const byUid = new Map(before.map((owner) => [owner.uid, owner]));
  for (const owner of owners) {
    const had = byUid.get(owner.uid);
    if (owner.blockOwnerDeletion !== true || had?.blockOwnerDeletion === true) continue;
    await checkOwner(request, owner);
  }
}

async function checkOwner(
  request: AdmissionRequest,
  { apiVersion, kind, name }: OwnerReference,
): Promise<void> {
  const declared = request.verbs.servingOf({ apiVersion, kind })?.kind;
  if (declared === undefined) {
    const why = `cannot find RESTMapping for APIVersion ${apiVersion} Kind ${kind}`;
    refuse(request, `cannot set blockOwnerDeletion in this case because ${why}`);
  }
  // A finalizer on the owner delays its deletion, so the user needs permission to update the
  // owner's finalizers.
  const { group, plural } = declared;
  const decision = await mayDelete(request, { group, plural, name }, 'finalizers');
  if (decision.allowed) return;
  const why = "refers to a resource you can't set finalizers on";
  refuse(request, `cannot set blockOwnerDeletion if an ownerReference ${why}: ${decision.reason}`);
}

type Named = { readonly group: string; readonly plural: string; readonly name: string };

/** Rejects with 503 if an authorizer has failed. */
async function mayDelete(
  { verbs, context, object }: AdmissionRequest,
  { group, plural, name }: Named,
  subresource = '',
): Promise<Decision> {
  const namespace = object.metadata.namespace ?? '';
  const verb = subresource === '' ? 'delete' : 'update';
  const attributes = {
    user: context.user,
    verb,
    group,
    resource: plural,
    subresource,
    namespace,
    name,
  };
  const { authorizer } = verbs.permissions ?? {};
  if (authorizer === undefined) return { allowed: true, reason: '' };
  const decision = await decide(authorizer, attributes);
  if (decision.error !== undefined) throw undecided(decision.error);
  return decision;
}
