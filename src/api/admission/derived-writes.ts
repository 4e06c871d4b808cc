/**
 * The writes that rules added since an earlier release must not refuse. A stored template that
 * breaks such a rule would otherwise lose its pods one by one after an upgrade.
 */

import { RESTORER } from '../../resources/storage/restored-claims.ts';
import type { KubeObject } from '../../resources/types.ts';
import { nodeOf } from '../auth/authorizer.ts';
import { isOwnActor } from '../auth/own-actors.ts';
import type { VerbRequest } from './types.ts';

/**
 * True if one of Skein's controllers writes a dependent of a stored object or a status, if a node,
 * which may run an earlier release, writes a mirror pod or a status, or if a Restore writes an
 * object from a backup, which nobody can correct.
 */
export function isDerivedWrite({ context, target }: VerbRequest, object: KubeObject): boolean {
  const { user } = context;
  if (isOwnActor(user) && user.name === RESTORER) return true;
  if (!isOwnActor(user) && nodeOf(user) === undefined) return false;
  const { ownerReferences = [] } = object.metadata;
  return target.subresource === 'status' || ownerReferences.some(({ controller }) => controller);
}
