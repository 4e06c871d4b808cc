/** The patches that kubectl's `scale`, `rollout` and `cordon` send. */

import { objectPath } from '../../api/discovery.ts';
import { refOf } from '../../api/refs.ts';
import { request } from '../../api/request.ts';
import type { KubeObject } from '../../api/types.ts';
import { FIELD_MANAGER } from '../common/values.ts';

type Patch = {
  readonly body: unknown;
  /** Default: a merge patch. */
  readonly contentType?: string;
  readonly subresource?: string;
};

/** Sends the patch. Rejects with the API's error. */
export async function patch(object: KubeObject, { subresource, ...rest }: Patch): Promise<void> {
  const query = { fieldManager: FIELD_MANAGER };
  await request(objectPath(refOf(object), subresource), { method: 'PATCH', query, ...rest });
}

/** Starts a roll-out of the same template. */
export function restart(workload: KubeObject): Promise<void> {
  const now = new Date().toISOString().replace(/\.\d+/, '');
  const metadata = { annotations: { 'kubectl.kubernetes.io/restartedAt': now } };
  return patch(workload, { body: { spec: { template: { metadata } } } });
}

/** Cordons or uncordons a node. */
export function setCordoned(node: KubeObject, cordoned: boolean): Promise<void> {
  return patch(node, { body: { spec: { unschedulable: cordoned || null } } });
}
