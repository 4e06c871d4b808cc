/** Admission checks for an experiment: the rights of its author, and the opt-in of namespaces. */

import { barrier } from '../../../api/admission/look-up.ts';
import { type AdmissionRequest, refuse } from '../../../api/admission/types.ts';
import { isAllowed } from '../../../api/auth/authorizer.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { objectKey } from '../../../store/keys.ts';
import { hasOptedIn, INJECT_ANNOTATION } from '../kinds/kinds.ts';
import type { Access } from '../kinds/rules.ts';

/** Rejects with 403 for the first right that the user lacks; with 503 if a webhook fails. */
export async function requireRights(
  request: AdmissionRequest,
  needs: readonly Access[],
): Promise<void> {
  const { user } = request.context;
  const authorizer = request.verbs.permissions?.authorizer;
  for (const access of needs) {
    const { verb, group, namespace = '', name = '' } = access;
    const [resource = '', subresource = ''] = access.resource.split('/');
    const asked = { user, verb, group, resource, subresource, namespace, name };
    if (authorizer === undefined || (await isAllowed(authorizer, asked))) continue;
    refuse(request, `${access.field}: user "${user.name}" ${wanted(access)}, since ${access.why}`);
  }
}

/**
 * Throws 403 for the first namespace that has not opted in. `namespaces` maps each namespace to the
 * path of a field that names it.
 */
export async function requireOptIn(
  request: AdmissionRequest,
  namespaces: ReadonlyMap<string, string>,
): Promise<void> {
  if (namespaces.size === 0) return;
  // Wait for a read barrier: the opt-in may have been changed through another node a moment ago.
  await barrier(request);
  for (const [name, field] of namespaces) {
    const key = objectKey({ group: '', plural: 'namespaces', name });
    if (hasOptedIn(request.verbs.store.get(key)?.object as KubeObject | undefined)) continue;
    const remedy = `kubectl annotate namespace ${name} ${INJECT_ANNOTATION}=enabled`;
    refuse(request, `${field}: namespace "${name}" does not allow chaos experiments: ${remedy}`);
  }
}

function wanted({ verb, resource, name, namespace }: Access): string {
  if (resource === '*') return 'must be a cluster administrator';
  const where = namespace === undefined ? 'the whole cluster' : `namespace "${namespace}"`;
  return `must be allowed to ${verb} ${resource}${name ? ` "${name}"` : ''} in ${where}`;
}
