/**
 * Marks the hub of a fleet as restored, because a restored or recovered state may lack recent
 * revocations.
 */

import { encodeObject } from '../api/objects/encode.ts';
import { HUB_KEY, HUB_RESTORED } from '../membership/hub-key.ts';
import { secretKind } from '../resources/core/secret.ts';
import type { KubeObject } from '../resources/types.ts';
import type { StoreState } from '../store/state.ts';
import type { Operation } from '../store/types.ts';

/** Returns the change for a restored or recovered state; none if it is not that of a hub. */
export function markHub(state: Pick<StoreState, 'get'>): Operation[] {
  const secret = state.get(HUB_KEY)?.object as KubeObject | undefined;
  if (secret === undefined) return [];
  const annotations = { ...secret.metadata.annotations, [HUB_RESTORED]: 'true' };
  const marked = { ...secret, metadata: { ...secret.metadata, annotations } };
  return [{ op: 'put', key: HUB_KEY, ...encodeObject(secretKind, marked) }];
}
